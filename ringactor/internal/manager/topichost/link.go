package topichost

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// view is the part of the metadata that one replica's actor needs. All that it points to is immutable.
type view struct {
	topic     *metadata.Topic
	partition *metadata.Partition
	nodes     *nodeList
	// counts means that the metadata has recorded this actor's call of Opened, and not just a predecessor's. Until then
	// the actor neither leads nor follows.
	counts bool
	drop   bool
	// isolated is the value for [topic.Changed].
	isolated bool
}

// nodeList contains the registered nodes in the order of their ids.
type nodeList []*metadata.Node

func (l *nodeList) find(id uint64) *metadata.Node {
	if l == nil {
		return nil
	}
	if i, ok := slices.BinarySearchFunc(*l, id, func(n *metadata.Node, id uint64) int { return cmp.Compare(n.NodeId, id) }); ok {
		return (*l)[i]
	}
	return nil
}

func peerOf(c *metadata.Copy) topic.Peer {
	return topic.Peer{Node: c.GetNodeId(), ID: topic.ID(c.GetId())}
}

// statement sums up what a replica's actor has reported through its topic.Replica. Each statement replaces the previous one.
type statement struct {
	id      topic.ID
	end     topic.Position
	err     error
	dropped bool
	// rollCall is the number of the last roll call that has reached the actor.
	rollCall uint64

	// Only a leader sets the remaining fields. They are ignored unless leaderEpoch is the partition's current leader epoch.
	leaderEpoch uint64
	resigned    bool
	// inSync is the in-sync set that the leader proposes at partitionEpoch, or nil.
	inSync         []topic.Peer
	partitionEpoch uint64
	progress       []progress
	// lagging lists the members of the in-sync set that lag, but that the minimum needs.
	lagging []uint64
}

func (st *statement) logEnd() *metadata.LogEnd {
	return &metadata.LogEnd{Epoch: st.end.Epoch, Offset: st.end.Offset}
}

// news is the message that carries a replica actor's latest statement to the host.
type news struct {
	quiet
	from *link
	statement
}

// report adds reports for the leader's in-sync set, its resignation, its troubles and its followers' progress, where the
// metadata lacks them.
func (st *statement) report(s *pass, t *metadata.Topic, p *metadata.Partition) {
	if st.leaderEpoch != p.LeaderEpoch {
		return
	}
	if st.inSync != nil && st.partitionEpoch == p.PartitionEpoch {
		s.report(t, p, &metadata.ReplicaReport{Type: metadata.ReplicaReport_IN_SYNC, Copies: copyIDs(st.inSync...)})
	}
	if st.resigned && !p.Handover.GetResigned() {
		s.report(t, p, &metadata.ReplicaReport{Type: metadata.ReplicaReport_RESIGNED})
	}
	lagging, unreachable := among(p.Isr, st.lagging), among(p.Replicas, s.Unreachable)
	if t.RanksCopies && !(sameNodes(lagging, p.Lagging) && sameNodes(unreachable, p.Unreachable)) {
		s.report(t, p, &metadata.ReplicaReport{Type: metadata.ReplicaReport_TROUBLE, Lagging: lagging, Unreachable: unreachable})
	}
	for _, f := range st.progress {
		c := p.CopyOn(f.Node)
		if f.shown != nil && peerOf(c) == f.Peer && !slices.Contains(p.Isr, f.Node) && c.GetProgress().GetAtMs() != f.shown.AtMs {
			s.report(t, p, &metadata.ReplicaReport{Type: metadata.ReplicaReport_PROGRESS, Copies: copyIDs(f.Peer), Progress: f.shown})
		}
	}
}

// among returns the nodes that are in both lists.
func among(nodes, others []uint64) (both []uint64) {
	for _, node := range nodes {
		if slices.Contains(others, node) {
			both = append(both, node)
		}
	}
	return both
}

func sameNodes(a, b []uint64) bool { return len(a) == len(b) && len(among(a, b)) == len(a) }

func copyIDs(peers ...topic.Peer) (ids []*metadata.CopyID) {
	for _, p := range peers {
		ids = append(ids, &metadata.CopyID{NodeId: p.Node, Id: uint64(p.ID)})
	}
	return ids
}

// link is the topic.Replica of one actor. The host only stores views in next. The actor takes them between two
// of its messages, so the other fields need no lock, and always agree with the role that the actor knows.
type link struct {
	key   topic.Key
	host  topic.Host
	sys   *actors.System
	owner *actor.PID
	next  atomic.Pointer[view]
	// replica belongs to the host, which finds it here when the actor has news.
	replica *replica

	view  view
	peers []topic.Peer
	// settings has those of view.topic. It is nil until the actor asks for them.
	settings map[string]string
	// epoch is the leader epoch in which the actor leads or follows, or 0.
	epoch uint64
	// term is nil unless the actor leads.
	term *term
	said statement
}

// offer gives the actor a new view of the metadata. A busy actor skips all views but the latest.
func (l *link) offer(ctx actor.Context, to *actor.PID, v view) {
	if l.next.Swap(&v) == nil {
		ctx.Send(to, &actors.Deferred{Take: l.take})
	}
}

// offerAgain makes the actor take its present view once more, unless a newer view is already waiting.
func (l *link) offerAgain() {
	if l.next.CompareAndSwap(nil, new(l.view)) {
		l.sys.Root.Send(l.sys.NewLocalPID(l.key.PID("").Id), &actors.Deferred{Take: l.take})
	}
}

