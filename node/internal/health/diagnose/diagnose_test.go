package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// healthy returns the facts of a cluster of three nodes without problems.
func healthy() Facts {
	f := Facts{Self: 1, Joined: true, Leader: 1}
	for id := uint64(1); id <= 3; id++ {
		f.Nodes = append(f.Nodes, Node{
			ID: id, Address: "host:9093", State: client.StateAlive, Registered: true, Voter: true, Weight: 1, Kinds: []string{"cart"}, Version: "v1.0.0", FeatureLevel: 14,
			Replica: &Replica{DiskFree: 1 << 40},
		})
	}
	f.Partitions = []Partition{
		{Name: "orders", Factor: 3, Replicas: []uint64{1, 2, 3}, Leader: 1}, {Name: "cart", Kind: true, Runners: true, Factor: 3, Replicas: []uint64{1, 2, 3}},
	}
	return f
}

func TestHealthyCluster(t *testing.T) {
	if d := Diagnose(healthy()); d.Verdict != client.VerdictHealthy || len(d.Findings) != 0 {
		t.Fatalf("%+v", d)
	}
}

func TestFindings(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*Facts)
		verdict client.Verdict
		want    []string // cause, node ids and parts of the message and the next step of each finding
	}{
		"lost quorum":      {func(f *Facts) { f.Leader, f.LostQuorum = 0, "1 of 3 voters are up" }, client.VerdictUnavailable, []string{"lost_quorum [] 1 of 3|start the missing"}},
		"election":         {func(f *Facts) { f.Leader = 0 }, client.VerdictUnavailable, []string{"no_leader [] knows no leader|peers"}},
		"stopping":         {func(f *Facts) { f.Stopping = true }, client.VerdictUnavailable, []string{"stopping [1] about to stop|another node"}},
		"halted here":      {func(f *Facts) { f.Nodes[0].Replica.Halted = "damage" }, client.VerdictUnavailable, []string{"replica_halted [1] damage|log of node 1"}},
		"halted elsewhere": {func(f *Facts) { f.Nodes[1].Replica.Halted = "damage" }, client.VerdictDegraded, []string{"replica_halted [2] damage|log of node 2"}},
		"waits": {func(f *Facts) {
			*f = Facts{Self: 4, Waits: []string{"a:1: no answer within 1s", "b:1: closed by the peer (blocked): node 4 is blocked"}}
		}, client.VerdictUnavailable, []string{"not_joined [4] a:1: no answer|members unblock"}},
		"waits for a node that does not run": {func(f *Facts) {
			*f = Facts{Self: 4, Waits: []string{"a:1: the peer does not run: its machine refuses packets to the port"}}
		}, client.VerdictUnavailable, []string{"not_joined [4] a:1: the peer does not run|start that node"}},
		"full disk":   {func(f *Facts) { f.Nodes[2].Replica.DiskFree = 3 << 20 }, client.VerdictDegraded, []string{"disk_full [3] 3 MiB|free space"}},
		"slow disk":   {func(f *Facts) { f.Nodes[2].Replica.WriteAge = 1500 * time.Millisecond }, client.VerdictDegraded, []string{"disk_slow [3] 1.5s|check perf"}},
		"certificate": {func(f *Facts) { f.Certificate = "tls.cert x expires at 10: run this" }, client.VerdictDegraded, []string{"certificate_expires [1] expires at 10|run this"}},
		"own clock": {func(f *Facts) { // node 1 compares: the others seem to be ahead
			f.Nodes[1].Replica.ClockOffset, f.Nodes[2].Replica.ClockOffset = time.Hour, time.Hour
		}, client.VerdictDegraded, []string{"clock_skew [1] 1h0m0s behind|chrony"}},
		"slow answer, not a wrong clock": {func(f *Facts) {
			f.Nodes[1].Replica.ClockOffset, f.Nodes[1].Replica.ClockError = 2*time.Second, 2*time.Second
		}, client.VerdictHealthy, nil},
		"upgrade":             {func(f *Facts) { f.Nodes[1].Version = "v1.1.0" }, client.VerdictDegraded, []string{"version_skew [] node 2 runs v1.1.0|finish"}},
		"old feature level":   {func(f *Facts) { f.Nodes[1].FeatureLevel = 13 }, client.VerdictDegraded, []string{"version_skew [2] level 14 yet, so the cluster uses level 13|upgrade node 2"}},
		"dead node":           {func(f *Facts) { f.Nodes[1].State = client.StateDead }, client.VerdictDegraded, []string{"node_down [2] does not answer any more|drain 2\" and then \"rivven-node members remove 2"}},
		"killed a moment ago": {func(f *Facts) { f.Nodes[1].Replica = nil }, client.VerdictDegraded, []string{"node_down [2] at the moment|ask again"}},
		"old feature level on a stopped node": {func(f *Facts) {
			f.Nodes[1].State, f.Nodes[1].FeatureLevel = client.StateLeft, 13
		}, client.VerdictDegraded, []string{"node_down [2] was stopped|", "version_skew [2] uses level 13|upgrade node 2"}},
		"release below the floor": {func(f *Facts) {
			f.Nodes[1].State, f.Nodes[1].FeatureLevel = client.StateUnknown, 12
		}, client.VerdictDegraded, []string{
			"node_down [2] too old: it has feature level 12|release of the other nodes", "version_skew [2] uses level 13|upgrade node 2",
		}},
		"release that went back too late": {func(f *Facts) {
			f.Nodes[1].State, f.Nodes[1].TooOld = client.StateLeft, true
		}, client.VerdictDegraded, []string{"node_down [2] too old: it has gone back|release of the other nodes"}},
		"removed node": {func(f *Facts) {
			f.Nodes = append(f.Nodes, Node{ID: 4, State: client.StateDead})
		}, client.VerdictHealthy, nil},
		"lost partition": {func(f *Facts) { f.Nodes[1].State, f.Nodes[2].State = client.StateDead, client.StateLeft }, client.VerdictDegraded, []string{
			"partition_down [2 3] 1 partition can|start nodes 2, 3", "node_down [2] any more|", "node_down [3] was stopped|",
		}},
		"blocked drain": {func(f *Facts) { f.Nodes[1].Drains = true }, client.VerdictDegraded, []string{"move_blocked [2] 2 partitions can't leave node 2|undrain 2"}},
		"blocked drain beside too few replicas": {func(f *Facts) {
			f.Nodes[1].Drains = true
			f.Partitions[0].Replicas = []uint64{1, 3}
		}, client.VerdictDegraded, []string{"move_blocked [2] 1 partition can't leave|kinds update cart --replicas 2", "move_blocked [] of 1 partition|add nodes"}},
		"blocked drain of a topic": {func(f *Facts) {
			f.Nodes[1].Drains, f.Partitions = true, f.Partitions[:1]
		}, client.VerdictDegraded, []string{"move_blocked [2] orders needs 3 nodes|add a node, or end the drain"}},
		"new cluster without a quorum": {func(f *Facts) {
			f.Leader, f.LostQuorum = 0, "1 of 3 voters are up"
			f.Nodes = append(f.Nodes, Node{ID: 4, Registered: true, OtherCluster: true})
		}, client.VerdictUnavailable, []string{"lost_quorum [] 1 of 3|start the missing", "node_down [4] another cluster|stop node 4"}},
		"too few nodes": {func(f *Facts) {
			f.Partitions[0].Replicas = []uint64{1, 2}
			f.Nodes[2].Weight = 0
		}, client.VerdictDegraded, []string{"move_blocked [] orders/0 with 2 of 3|add nodes"}},
		"nobody else runs the kind": {func(f *Facts) {
			f.Partitions[1].Replicas = []uint64{1, 2}
			f.Nodes[2].Kinds = nil
		}, client.VerdictDegraded, []string{"move_blocked [] cart/0 with 2 of 3|kinds update cart --replicas 2"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := healthy()
			c.change(&f)
			d := Diagnose(f)
			if d.Verdict != c.verdict || len(d.Findings) != len(c.want) {
				t.Fatalf("%+v", d)
			}
			for i, want := range c.want {
				got := d.Findings[i]
				cause, rest, _ := strings.Cut(want, " ")
				nodes, rest, _ := strings.Cut(rest, "] ")
				message, step, _ := strings.Cut(rest, "|")
				if string(got.Cause) != cause || fmt.Sprint(got.Nodes) != nodes+"]" || !strings.Contains(got.Message, message) || !strings.Contains(got.NextStep, step) {
					t.Errorf("got %+v, want %s", got, want)
				}
			}
		})
	}
}

func TestEachCauseHasAnExitCode(t *testing.T) {
	codes := map[int]bool{}
	for _, c := range client.Causes {
		codes[c.ExitCode()] = true
	}
	if len(codes) != len(client.Causes) || slices.Min(slices.Collect(maps.Keys(codes))) != 10 || client.Cause("other").ExitCode() != 1 {
		t.Errorf("%v", codes)
	}
}
