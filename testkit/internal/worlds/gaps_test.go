package worlds_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

const gapsReported = "gaps: a repair that loses messages is reported once"

// TestGaps sends messages between two kinds, of which one splits. Then one of the three partitions
// is repaired from a backup from before the split.
func TestGaps(t *testing.T) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: varyGaps})
}

// gaps is a world in which each key of the sender passes on what it gets to the same key of the
// receiver. Each partition has one replica, so the loss of a disk loses one partition.
type gaps struct {
	*testkit.World
	sender, receiver ringactor.Kind
}

// varyGaps draws which kind splits, which partition is lost, and when the lost messages were sent.
func varyGaps(r *rand.Rand, s *testkit.Scenario) {
	options := []ringactor.KindOption{ringactor.Partitions(1), ringactor.Replicas(1)}
	receiver := ringactor.Durable("receiver", func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		sum.Value++
		return sum, nil
	}, options...)
	sender := ringactor.Durable("sender", func(t *ringactor.Turn, sum *wrapperspb.Int64Value, m proto.Message) (proto.Message, error) {
		if _, passOn := m.(*wrapperspb.Int64Value); passOn {
			t.Send(receiver.Name, t.Key(), m)
		}
		sum.Value++
		return sum, nil
	}, options...)
	splits, whole := sender.Name, receiver.Name
	if r.IntN(2) == 0 {
		splits, whole = whole, splits
	}
	lost := pick(r, partition.Group{Kind: splits, Partition: 1}, partition.Group{Kind: splits, Partition: 1}, partition.Group{Kind: splits}, partition.Group{Kind: whole})
	beforeSplit := r.IntN(2) == 0
	*s = testkit.Scenario{Nodes: 3, For: time.Millisecond, Kinds: []ringactor.Kind{sender, receiver}, Setup: func(w *testkit.World) {
		g := gaps{w, sender, receiver}
		w.AwaitLeader(20 * time.Second)
		g.sendFromAllKeys()
		saved := &inside.Backup{Cluster: w.Node(1).Disk().ClusterID()}
		err := saved.Check(inside.Of(g.World).ReadBackup())
		w.Require("backup: whole", err == nil, "%v", err)
		if beforeSplit {
			g.sendFromAllKeys()
		}
		if g.split(splits); !beforeSplit {
			g.sendFromAllKeys()
		}
		g.compactLogs()
		g.repair(lost, saved)
		g.sendFromAllKeys()
		g.sendFromAllKeys()
		g.checkReports(splits, lost)
	}}
	s.Limits.Raft = func(c *raftactor.Config) { c.SnapshotTrailing = 1 }
}

func (g gaps) sendFromAllKeys() {
	g.askAllKeys(g.sender, wrapperspb.Int64(1))
	g.RunFor(10 * time.Second) // the messages are confirmed
}

// compactLogs removes the time before the split from all logs. A repair would otherwise take a child
// from the log of its parent, which has more than the backup.
func (g gaps) compactLogs() {
	for range 3 {
		g.askAllKeys(g.sender, wrapperspb.Bool(true))
		g.askAllKeys(g.receiver, wrapperspb.Bool(true))
		for _, n := range g.Nodes() {
			inside.OfNode(n).TakeSnapshots(load.ClientTimeout)
		}
		g.RunFor(2 * time.Second)
	}
}

func (g gaps) askAllKeys(kind ringactor.Kind, message proto.Message) {
	n := g.Node(1)
	for key := range 8 {
		inside.Of(g.World).Try("gaps: all keys answer", func() error {
			pid, ended, result := kind.PID(strconv.Itoa(key)), false, errors.New("no answer")
			process, ok := n.System().ProcessRegistry.Get(pid)
			if !ok {
				return result
			}
			inside.OfNode(n).AskProcess(process, pid, message, load.KeyTimeout, func(res any, err error) {
				_, result = partition.Reply[*wrapperspb.Int64Value](res, err)
				ended = true
			})
			g.RunUntil(func() bool { return ended }, 2*load.KeyTimeout)
			return result
		})
	}
}

// split returns when each node has one partition.
func (g gaps) split(name string) {
	inside.Of(g.World).Try("gaps: the kind splits", func() error {
		command := &metadata.SetKindSplits{Name: name, Id: g.View().Table().Kind(name).GetId(), MinPartitions: new(uint32(2))}
		_, err := consensus.Reply[*consensus.Proposed](g.Node(1).Ask(metaActor, consensus.NewPropose(command), time.Second))
		return err
	})
	g.Await("gaps: the kind splits", 2*time.Minute, func(v testkit.View) error {
		nodes := map[uint64]bool{}
		for p := range v.Table().KindPartitions() {
			nodes[p.GetReplicas()[0].GetNodeId()] = true
		}
		if len(nodes) < 3 {
			return fmt.Errorf("the partitions are %v", slices.Collect(v.Table().KindPartitions()))
		}
		return testkit.Placed(v)
	})
}

func (g gaps) repair(lost partition.Group, from *inside.Backup) {
	replicas := g.View().Table().KindPartition(lost.Kind, lost.Partition).GetReplicas()
	if len(replicas) == 0 {
		return // the split has failed
	}
	n := g.NodeOf(replicas[0].GetReplica())
	n.Wipe()
	g.RunFor(5 * time.Second)
	inside.Of(g.World).Try("gaps: the repair succeeds", func() error {
		request := &node.Repair{Lost: []uint64{n.NodeID()}, Backup: bytes.NewReader(from.File.Bytes())}
		answer, err := g.NodesWithout(n)[0].Ask(actors.NameNode, request, 15*time.Second)
		if result, ok := answer.(*node.Repaired); ok {
			return result.Err
		}
		return err
	})
	n.Restart()
	g.RunFor(10 * time.Second)
}

// checkReports wants one report for each pair of partitions that includes the lost one, and no other.
func (g gaps) checkReports(splits string, lost partition.Group) {
	for _, part := range inside.Of(g.World).ReadBackup() {
		id, _ := partition.ParseGroup(part.Snapshot.Group)
		if id.Kind != g.receiver.Name {
			continue
		}
		replica, reports := &durable.Replica{}, 0
		err := applier.Replay(replica.NewMachine(), part.Snapshot, bytes.NewReader(part.Data), nil)
		g.Require("backup: whole", err == nil, "%v", err)
		for range replica.State().Effects().ItemsOf("") {
			reports++
		}
		least, most := 1, 1
		switch {
		case lost.Kind != id.Kind:
		case lost.Partition != id.Partition:
			least, most = 0, 0
		case splits != id.Kind: // the halves of the sender report together what they have sent as one
			most = 2
		}
		g.Require(gapsReported, least <= reports && reports <= most, "%s/%d was repaired after %s had split, and %s/%d has %d reports, want %d to %d",
			lost.Kind, lost.Partition, splits, id.Kind, id.Partition, reports, least, most)
	}
}
