// Package stage contains the steps and fixtures that the random worlds and the scripted scenarios share.
package stage

import (
	"bytes"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/swimactor/wire"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// Formed waits until the cluster has a leader and everybody knows the first write.
func Formed(w *testkit.World) *testkit.Node {
	leader := w.AwaitLeader(10 * time.Second)
	w.PutEventually(0, leader, "formed", "yes", 5*time.Second)
	w.Await("all replicas know the first write", 5*time.Second, testkit.SameIndexes)
	return leader
}

// Until asks f now and then; unlike Await's, f may itself ask and wait.
func Until(w *testkit.World, name string, limit time.Duration, f func() error) {
	end := w.Now() + limit
	var err error
	for {
		if err = f(); err == nil {
			return
		}
		before := w.Now()
		w.RunFor(100 * time.Millisecond)
		if w.Now() >= end || w.Now() == before {
			break
		}
	}
	w.Require(name, false, "not within %v: %v", limit, err)
}

// HolderOf returns the node with the only replica of a kind's first partition.
func HolderOf(w *testkit.World, kind string) *testkit.Node {
	return w.NodeOf(w.View().Table().KindPartition(kind, 0).GetReplicas()[0].GetReplica())
}

// RepairFromBackup destroys the disk of a node, and repairs its partitions once all requests to them have timed out.
func RepairFromBackup(w *testkit.World, lost *testkit.Node, file []byte) {
	lost.Wipe()
	w.RunFor(11 * time.Second)
	Until(w, "the repair succeeds", time.Minute, func() error {
		request := &node.Repair{Lost: []uint64{lost.NodeID()}, Backup: bytes.NewReader(file)}
		answer, err := w.NodesWithout(lost)[0].Ask(actors.NameNode, request, 15*time.Second)
		if result, ok := answer.(*node.Repaired); ok {
			return result.Err
		}
		return err
	})
	lost.Restart()
}

// Demotion is the change that takes the vote from a node.
func Demotion(n *testkit.Node) *consensus.Change {
	return &consensus.Change{Kind: consensus.ChangeDemote, Peer: n.Peer()}
}

// Gossip is a message of the membership protocol that carries updates.
func Gossip(updates ...*wire.Update) *wire.Message {
	return &wire.Message{Body: &wire.Message_Gossip{Gossip: &wire.Gossip{Updates: updates}}}
}
