package testkit

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

const (
	majorityServes = "links: a connected majority serves"

	// servesWithin is how long a cluster may take to work around a broken link. A connection that
	// fails in one direction alone takes 10 s to end.
	servesWithin = time.Minute
)

// breakLink cuts the link between two nodes. Arg selects both directions, or one of them.
func (c *chaos) breakLink(f Fault) {
	if f.Arg%4 != 0 {
		c.world.net.CutFor(f.Node, f.Other, f.During)
	}
	if f.Arg%4 != 1 {
		c.world.net.CutFor(f.Other, f.Node, f.During)
	}
}

// checkBrokenLink breaks the last link of the plan once more, when it is the only fault and so a
// majority of every group is connected. A split must then end, and each partition must answer
// through both nodes.
func (ch *checks) checkBrokenLink() {
	w := ch.world
	links := slices.DeleteFunc(slices.Clone(w.chaos.injected), func(f Fault) bool { return f.Kind != "link" })
	if len(links) == 0 || w.Failure() != nil || w.Stopped() || !ch.survivesAnyLink() {
		return
	}
	f := links[len(links)-1]
	table := w.View().Table()
	ready := slices.DeleteFunc(slices.Collect(table.KindPartitions()), func(p *metadata.KindPartition) bool { return table.CanSplit(p) != nil })
	if len(ready) == 0 {
		return
	}
	parent := ready[f.Arg/16%len(ready)]
	f = ch.aimLink(f, table.Kind(parent.GetKind()).Group(parent).Name())
	f.During = time.Hour
	w.chaos.breakLink(f)
	w.Sometimes("a link is the only fault", true)

	ch.splitThrough(w.Node(f.Node), parent)
	for p := range w.View().Table().KindPartitions() {
		ch.checkAnswers(p, w.Node(f.Node), w.Node(f.Other))
	}
	w.net.ClearFaults()
	w.Await("kinds: the replicas are the wanted ones", healthWithin, Placed)
}

// survivesAnyLink reports whether all nodes run, and no group needs both ends of a link.
func (ch *checks) survivesAnyLink() bool {
	w := ch.world
	leader, _ := w.Leader()
	if len(w.nodes) < 3 || leader == nil || slices.ContainsFunc(w.nodes, func(n *Node) bool { return !n.Up() }) {
		return false
	}
	for p := range w.View().Table().KindPartitions() {
		if len(p.GetReplicas()) < 3 {
			return false
		}
	}
	status := leader.Status()
	lost := slices.ContainsFunc(status.GetVoters(), func(p *consensus.Peer) bool { return w.NodeOf(p.GetReplica()) == nil })
	return !lost && len(status.GetVoters()) != 2 && len(status.GetVoters())+len(status.GetLearners()) >= 3
}

// aimLink moves the ends of a link to where they matter: often one is the leader of the metadata, and
// often the other is the leader of a group.
func (ch *checks) aimLink(f Fault, group string) Fault {
	w := ch.world
	if f.Arg&4 != 0 {
		f = w.chaos.atLeader(f)
	}
	for _, n := range w.nodes {
		if n.runsGroup(group) && f.Arg&8 != 0 {
			if st, _ := n.groupStatus(group); st.GetRole() == consensus.RoleLeader {
				f.Other = n.ID()
			}
		}
	}
	if f.Other == f.Node || f.Other > len(w.nodes) {
		f.Other = f.Node%len(w.nodes) + 1
	}
	return f
}

// splitThrough lets a node begin a split, and waits for its end.
func (ch *checks) splitThrough(n *Node, parent *metadata.KindPartition) {
	w := ch.world
	kind := w.View().Table().Kind(parent.GetKind())
	child := kind.Child(parent)
	command := &metadata.BeginSplit{Kind: kind.GetName(), Id: kind.GetId(), Partition: parent.GetPartition(), Child: child, Reason: "a check of the test"}
	ch.repeat(func() error {
		if w.View().Table().KindPartition(kind.GetName(), child) != nil {
			return nil
		}
		_, err := consensus.Reply[*consensus.Proposed](n.Ask(actors.NameMetadata, consensus.NewPropose(command), load.ClientTimeout))
		if errors.Is(err, consensus.ErrRefused) {
			return nil // the partition has begun to move
		}
		return err
	})
	w.Await(majorityServes, servesWithin, func(v View) error {
		if p := v.Table().KindPartition(kind.GetName(), child); p.GetFilling() {
			return fmt.Errorf("the split has not ended: %v", p)
		}
		return nil
	})
}

// checkAnswers reads a key of a workload's partition through some nodes.
func (ch *checks) checkAnswers(p *metadata.KindPartition, nodes ...*Node) {
	w := ch.world
	kind := w.View().Table().Kind(p.GetKind())
	if p.GetFilling() {
		return
	}
	var read proto.Message = wrapperspb.Bool(true)
	if name := kind.GetName(); name == load.SumKind(1).Name || name == load.CallsKind {
		read = wrapperspb.Int64(0)
	} else if w.bank == nil {
		return
	}
	key := keyOf(kind, p)
	pid := router.PID(kind.GetName(), key)
	for _, n := range nodes {
		ch.repeat(func() (err error) {
			process, _ := n.System().ProcessRegistry.Get(pid)
			answered := false
			n.askProcess(process, pid, read, load.KeyTimeout, func(res any, failure error) {
				answered = true
				if _, failure = partition.Reply[proto.Message](res, failure); failure != nil {
					err = fmt.Errorf("key %s of %s/%d fails on node %d: %w", key, kind.GetName(), p.GetPartition(), n.ID(), failure)
				}
			})
			w.RunUntil(func() bool { return answered }, 2*load.KeyTimeout)
			return err
		})
	}
}

// repeat calls try until it succeeds, and fails the world if that takes too long.
func (ch *checks) repeat(try func() error) { ch.within(majorityServes, servesWithin, try) }
