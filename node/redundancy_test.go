//go:build long

package node_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// requireCommand runs a command against a node, and requires its exit code and a part of its output.
func requireCommand(t *testing.T, n *node.Node, line string, exit int, part string) {
	t.Helper()
	out, got := command(append(strings.Fields(line), "--server", n.AdminAddress())...)
	if got != exit || !strings.Contains(out, part) {
		t.Fatalf("%s: exit code %d, want %d and %q:\n%s", line, got, exit, part, out)
	}
	t.Logf("%s:\n%s", line, out)
}

func TestWaitMakesARollingResetSafe(t *testing.T) {
	t.Parallel()
	await.Long(t)
	kind := sums
	kind.Partitions, kind.ReplicationFactor = 16, 3
	f := newFleet(t, 3)
	for i := range f.nodes {
		f.start(i, node.WithKinds(kind))
	}
	requireCommand(t, f.nodes[0], "wait", cli.ExitOK, "is ready")
	addToAll := func(want int64) {
		for key := range 40 {
			if got := addTo(t, f.nodes[0], fmt.Sprint(key), 1); got != want {
				t.Fatalf("key %d has %d, want %d", key, got, want)
			}
		}
	}
	addToAll(1)
	for i, n := range f.nodes {
		if err := n.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := recovery.Reset(f.dataDir(i), time.Now()); err != nil {
			t.Fatal(err)
		}
		f.start(i, node.WithKinds(kind))
		requireCommand(t, f.nodes[1], "wait", cli.ExitOK, "is ready")
	}
	addToAll(2)
	until(t, "a node can stop", time.Minute, func() error {
		if out, exit := command("members", "can-stop", "3", "--server", f.nodes[0].AdminAddress()); exit != cli.ExitOK {
			return fmt.Errorf("exit code %d: %s", exit, out)
		}
		return nil
	})
	if err := f.nodes[2].Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	requireCommand(t, f.nodes[0], "wait --nodes 2", cli.ExitOK, "2 nodes")
	requireCommand(t, f.nodes[0], "members can-stop 2", cli.ExitConflict, "would keep 1 of 3 voters")
	requireCommand(t, f.nodes[0], "members can-stop 9", cli.ExitNotFound, "no node 9")
	requireCommand(t, f.nodes[0], "kinds describe sum", cli.ExitOK, "under_replicated: node 3")
}

type haltingMachine struct{ consensus.Machine }

func (haltingMachine) Apply(consensus.Entry) (proto.Message, error) {
	return nil, fmt.Errorf("%w: bad\x1b[2J\ncommand", consensus.ErrHalt)
}

func TestStatusNamesHaltedReplicasOfKinds(t *testing.T) {
	t.Parallel()
	kind := ringactor.Kind{Name: "store", Type: metadata.KindMachine, Partitions: 2, ReplicationFactor: 1, Open: func(partition.Group) ringactor.Replica {
		return ringactor.Replica{Machine: func() consensus.Machine { return haltingMachine{metadata.New()} }}
	}}
	registry := prometheus.NewRegistry()
	n := newFleet(t, 1).start(0, node.WithKinds(kind), node.WithMetrics(registry, registry))
	until(t, "the kind is created", time.Minute, func() error {
		if out, _ := command("kinds", "list", "-o", "json", "--server", n.AdminAddress()); !strings.Contains(out, `"moving": 0`) {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	for _, group := range n.Store().Reader.Groups() {
		if group != actors.GroupMeta {
			n.System().Root.Send(n.System().NewLocalPID(actors.RaftName(group)), consensus.NewPropose(&metadata.SetConfig{Key: "k"}))
		}
	}
	diagnosed(t, n, client.CauseReplicaHalted, "2 groups", "store/0 on node 1", "bad [2J command")
	requireCommand(t, n, "status", client.CauseReplicaHalted.ExitCode(), "the cluster is unavailable")
	c, err := client.New(client.Config{Addresses: []string{n.AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), "have halted") {
		t.Errorf("readiness: %v", err)
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	gauges := map[string]float64{}
	for _, family := range families {
		gauges[family.GetName()] = family.GetMetric()[0].GetGauge().GetValue()
	}
	if lost := gauges["rivven_ring_kind_partitions_lost"]; lost != 2 {
		t.Errorf("%v partitions are counted as lost, want 2", lost)
	}
}

func TestStatusNamesAnExpiredCertificate(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	n := f.start(0)
	healthy(t, n)
	expired, err := f.ca.IssueNode(1, time.Now().Add(-2*time.Minute), time.Minute, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	writeCertificate(t, filepath.Join(f.dataDir(0), "tls"), f.ca, expired)
	diagnosed(t, n, client.CauseCertificateExpires, "expired at", "--renew")
}
