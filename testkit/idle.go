package testkit

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// idleFor is how long nothing must change until a cluster counts as idle.
	idleFor = 3 * time.Second
	// idleWithin is how long a cluster without load and faults may take to become idle.
	idleWithin = 90 * time.Second
	// soonWithin is how long an idle cluster may take for a change that it has just begun.
	soonWithin = 10 * time.Second
)

// EndsIdle adds a check at the end of the run. After the load has ended, the cluster must become idle: all logs end at the same index and
// stop growing, no snapshots are taken or sent, every message of [World.Traffic] has arrived, every request is answered, and every node is ready.
func (w *World) EndsIdle() { w.checks.endsIdle = true }

// checkIdle does the checks of [World.EndsIdle].
func (ch *checks) checkIdle() {
	w := ch.world
	began, since, before := w.Now(), w.Now(), ""
	for w.Failure() == nil && !w.Stopped() {
		w.RunFor(500 * time.Millisecond)
		now, err := ch.activity()
		if now != before {
			before, since = now, w.Now()
		}
		if err == nil && w.Now()-since >= idleFor {
			break
		}
		if w.Now()-began > idleWithin {
			if err == nil {
				err = fmt.Errorf("it still changes: %s", now)
			}
			w.Fail("the cluster becomes idle", "not within %v after the load ended: %v", idleWithin, err)
		}
	}
	digests := make(map[uint64]digest)
	for _, n := range w.nodes {
		if w.Failure() == nil && n.Up() {
			ch.soon("every node is ready", func() error { return ch.checkReady(n) })
			ch.soon("the log is short", func() error { return checkLog(n) })
			ch.soon("every node is ready", func() error { return ch.checkState(n, digests) })
			ch.checkSnapshots(n)
		}
	}
}

// soon fails the seed unless check succeeds within a short time. One look isn't enough even at an idle cluster,
// which may promote a learner or move a leader at any moment.
func (ch *checks) soon(name string, check func() error) { ch.within(name, soonWithin, check) }

// within calls try, which may run the world, until it succeeds. It fails the seed if that takes too long.
func (ch *checks) within(name string, limit time.Duration, try func() error) {
	w := ch.world
	for end := w.Now() + limit; w.Failure() == nil && !w.Stopped(); w.RunFor(time.Second) {
		err := try()
		if err == nil {
			return
		}
		w.Require(name, w.Now() < end, "not within %v: %v", limit, err)
	}
}

// digest is the hash of a node's metadata.
type digest struct {
	node  int
	value uint64
}

// checkState compares the metadata of nodes that have applied the same entries.
func (ch *checks) checkState(n *Node, digests map[uint64]digest) error {
	w := ch.world
	answer, err := n.Ask(meta, consensus.NewStaleQuery(&metadata.GetDigest{}), time.Second)
	state, err := consensus.Reply[*metadata.StateDigest](answer, err)
	if err != nil {
		return fmt.Errorf("node %d does not answer a query at the end: %w", n.ID(), err)
	}
	index := indexOf(answer)
	if first, known := digests[index]; known && first.value != state.GetDigest() {
		w.Fail("raft: one state at an index", "the metadata of node %d and node %d differ at index %d", first.node, n.ID(), index)
	}
	digests[index] = digest{n.ID(), state.GetDigest()}
	return nil
}

// activity describes what must not change while the cluster is idle. It returns an error while nodes, replicas or messages are behind.
func (ch *checks) activity() (string, error) {
	w := ch.world
	var text strings.Builder
	var behind error
	first := make(map[string]*Node) // with a replica of the group
	for _, n := range w.nodes {
		if !n.Up() {
			continue
		}
		// A node with an empty disk is quiet for longer than idleFor if its first dial is lost.
		if !n.runsGroup(actors.GroupMeta) {
			behind = fmt.Errorf("node %d has not joined", n.ID())
		}
		fmt.Fprintf(&text, "node %d: %d snapshots", n.ID(), n.snapshots)
		for _, group := range n.disk.Groups() {
			if !n.runsGroup(group) {
				continue // of a removed replica, only its vote is left
			}
			if group == actors.GroupMeta && n.Status().GetRole() == consensus.RoleObserver {
				continue // it lost its replica, and follows the metadata through others
			}
			s := n.disk.State(group)
			fmt.Fprintf(&text, ", %s ends at %d of term %d", group, s.LastIndex, s.HardState.GetTerm())
			if other := first[group]; other == nil {
				first[group] = n
			} else if end := other.disk.State(group).LastIndex; end != s.LastIndex {
				behind = fmt.Errorf("the log of group %s ends at %d on node %d, and at %d on node %d", group, end, other.ID(), s.LastIndex, n.ID())
			}
		}
		text.WriteString("; ")
	}
	if w.traffic != nil && behind == nil {
		behind = w.traffic.Undelivered()
	}
	if behind == nil {
		behind = ch.unanswered()
	}
	return text.String(), behind
}

// checkReady checks the conditions of a node's readiness.
func (ch *checks) checkReady(n *Node) error {
	w := ch.world
	s := n.Status()
	if s.GetHalted() != "" || s.GetLeader() == nil || s.GetApplied() < s.GetCommit() || w.observed.group(actors.GroupMeta).Last() > s.GetApplied() {
		return fmt.Errorf("node %d says at the end: %s", n.ID(), s)
	}
	return nil
}

// checkSnapshots checks that all replicas of a node still take snapshots, also if they are asked at the same time.
func (ch *checks) checkSnapshots(n *Node) {
	w := ch.world
	waiting := make(map[string]bool)
	n.takeSnapshots(10*time.Second, func(group string) { waiting[group] = true }, func(group string, err error) {
		if delete(waiting, group); errors.Is(err, actors.ErrTimeout) {
			w.Fail("every node is ready", "node %d takes no snapshot of group %s within 10s at the end", n.ID(), group)
		}
	})
	w.RunUntil(func() bool { return len(waiting) == 0 }, 11*time.Second)
}

// takeSnapshots asks all replicas of a node for a snapshot.
func (n *Node) takeSnapshots(limit time.Duration, begun func(group string), ended func(group string, err error)) {
	for _, group := range n.disk.Groups() {
		if n.runsGroup(group) {
			begun(group)
			n.Request(actors.RaftName(group), &consensus.TakeSnapshot{}, limit, func(_ any, err error) { ended(group, err) })
		}
	}
}

// checkLog checks that snapshots keep the log short. The limit is three thresholds, because a failed snapshot is repeated only after another threshold.
func checkLog(n *Node) error {
	s := n.disk.State(actors.GroupMeta)
	since := s.LastIndex
	if s.Snapshot != nil {
		since -= s.Snapshot.Index
	}
	// The disk may fail any number of times in a row.
	if since > 3*n.threshold && s.LastIndex > n.snapshotFailed+3*n.threshold {
		return fmt.Errorf("node %d has %d entries since its last snapshot, and should take one every %d", n.ID(), since, n.threshold)
	}
	return nil
}
