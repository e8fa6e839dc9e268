package ordinary

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// inheritTimeout is for one question to a predecessor, and inheritPause the time between two while its actors stop.
	inheritTimeout = 2500 * time.Millisecond
	inheritPause   = 25 * time.Millisecond
	// predecessorPatience is how long a predecessor may be silent before the actors start without its messages.
	predecessorPatience = 5 * time.Second
	// expiryMargin is how long before its deadline a request that waits for a predecessor is refused. Its caller then
	// learns that it had no effect, instead of timing out.
	expiryMargin = 300 * time.Millisecond
)

// inheritance is the first part of a service in which predecessors still have actors or messages: see departure.go.
// The server takes new messages meanwhile, but starts no actor for a key that is busy at a predecessor.
type inheritance struct {
	partitions   uint32
	predecessors []*predecessor // those that aren't finished
	waiting      []*key         // the keys that need an actor, and are busy
	routers      map[routerProcess]*session
}

type routerProcess struct {
	address, id string
	incarnation uint64
}

// predecessor is also the timer after which it is asked again.
type predecessor struct {
	of         *inheritance
	node       uint64
	pid        *actor.PID
	successors uint32 // how many servers ask it
	received   uint64
	busy       map[string]bool // nil means all keys
	heard      time.Duration
	failures   int  // in a row
	givenUp    bool // it is no longer asked, but its keys stay busy until the metadata knows that
}

// expiryDue is the timer after which the requests that wait for predecessors are checked.
type expiryDue struct{ of *inheritance }

func (h *handovers) inherit(ctx actor.Context, from []*metadata.Predecessor, partitions uint32) {
	in := &inheritance{partitions: partitions, routers: map[routerProcess]*session{}}
	h.inheritance = in
	for _, p := range from {
		pid := actor.NewPID(p.GetAddress(), actors.DurablePrefix+p.GetGroup())
		if p.GetNodeId() == h.tenure.node {
			pid = ctx.ActorSystem().NewLocalPID(pid.GetId())
		}
		in.predecessors = append(in.predecessors, &predecessor{
			of: in, node: p.GetNodeId(), pid: pid, successors: p.GetSuccessors(), heard: h.env.Boot(),
		})
	}
	for _, p := range in.predecessors {
		h.askPredecessor(ctx, p)
	}
	h.env.After(expiryMargin/3, ctx.Self(), &expiryDue{in})
}

// isBusy reports whether a predecessor may still have an actor or messages of a key. A nil inheritance has no busy key.
func (in *inheritance) isBusy(key string) bool {
	return in != nil && slices.ContainsFunc(in.predecessors, func(p *predecessor) bool { return p.busy == nil || p.busy[key] })
}

func (h *handovers) askPredecessor(ctx actor.Context, p *predecessor) {
	if p.of != h.inheritance {
		return
	}
	question := &protocol.Inherit{
		Partition:  h.id.Partition,
		Partitions: p.of.partitions,
		Token:      h.tenure.token,
		Received:   p.received,
		Successors: p.successors,
	}
	actors.Ask(ctx, p.pid, question, inheritTimeout, func(res any, err error) {
		if p.of != h.inheritance {
			return // the predecessor reports what it has sent as unconfirmed
		}
		if page, ok := res.(*protocol.Inherited); ok {
			h.onInherited(ctx, p, page)
		} else {
			h.onPredecessorSilent(ctx, p, err)
		}
		h.advance(ctx)
	})
}

func (h *handovers) onInherited(ctx actor.Context, p *predecessor, page *protocol.Inherited) {
	p.heard, p.failures = h.env.Boot(), 0
	h.acceptInherited(ctx, page.GetMessages())
	if !page.GetAllBusy() {
		p.busy = make(map[string]bool, len(page.GetBusyKeys()))
		for _, key := range page.GetBusyKeys() {
			p.busy[key] = true
		}
	}
	switch {
	case page.GetDone():
		p.of.predecessors = slices.DeleteFunc(p.of.predecessors, func(other *predecessor) bool { return other == p })
	case len(page.GetMessages()) > 0:
		p.received++
		h.askPredecessor(ctx, p)
	default:
		h.env.After(inheritPause, ctx.Self(), p)
	}
	h.continueInheritance(ctx)
}