// take adopts the latest view of the metadata. It returns the resulting message for the actor, such as topic.Lead, or nil.
func (l *link) take() any {
	v := *l.next.Swap(nil)
	p, before := v.partition, l.epoch
	if v.topic != l.view.topic {
		l.settings = nil
	}
	l.view, l.peers, l.epoch = v, nil, 0
	for _, c := range p.GetCopies() {
		if c.NodeId != l.host.Node && !c.Held {
			l.peers = append(l.peers, peerOf(c))
		}
	}
	if v.counts && p.Leader != 0 {
		l.epoch = p.LeaderEpoch
	}
	if l.epoch != before {
		l.term = nil
	}
	if number := p.GetMove().GetRollCall().GetNumber(); number > l.said.rollCall {
		l.said.rollCall = number
		l.say()
	}
	switch {
	case l.said.err != nil:
	case v.drop:
		return &topic.Drop{}
	case l.epoch == 0 && before == 0:
	case l.epoch == 0:
		return &topic.Wait{}
	case l.epoch == before:
		return l.goOn()
	case p.Leader != l.host.Node:
		return &topic.Follow{Leader: peerOf(p.CopyOn(p.Leader)), Epoch: l.epoch}
	default:
		return l.lead()
	}
	return nil
}

func (l *link) lead() any {
	l.said = statement{id: l.said.id, end: l.said.end, rollCall: l.said.rollCall, leaderEpoch: l.epoch}
	l.term = &term{}
	l.term.update(l.view)
	if l.view.partition.Handover != nil { // asked to resign before the actor has heard of its election
		l.Resigned()
		return &topic.Wait{}
	}
	if l.view.isolated { // only Changed can say so
		l.offerAgain()
	}
	return &topic.Lead{Epoch: l.epoch}
}

func (l *link) goOn() any {
	if t := l.term; t != nil {
		t.update(l.view)
		l.propose()
		if l.view.partition.Handover != nil && !t.resigning {
			t.resigning = true
			return &topic.Resign{}
		}
	}
	return &topic.Changed{Isolated: l.view.isolated}
}

func (l *link) say() { l.sys.Root.Send(l.owner, &news{from: l, statement: l.said}) }

func (l *link) propose() {
	inSync, lagging := l.term.proposal()
	epoch := l.view.partition.PartitionEpoch
	if !slices.Equal(inSync, l.said.inSync) || inSync != nil && epoch != l.said.partitionEpoch || !slices.Equal(lagging, l.said.lagging) {
		l.said.inSync, l.said.partitionEpoch, l.said.lagging = inSync, epoch, lagging
		l.say()
	}
}

func (l *link) Key() topic.Key      { return l.key }
func (l *link) Host() topic.Host    { return l.host }
func (l *link) Self() topic.Peer    { return topic.Peer{Node: l.host.Node, ID: l.said.id} }
func (l *link) Peers() []topic.Peer { return slices.Clip(l.peers) }

func (l *link) Settings() map[string]string {
	if l.settings == nil {
		l.settings = l.view.topic.SettingsMap()
	}
	return l.settings
}

func (l *link) PID(node uint64) *actor.PID {
	if n := l.view.nodes.find(node); n != nil {
		return l.key.PID(n.Address)
	}
	return nil
}

func (l *link) Opened(id topic.ID, end topic.Position) {
	if id == 0 || l.said.id != 0 {
		l.Fail(errors.New("the actor has called Opened twice, or with the id 0"))
		return
	}
	l.said.id, l.said.end = id, end
	l.say()
}

func (l *link) Resigned() {
	if l.term != nil {
		l.term, l.said.resigned, l.said.inSync = nil, true, nil
		l.say()
	}
}

func (l *link) Dropped() {
	if !l.view.drop {
		l.Fail(errors.New("the actor has called Dropped without having received Drop"))
		return
	}
	l.said.dropped = true
	l.say()
}

func (l *link) Fail(err error) {
	if l.said.err == nil {
		l.term, l.said.err = nil, cmp.Or(err, errors.New("the actor has called Fail"))
		l.say()
	}
}

func (l *link) Required() ([]topic.Peer, bool) {
	if l.term == nil {
		return nil, false
	}
	return slices.Clip(l.term.required), l.term.mayAcknowledge()
}

func (l *link) CaughtUp(follower topic.Peer) error { return l.judge(follower, (*term).caughtUp) }
func (l *link) Lagging(follower topic.Peer) error  { return l.judge(follower, (*term).lags) }

func (l *link) judge(follower topic.Peer, verdict func(*term, topic.Peer) error) error {
	if l.term == nil {
		return stale("node %d doesn't lead %v", l.host.Node, l.key)
	}
	if !slices.Contains(l.peers, follower) {
		return stale("%v has no follower %016x on node %d", l.key, follower.ID, follower.Node)
	}
	err := verdict(l.term, follower)
	l.propose()
	return err
}

func (l *link) CatchingUp(follower topic.Peer, offset, goal uint64) {
	if l.term == nil || !slices.Contains(l.peers, follower) {
		return
	}
	if due := l.term.advance(l.sys.Env(), follower, offset, goal); due {
		l.said.progress = slices.Clone(l.term.progress)
		l.say()
	}
}
