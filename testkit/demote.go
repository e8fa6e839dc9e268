package testkit

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

const (
	// noticedWithin is how long a leader may take to notice that a voter is down. Only then must it refuse what needs that voter.
	noticedWithin = 4 * time.Second
	// outage is how long a node is down while an operator demotes others.
	outage = 10 * time.Second
	// demoteEvery is the time between two demotions during an outage.
	demoteEvery = 300 * time.Millisecond
)

// demote makes voters of the metadata group learners, as an operator does: one while all nodes are up or, where Arg says so, one after the other while a node
// is down. The group must refuse the demotion that would leave it without a majority.
func (c *chaos) demote(f Fault) {
	w := c.world
	if slices.ContainsFunc(w.nodes, func(n *Node) bool { return !n.Up() || n.Paused() || n.leaving }) {
		return // a leader that does not know it yet would let the group lose its quorum
	}
	n, other := w.Node(f.Node), w.Node(f.Other)
	if f.Arg == 0 || !c.canSpare(n) || n == other {
		c.demoteVoter(other, n)
		return
	}
	w.Count("demotions in an outage")
	n.Crash(LoseUnsynced)
	c.reviveAfter(n, outage)
	life := n.host.Life()
	w.After(noticedWithin, func() { c.demoteNext(n, life) })
}

// snapshotsOnChange makes all nodes take snapshots, shortly after each other, while a change of the membership is being committed: a snapshot must have the
// members of its own index.
func (c *chaos) snapshotsOnChange() {
	w, last := c.world, uint64(0)
	w.On(Match{Message: (*raftactor.Step)(nil), Actor: meta}, func(e Event) {
		index := changeIn(e.Message.(*raftactor.Step))
		if index <= last {
			return
		}
		last = index
		for _, n := range w.nodes {
			w.After(time.Duration(n.ID())*time.Millisecond/2, func() { n.Request(meta, &consensus.TakeSnapshot{}, load.ClientTimeout, func(any, error) {}) })
		}
	})
}

// changeIn returns the index of the last change of the membership that a leader sends, 0 for none.
func changeIn(step *raftactor.Step) (index uint64) {
	for _, m := range step.GetMessages() {
		for _, e := range m.GetEntries() {
			if m.GetType() == raftpb.MsgApp && e.GetType() != raftpb.EntryNormal {
				index = max(index, e.GetIndex())
			}
		}
	}
	return index
}

// demoteNext demotes a voter that is up, and then the next one, until the group refuses or the node that is down is back.
func (c *chaos) demoteNext(down *Node, life int) {
	w := c.world
	leader, _ := w.Leader()
	if c.faultsOver || leader == nil || !leader.Up() || down.host.Life() != life {
		return
	}
	leader.Request(meta, &consensus.GetStatus{}, time.Second, func(answer any, err error) {
		status, _ := consensus.Reply[*consensus.Status](answer, err)
		for _, p := range status.GetVoters() {
			if voter := w.NodeOf(p.GetReplica()); voter != nil && voter != leader && voter != down && down.host.Life() == life {
				c.demoteVoter(voter, leader)
				w.After(demoteEvery, func() { c.demoteNext(down, life) })
				return
			}
		}
	})
}

// demoteVoter sends the demotion through a node. If the group accepts it, it fails the seed unless a majority of the remaining voters is up.
func (c *chaos) demoteVoter(voter, through *Node) {
	w := c.world
	w.Record(Event{Kind: "demote", Node: voter.ID()})
	began := w.Now()
	change := &consensus.Change{Kind: consensus.ChangeDemote, Peer: voter.Peer()}
	through.Request(meta, &consensus.ChangeMembership{Changes: []*consensus.Change{change}}, load.ClientTimeout, func(answer any, err error) {
		changed, err := consensus.Reply[*consensus.MembershipChanged](answer, err)
		if err != nil {
			return
		}
		down := 0
		for _, p := range changed.GetVoters() {
			if n := w.NodeOf(p.GetReplica()); n != nil && !n.Up() && began-n.downSince >= noticedWithin {
				down++
			}
		}
		if 2*down >= len(changed.GetVoters()) {
			w.Fail("raft: a change keeps the quorum", "node %d was demoted, and %d of the %d voters that remain were down for %v", voter.ID(), down, len(changed.GetVoters()), noticedWithin)
		}
	})
}

// noteChange is called when a replica of the metadata is asked to change the members. A leader may
// keep the request until its timeout, and nothing in its status shows that.
func (c *chaos) noteChange(request *consensus.ChangeMembership) {
	const longestTimeout = 10 * time.Second
	c.changes = append(c.changes, askedChange{request.GetChanges(), c.world.Now() + longestTimeout})
}

// askedChange is a change of the metadata's members that may take effect until some time.
type askedChange struct {
	changes []*consensus.Change
	until   time.Duration
}

// metadataCanSpare reports whether, by the status of the metadata's leader, a majority of its
// voters has all that is committed without the disks of some nodes. That must also hold after each
// change that may be under way.
func (c *chaos) metadataCanSpare(status *consensus.Status, nodes ...*Node) bool {
	losesMajority := func(asked askedChange) bool {
		voters, complete := 0, 0
		for _, p := range status.GetProgress() {
			replica, votes := p.GetPeer().GetReplica(), !p.GetLearner()
			for _, change := range asked.changes {
				if change.GetPeer().GetReplica() == replica && change.GetKind() != consensus.ChangeAddLearner {
					votes = change.GetKind() == consensus.ChangePromote
				}
			}
			if !votes {
				continue
			}
			voters++
			has := p.GetMatch() >= status.GetCommit() || replica == status.GetSelf().GetReplica()
			if holder := c.world.NodeOf(replica); has && holder != nil && !slices.Contains(nodes, holder) {
				complete++
			}
		}
		return complete <= voters/2
	}
	c.changes = slices.DeleteFunc(c.changes, func(asked askedChange) bool { return asked.until < c.world.Now() })
	return len(status.GetOutgoingVoters()) == 0 && !losesMajority(askedChange{}) && !slices.ContainsFunc(c.changes, losesMajority)
}