func (h *handovers) acceptInherited(ctx actor.Context, page []*protocol.WaitingMessage) {
	now := h.env.Boot()
	messages := make([]*message, len(page))
	for i, waiting := range page {
		messages[i] = newMessage(h.routerOf(waiting), waiting.GetRequest(), now)
		messages[i].trace = actors.TraceContext(waiting.GetTrace())
	}
	h.keys.deliverInherited(ctx, messages, now)
}

// routerOf returns a session without a stream, through which an inherited request is answered.
func (h *handovers) routerOf(m *protocol.WaitingMessage) *session {
	process := routerProcess{m.GetRouterAddress(), m.GetRouterId(), m.GetIncarnation()}
	r := h.inheritance.routers[process]
	if r == nil {
		r = &session{incarnation: process.incarnation, pid: actor.NewPID(process.address, process.id)}
		h.inheritance.routers[process] = r
	}
	return r
}

// onPredecessorSilent gives up only after two failures, because one may be due to a pause of this process.
func (h *handovers) onPredecessorSilent(ctx actor.Context, p *predecessor, err error) {
	p.failures++
	if p.failures < 2 || h.env.Boot()-p.heard < predecessorPatience {
		h.env.After(4*inheritPause, ctx.Self(), p)
		return
	}
	h.warn("the last leader doesn't answer, so the actors start without its messages", zap.Uint64("node_id", p.node), zap.Error(err))
	p.givenUp = true
	h.continueInheritance(ctx)
}

// continueInheritance starts the actors whose keys are no longer busy.
func (h *handovers) continueInheritance(ctx actor.Context) {
	in := h.inheritance
	switch {
	case len(in.predecessors) == 0:
		h.inheritance = nil
		h.tenure.recordOwner(ctx, h.tenure.token)
	case !slices.ContainsFunc(in.predecessors, func(p *predecessor) bool { return !p.givenUp }):
		// Newer messages must wait until the metadata knows. If this node failed, the next leader would otherwise ask the
		// same predecessor, and handle its older messages after them.
		h.tenure.recordOwner(ctx, h.tenure.token)
	}
	h.startWaiting(ctx, in)
}

// onOwnerRecorded ends an inheritance that has given up its last predecessors.
func (h *handovers) onOwnerRecorded(ctx actor.Context) {
	if in := h.inheritance; in != nil {
		h.inheritance = nil
		h.startWaiting(ctx, in)
	}
	h.advance(ctx)
}

func (h *handovers) startWaiting(ctx actor.Context, in *inheritance) {
	waiting := in.waiting
	in.waiting = nil
	for _, k := range waiting {
		k.waitsFor = nil
		if k.place != nil {
			h.keys.settle(ctx, k)
		}
	}
}

// awaitPredecessors reports whether a key is busy. If so, it is settled again later.
func (h *handovers) awaitPredecessors(k *key) bool {
	in := h.inheritance
	if !in.isBusy(k.name) {
		return false
	}
	if k.waitsFor != in {
		k.waitsFor = in
		in.waiting = append(in.waiting, k)
	}
	return true
}

// expireWaiting refuses the requests that have run out of time while they waited for a predecessor. Those with the
// default timeout first get as much more as the kind has added to its actors' time to stop.
func (h *handovers) expireWaiting(ctx actor.Context, in *inheritance) {
	if in != h.inheritance {
		return
	}
	h.env.After(expiryMargin/3, ctx.Self(), &expiryDue{in})
	due := h.env.Boot() + expiryMargin
	extension := h.host.settings.StopTimeout - DefaultStopTimeout
	for _, k := range in.waiting {
		if k.requests.Load() == 0 {
			continue
		}
		for _, m := range k.mailbox.removeIf(func(m *message) bool {
			if m.deadline != 0 && m.deadline < due && m.defaultTimeout && extension > 0 {
				m.defaultTimeout = false
				m.deadline += extension
				h.sessions.queueReply(m.session, &protocol.Reply{Number: m.number, ExtensionMs: uint32(extension.Milliseconds())}) //nolint:gosec // it is positive
			}
			// One with a very short timeout keeps half of it, because most moves take only milliseconds.
			return m.deadline != 0 && m.deadline < due && h.env.Boot() > (m.arrived+m.deadline)/2
		}) {
			h.keys.drop(m, undelivered("its time has run out while the last actor of its key stopped"))
		}
	}
}
