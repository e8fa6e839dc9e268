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

func (s *server) inherit(ctx actor.Context, from []*metadata.Predecessor, partitions uint32) {
	in := &inheritance{partitions: partitions, routers: map[routerProcess]*session{}}
	s.inheritance = in
	for _, p := range from {
		pid := actor.NewPID(p.GetAddress(), actors.DurablePrefix+p.GetGroup())
		if p.GetNodeId() == s.node {
			pid = ctx.ActorSystem().NewLocalPID(pid.GetId())
		}
		in.predecessors = append(in.predecessors, &predecessor{
			of: in, node: p.GetNodeId(), pid: pid, successors: p.GetSuccessors(), heard: s.env.Boot(),
		})
	}
	for _, p := range in.predecessors {
		s.askPredecessor(ctx, p)
	}
	s.env.After(expiryMargin/3, ctx.Self(), &expiryDue{in})
}

// isBusy reports whether a predecessor may still have an actor or messages of a key. A nil inheritance has no busy key.
func (in *inheritance) isBusy(key string) bool {
	return in != nil && slices.ContainsFunc(in.predecessors, func(p *predecessor) bool { return p.busy == nil || p.busy[key] })
}

func (s *server) askPredecessor(ctx actor.Context, p *predecessor) {
	if p.of != s.inheritance {
		return
	}
	question := &protocol.Inherit{
		Partition:  s.id.Partition,
		Partitions: p.of.partitions,
		Token:      s.token,
		Received:   p.received,
		Successors: p.successors,
	}
	actors.Ask(ctx, p.pid, question, inheritTimeout, func(res any, err error) {
		if p.of != s.inheritance {
			return // the predecessor reports what it has sent as unconfirmed
		}
		if page, ok := res.(*protocol.Inherited); ok {
			s.onInherited(ctx, p, page)
		} else {
			s.onPredecessorSilent(ctx, p, err)
		}
		s.advance(ctx)
	})
}

func (s *server) onInherited(ctx actor.Context, p *predecessor, page *protocol.Inherited) {
	p.heard, p.failures = s.env.Boot(), 0
	s.acceptInherited(ctx, page.GetMessages())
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
		s.askPredecessor(ctx, p)
	default:
		s.env.After(inheritPause, ctx.Self(), p)
	}
	s.continueInheritance(ctx)
}

// acceptInherited puts messages before those that routers have sent to this server.
func (s *server) acceptInherited(ctx actor.Context, messages []*protocol.WaitingMessage) {
	now := s.env.Boot()
	byKey := map[*key][]*message{}
	var keys []*key
	for _, waiting := range messages {
		m := newMessage(s.routerOf(waiting), waiting.GetRequest(), now)
		m.trace = actors.TraceContext(waiting.GetTrace())
		m.inherited, m.exempt = true, true
		m.key = s.addKey(s.keyName(m.name), true)
		if m.deadline != 0 {
			s.answers.add(m)
			m.key.requests++
		}
		if _, isListed := byKey[m.key]; !isListed { // also if the message is dropped, or the key would never be forgotten
			keys = append(keys, m.key)
			byKey[m.key] = nil
		}
		if s.host.bytes.Load() > 2*maxHostBytes {
			s.drop(m, busy("%d MiB of messages wait for the actors of kind %q on node %d", 2*maxHostBytes>>20, s.id.Kind, s.node))
			continue
		}
		byKey[m.key] = append(byKey[m.key], m)
	}
	for _, k := range keys {
		k.mailbox.insertInherited(byKey[k])
		s.use(k, now)
		s.settle(ctx, k)
	}
	if len(messages) > 0 {
		s.metrics.inherited.Add(uint64(len(messages)))
		s.sweepAlarm.Set(ctx, now+sweepInterval, &sweepDue{})
	}
}

// routerOf returns a session without a stream, through which an inherited request is answered.
func (s *server) routerOf(m *protocol.WaitingMessage) *session {
	process := routerProcess{m.GetRouterAddress(), m.GetRouterId(), m.GetIncarnation()}
	r := s.inheritance.routers[process]
	if r == nil {
		r = &session{incarnation: process.incarnation, pid: actor.NewPID(process.address, process.id)}
		s.inheritance.routers[process] = r
	}
	return r
}

// onPredecessorSilent gives up only after two failures, because one may be due to a pause of this process.
func (s *server) onPredecessorSilent(ctx actor.Context, p *predecessor, err error) {
	p.failures++
	if p.failures < 2 || s.env.Boot()-p.heard < predecessorPatience {
		s.env.After(4*inheritPause, ctx.Self(), p)
		return
	}
	s.warn("the last leader doesn't answer, so the actors start without its messages", zap.Uint64("node_id", p.node), zap.Error(err))
	p.givenUp = true
	s.continueInheritance(ctx)
}

// continueInheritance starts the actors whose keys are no longer busy.
func (s *server) continueInheritance(ctx actor.Context) {
	in := s.inheritance
	switch {
	case len(in.predecessors) == 0:
		s.inheritance = nil
		s.recordOwner(ctx, s.token)
	case !slices.ContainsFunc(in.predecessors, func(p *predecessor) bool { return !p.givenUp }):
		// Newer messages must wait until the metadata knows. If this node failed, the next leader would otherwise ask the
		// same predecessor, and handle its older messages after them.
		s.recordOwner(ctx, s.token)
	}
	s.startWaiting(ctx, in)
}

// onOwnerRecorded ends an inheritance that has given up its last predecessors.
func (s *server) onOwnerRecorded(ctx actor.Context) {
	if in := s.inheritance; in != nil {
		s.inheritance = nil
		s.startWaiting(ctx, in)
	}
}

func (s *server) startWaiting(ctx actor.Context, in *inheritance) {
	waiting := in.waiting
	in.waiting = nil
	for _, k := range waiting {
		k.waitsFor = nil
		if k.place != nil {
			s.settle(ctx, k)
		}
	}
}

// awaitPredecessors reports whether a key is busy. If so, it is settled again later.
func (s *server) awaitPredecessors(k *key) bool {
	in := s.inheritance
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
func (s *server) expireWaiting(ctx actor.Context, in *inheritance) {
	if in != s.inheritance {
		return
	}
	s.env.After(expiryMargin/3, ctx.Self(), &expiryDue{in})
	due := s.env.Boot() + expiryMargin
	extension := s.host.settings.StopTimeout - DefaultStopTimeout
	for _, k := range in.waiting {
		if k.requests == 0 {
			continue
		}
		for _, m := range k.mailbox.removeIf(func(m *message) bool {
			if m.deadline != 0 && m.deadline < due && m.defaultTimeout && extension > 0 {
				m.defaultTimeout = false
				m.deadline += extension
				s.queueReply(m.session, &protocol.Reply{Number: m.number, ExtensionMs: uint32(extension.Milliseconds())}) //nolint:gosec // it is positive
			}
			// One with a very short timeout keeps half of it, because most moves take only milliseconds.
			return m.deadline != 0 && m.deadline < due && s.env.Boot() > (m.arrived+m.deadline)/2
		}) {
			s.drop(m, undelivered("its time has run out while the last actor of its key stopped"))
		}
	}
}
