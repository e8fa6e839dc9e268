package events

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Config contains what the actor follows.
type Config struct {
	NodeID     uint64
	Meta       *actor.PID // metadata group; nil: none
	Membership *actor.PID // nil: none
	// Replayed is the last index in the log of the metadata group when the node started. The node applies the entries up to it again, and
	// they are not events.
	Replayed uint64
}

// subscribeInterval is the time between two attempts to subscribe to the metadata.
const subscribeInterval = 5 * time.Second

// Props returns the actor that records events. It restarts without losing events, except those that happen meanwhile.
func Props(h *History, cfg Config) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &recorder{cfg: cfg, history: h} })
}

type recorder struct {
	cfg        Config
	history    *History
	stream     *eventstream.Subscription
	members    membership.View
	subscribed bool   // to the metadata group
	leader     uint64 // of the metadata group, by replica id; 0: none
	// state is the metadata after the last command. It is empty at the start, and after a snapshot.
	state metadata.State
}

type subscriptionDue struct{}

// groupLeader is the event of any Raft group of this node. The metadata group also sends it to its subscribers.
type groupLeader struct{ *consensus.LeaderChanged }

func (r *recorder) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		r.followStream(ctx)
		r.subscribe(ctx)
		if r.cfg.Membership != nil {
			nodeview.FollowMembers(ctx, r.cfg.Membership)
		}
	case *actor.Stopping, *actor.Restarting:
		ctx.ActorSystem().EventStream.Unsubscribe(r.stream)
	case *subscriptionDue:
		r.subscribe(ctx)
	case *actor.Terminated: // another actor takes the place of the group's
		r.subscribed = false
		actors.EnvOf(ctx).After(subscribeInterval, ctx.Self(), &subscriptionDue{})
	case *consensus.Subscribed:
		r.subscribed = true
		ctx.Watch(r.cfg.Meta)
		r.skipTo(m.GetApplied())
	case *consensus.Restored:
		r.onRestored(m)
	case *consensus.Applied:
		r.onApplied(m)
	case *consensus.LeaderChanged:
		if now := m.GetLeader().GetReplica(); now != r.leader {
			r.leader = now
			r.onLeaderChanged(m)
		}
	case *groupLeader:
		r.onLeaderChanged(m.LeaderChanged)
	case *remote.PeerRefusedEvent:
		r.onPeerRefused(m)
	case *membership.Conflict:
		r.history.Record(client.Event{
			Type: client.EventMemberConflict, Node: m.GetNodeId(), Reason: "two data directories use this node id",
			Message: fmt.Sprintf("node %d at %s is refused: %s has the same node id", m.GetNodeId(), m.GetRefusedAddress(), m.GetKeptAddress()),
		})
	case *nodeview.Members:
		r.onMembers(m)
	}
}

func (r *recorder) followStream(ctx actor.Context) {
	root, self := ctx.ActorSystem().Root, ctx.Self()
	r.stream = ctx.ActorSystem().EventStream.Subscribe(func(event any) {
		switch e := event.(type) {
		case *consensus.LeaderChanged:
			if !r.isSubscribedTo(e.GetGroup()) {
				root.Send(self, &groupLeader{e})
			}
		case *remote.PeerRefusedEvent:
			root.Send(self, e)
		}
	})
}

// isSubscribedTo reports whether Meta is the actor of a group, or stands for it.
func (r *recorder) isSubscribedTo(group string) bool {
	id := r.cfg.Meta.GetId()
	return id == actors.RaftName(group) || id == actors.NameMetadata && group == actors.GroupMeta
}

// subscribe asks until the group has answered.
func (r *recorder) subscribe(ctx actor.Context) {
	if r.cfg.Meta != nil && !r.subscribed {
		ctx.Request(r.cfg.Meta, &consensus.Subscribe{})
		actors.EnvOf(ctx).After(subscribeInterval, ctx.Self(), &subscriptionDue{})
	}
}

// onRestored handles a snapshot that replaced the metadata. If it is newer than what was applied here, changes are missing.
func (r *recorder) onRestored(m *consensus.Restored) {
	if m.Index > r.history.seen {
		r.state = metadata.State{}
	}
	if missed := r.skipTo(m.Index); missed && m.Index > r.cfg.Replayed {
		r.history.Record(client.Event{Type: client.EventReset, Message: "this node was behind and received a snapshot of the metadata: changes before it are not listed"})
	}
}

// skipTo notes that the commands up to an index won't be announced, and reports whether any of them were missed. None were if the group
// has restarted, and applies its log again.
func (r *recorder) skipTo(index uint64) bool {
	missed := index > r.history.seen
	r.history.seen = max(r.history.seen, index)
	r.history.Config.Reset(index)
	return missed
}

func (r *recorder) onLeaderChanged(m *consensus.LeaderChanged) {
	e := client.Event{Type: client.EventLeaderElected, Group: m.GetGroup(), Term: m.GetTerm(), Node: m.GetLeader().GetNodeId()}
	what := "group " + m.GetGroup()
	if p, ok := partition.ParseGroup(m.GetGroup()); ok {
		e.Kind, e.Partition = p.Kind, &p.Partition
		what = fmt.Sprintf("%s/%d", p.Kind, p.Partition)
	}
	if m.GetLeader() == nil {
		e.Type = client.EventLeaderLost
		e.Message = fmt.Sprintf("%s has no leader in term %d", what, e.Term)
	} else {
		e.Message = fmt.Sprintf("node %d leads %s", e.Node, what)
	}
	r.history.Record(e)
}

func (r *recorder) onPeerRefused(m *remote.PeerRefusedEvent) {
	peer := "a node at " + m.RemoteAddress
	if m.NodeID != 0 {
		peer = fmt.Sprintf("node %d at %s", m.NodeID, m.RemoteAddress)
	}
	e := client.Event{Type: client.EventPeerRefused, Node: m.NodeID, Reason: m.Reason, Message: fmt.Sprintf("this node refused %s: %s", peer, m.Reason)}
	if m.ByPeer {
		e.Message = fmt.Sprintf("%s refused this node: %s", peer, m.Reason)
	}
	r.history.Record(e)
}

// onMembers records what has changed. A snapshot may contain several changes.
func (r *recorder) onMembers(now *nodeview.Members) {
	changed := []*membership.Member{now.Changed}
	if now.Changed == nil {
		changed = now.View.Sorted()
	}
	for _, m := range changed {
		r.memberChanged(r.members[m.GetNodeId()], m)
	}
	r.members = now.View
}

func (r *recorder) memberChanged(before, m *membership.Member) {
	if before.GetState() == m.GetState() && (before.GetGeneration() == m.GetGeneration() || !m.Up()) {
		return
	}
	e := client.Event{Node: m.GetNodeId()}
	name := fmt.Sprintf("node %d (%s)", m.GetNodeId(), m.GetName())
	switch m.GetState() {
	case membership.StateAlive:
		e.Type, e.Message = client.EventMemberJoined, name+" is alive"
		if before.GetGeneration() == m.GetGeneration() {
			e.Type, e.Message = client.EventMemberRecovered, name+" is alive again"
		}
	case membership.StateSuspect:
		e.Type, e.Message = client.EventMemberSuspected, name+" does not answer and is suspected"
	case membership.StateDead:
		e.Type, e.Message = client.EventMemberDied, name+" is dead"
	case membership.StateLeft:
		e.Type, e.Message = client.EventMemberLeft, name+" has left"
	default:
		return
	}
	r.history.Record(e)
}
