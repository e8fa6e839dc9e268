package manager

import (
	"maps"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	pingInterval = 400 * time.Millisecond
	// exitTrust is how long a node counts as down after the transport has reported that its process exited. By then the
	// membership has confirmed the exit, unless a firewall only made it look like one.
	exitTrust = 20 * time.Second
)

// exitWatch notices that a node's process has exited, seconds before the membership does. The remote learns of an
// exit only when it sends something, and an idle metadata group sends nothing. So while any node declares tracked
// topics, the controller pings those nodes, and all nodes ping the controller.
type exitWatch struct {
	m     *manager
	timer *pingDue // nil while no node declares tracked topics
	exits map[uint64]exit
}

type exit struct {
	generation uint64
	until      time.Duration
}

// pingDue is the timer for the next round of pings. It isn't empty, so that the timer of an earlier incarnation has
// another address.
type pingDue struct{ _ byte }

// IgnoreDeadLetterLogging keeps the timer out of protoactor's log after the manager has stopped.
func (*pingDue) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps a ping out of protoactor's log if the receiver is starting or stopping.
func (*Ping) IgnoreDeadLetterLogging() {}

// ping sends a round of pings and schedules the next round, unless due is an outdated timer. A nil due starts the rounds.
func (w *exitWatch) ping(ctx actor.Context, due *pingDue) {
	if due != w.timer {
		return
	}
	m, needed := w.m, false
	send := func(id uint64) {
		if member := m.monitor.view[id]; member.Up() && id != m.cfg.NodeID {
			actors.Send(actors.Control, ctx, actor.NewPID(member.GetAddress(), actors.NameRing), &Ping{})
		}
	}
	for n := range m.cache.state.Nodes() {
		needed = needed || len(n.TopicPatterns) > 0
		if len(n.TopicPatterns) > 0 && m.isController() {
			send(n.NodeId)
		}
	}
	if w.timer = nil; !needed {
		return
	}
	if w.exits == nil {
		w.exits = map[uint64]exit{}
		ctx.Request(ctx.ActorSystem().NewLocalPID(actors.NameRemote), &actors.SubscribePeers{})
	}
	send(m.leader.GetNodeId())
	w.timer = &pingDue{}
	m.env.After(pingInterval, ctx.Self(), w.timer)
}

// isWatching reports whether the manager pings the controller, and hears from the remote about its connections.
func (w *exitWatch) isWatching() bool { return w.timer != nil }

func (w *exitWatch) onPeerDown(ctx actor.Context, down *actors.PeerDown) {
	if !down.Exited || down.Peer == nil || w.exits == nil {
		return
	}
	now := w.m.env.Boot()
	maps.DeleteFunc(w.exits, func(_ uint64, e exit) bool { return now >= e.until })
	w.exits[down.Peer.NodeID] = exit{down.Peer.Generation, now + exitTrust}
	w.m.env.After(exitTrust, ctx.Self(), &planDue{})
	w.m.controller.schedulePlan(ctx)
}

func (w *exitWatch) onPeerUp(ctx actor.Context, up *actors.PeerUp) {
	if e, ok := w.exits[up.Peer.NodeID]; ok && e.generation == up.Peer.Generation {
		delete(w.exits, up.Peer.NodeID)
		w.m.controller.schedulePlan(ctx)
	}
}

// presence says what is known about the process that the metadata has registered for a node.
func (w *exitWatch) presence(n *metadata.Node) topicelections.Presence {
	member, e := w.m.monitor.view[n.NodeId], w.exits[n.NodeId]
	switch {
	case n.State == metadata.NodeDead, member.GetGeneration() > n.Generation, e.generation == n.Generation && w.m.env.Boot() < e.until:
		return topicelections.Down
	case n.State == metadata.NodeLeft:
		return topicelections.Leaving
	case member.GetGeneration() < n.Generation:
		return topicelections.Unheard
	case member.GetState() == membership.StateLeft:
		return topicelections.Leaving
	case member.Up() && member.Tags[nodeview.TagRetiring] != "":
		return topicelections.Retiring
	case member.Up():
		return topicelections.Up
	}
	return topicelections.Down
}
