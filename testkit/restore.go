package testkit

import (
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// restore destroys the cluster, and makes a new one from any of its backups. The first node must
// serve all keys alone. Then the others join with empty disks, and all groups regain their voters.
func (b *backups) restore() {
	w := b.world
	from := b.taken[b.rand.IntN(len(b.taken))]
	first := w.nodes[b.rand.IntN(w.scenario.Nodes)]
	others := slices.DeleteFunc(w.Nodes(), func(n *Node) bool { return !n.Up() || n == first })
	for _, n := range w.nodes {
		n.Wipe()
	}
	awaited := len(w.checks.eventually)
	w.Record(Event{Kind: "restore", Node: first.ID()})
	if err := first.restore(from); err != nil {
		w.Fail("restore: it succeeds", "%v", err)
		return
	}
	if from.Calls != nil {
		from.Calls.Restore()
	}
	if from.Bank != nil {
		from.Bank.Restore()
	}
	served := func(name string) {
		if w.bank != nil {
			check := w.bank.Settled()
			w.Await(name, 3*time.Minute, func(View) error { return check() })
		}
		if w.calls != nil {
			check := w.calls.Settled()
			w.Await(name, 2*time.Minute, func(View) error { return check() })
		}
		if w.sums != nil {
			check := w.sums.Restored(from.Sums)
			w.Await(name, 2*time.Minute, func(View) error { return check() })
		}
	}
	first.Restart()
	served("restore: the first node serves all keys")
	for _, n := range others {
		n.Restart()
	}
	for _, n := range w.nodes {
		w.chaos.drain(n, false)
	}
	w.Await("restore: the replicas are the wanted ones", 3*time.Minute, Placed)
	w.Await("restore: all replicas agree", time.Minute, SameIndexes)
	err := w.missingVoter()
	for until := w.Now() + time.Minute; err != nil && w.Now() < until && w.Failure() == nil && !w.Stopped(); err = w.missingVoter() {
		w.RunFor(time.Second)
	}
	w.Require("restore: all groups regain their voters", err == nil, "%v", err)
	served("restore: the cluster serves all keys")
	for _, e := range w.checks.eventually[awaited:] { // the scenario has added them at the event
		w.checks.await(e)
	}
}

// restore fills the empty disk of a node from a backup, and lets the checks follow the new cluster.
func (n *Node) restore(from *inside.Backup) error {
	w := n.world
	cfg := node.Config{ID: n.NodeID()}
	if w.scenario.Configure != nil {
		w.scenario.Configure(n.ID(), &cfg)
	}
	cfg.EnsureDefaults()
	restore := from.Restore
	if restore == nil {
		restore = func(t recovery.Target) (*recovery.NewCluster, error) { return recovery.Restore(&from.File, t) }
	}
	return n.disk.Install(func(dir string) error {
		cluster, err := restore(recovery.Target{
			DataDir: dir, ClusterName: cfg.Name, NodeID: n.NodeID(), Address: n.Address(),
			DirectoryID: n.disk.Identity().DirectoryID, Now: world.Epoch.Add(w.Now()),
		})
		if err != nil {
			return err
		}
		w.observed.cluster, w.observed.initialMembers = cluster.ClusterID, nil
		w.observed.table().Restored(from.Table)
		return nil
	})
}

// missingVoter asks each wanted replica of each partition whether all wanted replicas vote.
func (w *World) missingVoter() error {
	table := w.View().Table()
	for p := range table.KindPartitions() {
		group := table.Kind(p.GetKind()).Group(p).Name()
		for _, r := range p.GetReplicas() {
			n := w.NodeOf(r.GetReplica())
			if n == nil {
				return fmt.Errorf("group %s wants a replica on a lost disk of node %d", group, r.GetNodeId())
			}
			status, err := n.groupStatus(group)
			if err != nil {
				return fmt.Errorf("group %s on node %d: %w", group, n.ID(), err)
			}
			if len(status.GetVoters()) != len(p.GetReplicas()) {
				return fmt.Errorf("group %s on node %d has the voters %v, want %d", group, n.ID(), status.GetVoters(), len(p.GetReplicas()))
			}
		}
	}
	return nil
}
