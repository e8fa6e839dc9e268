package ticker

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// If many groups are active, each gets fewer ticks that cover more time. A tick costs more than what it does, and a busy node handles the heartbeats of
// its leaders late. A group that has answered with Relaxed gets the fewest at once.
const (
	stretchStep    = 200 // for each so many active groups, a tick covers one more interval
	stretchMax     = 5   // intervals, half a heartbeat interval
	stretchRelaxed = 10  // intervals, a heartbeat interval
)

// flushTicks is for how many ticks heartbeats are gathered.
const flushTicks = 2

// ticker sends ticks at the shortest interval that a group has asked for.
type ticker struct {
	groups       []*group // by PID
	active       []*group // those that are not quiesced, by PID
	interval     time.Duration
	alarm        actors.Alarm
	recountAsked bool
	nodes        nodes
}

type group struct {
	pid         *actor.PID
	interval    time.Duration
	ticked, due time.Duration // when the last tick was sent, and when the next one is
	outstanding bool          // the last tick was not answered yet
	relaxed     bool          // the last answer was Relaxed
	quiesced    *Quiesce      // nil: active
}

type (
	fire struct{}
	// recount follows a number of groups that quiesce or register.
	recount struct{}
)

// Props makes the actor, which is known as [actors.NameTicks]. The Props are for one actor: it keeps its groups when it is restarted.
func Props() *actor.Props {
	t := &ticker{}
	return actor.PropsFromProducer(func() actor.Actor { return t }, actors.Named(actors.NameTicks))
}

func (t *ticker) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		t.nodes.start(ctx)
		ctx.Request(ctx.ActorSystem().NewLocalPID(actors.NameRemote), &actors.SubscribePeers{})
		t.recount(ctx)
	case *Register:
		t.register(ctx, ctx.Sender(), m.Interval)
	case *Quiesce:
		t.quiesce(ctx, ctx.Sender(), m)
	case *TickDone:
		if g := t.find(ctx.Sender()); g != nil {
			g.outstanding = false
			if g.relaxed != m.Relaxed {
				g.relaxed = m.Relaxed
				g.due = g.ticked + t.stretch(g)
				t.setTimer(ctx)
			}
		}
	case *actors.PeerDown:
		if m.Exited && m.Peer != nil {
			for _, g := range t.groups {
				ctx.Send(g.pid, &PeerExited{Replica: m.Peer.Replica()})
			}
		}
	case *checkSilence:
		t.nodes.checkSilence(ctx, t.groups)
	case *recount:
		t.recount(ctx)
	case *fire:
		t.fire(ctx)
	case *Heartbeat:
		t.nodes.gather(ctx, m)
		if len(t.active) <= 1 {
			t.nodes.flush(ctx)
		}
	case *actors.Inbound:
		t.receive(ctx, m)
	case *actor.Terminated:
		t.remove(ctx, m.Who)
	}
}

func (t *ticker) register(ctx actor.Context, pid *actor.PID, interval time.Duration) {
	if pid == nil || interval <= 0 {
		return
	}
	i, known := t.search(pid)
	if !known {
		t.groups = slices.Insert(t.groups, i, &group{pid: pid})
		ctx.Watch(pid)
	}
	g := t.groups[i]
	g.interval, g.outstanding, g.relaxed, g.quiesced = interval, false, false, nil
	g.due = actors.EnvOf(ctx).Boot() + interval
	t.scheduleRecount(ctx)
}

func (t *ticker) quiesce(ctx actor.Context, pid *actor.PID, m *Quiesce) {
	if g := t.find(pid); g != nil {
		g.quiesced = m
		t.scheduleRecount(ctx)
	}
}

func (t *ticker) scheduleRecount(ctx actor.Context) {
	if !t.recountAsked {
		t.recountAsked = true
		ctx.Send(ctx.Self(), &recount{})
	}
}

// recount updates what depends on the set of active and quiesced groups.
func (t *ticker) recount(ctx actor.Context) {
	t.recountAsked, t.interval = false, 0
	clear(t.active)
	t.active = t.active[:0]
	t.nodes.update(ctx, t.groups) // it may refuse to let a group quiesce
	for _, g := range t.groups {
		if g.quiesced != nil {
			continue
		}
		t.active = append(t.active, g)
		if t.interval == 0 || g.interval < t.interval {
			t.interval = g.interval
		}
	}
	if len(t.active) <= 1 {
		t.nodes.flush(ctx)
	}
	t.setTimer(ctx)
}

func (t *ticker) fire(ctx actor.Context) {
	t.alarm.Stop()
	now := actors.EnvOf(ctx).Boot()
	if now >= t.nodes.flushed+flushTicks*t.interval {
		t.nodes.flush(ctx)
	}
	next := &Tick{At: now, Coalesce: len(t.active) > 1}
	for _, g := range t.active {
		if g.quiesced != nil || now < g.due {
			continue
		}
		g.due = now + t.stretch(g)
		if !g.outstanding {
			g.outstanding, g.ticked = true, now
			ctx.Request(g.pid, next)
		}
	}
	t.nodes.fire(ctx, now)
	t.setTimer(ctx)
}

// stretch returns how much time the next tick of a group covers.
func (t *ticker) stretch(g *group) time.Duration {
	if g.relaxed {
		return stretchRelaxed * g.interval
	}
	return time.Duration(min(1+len(t.active)/stretchStep, stretchMax)) * g.interval
}

// setTimer sets the timer to the next tick, or to the next message to other nodes.
func (t *ticker) setTimer(ctx actor.Context) {
	const never = time.Duration(math.MaxInt64)
	now, due := actors.EnvOf(ctx).Boot(), never
	if t.nodes.interval > 0 {
		due = t.nodes.last + t.nodes.interval
	}
	switch len(t.active) {
	case 0:
	case 1:
		due = min(due, t.active[0].due)
	default: // their ticks are due at different times, and their heartbeats are gathered meanwhile
		due = now + t.interval
	}
	if due != never {
		t.alarm.Set(ctx, max(due, now), &fire{})
	}
}

// search returns the index of a group, or the one at which it belongs.
func (t *ticker) search(pid *actor.PID) (i int, known bool) {
	return slices.BinarySearchFunc(t.groups, pid, func(g *group, pid *actor.PID) int { return strings.Compare(g.pid.Id, pid.Id) })
}

func (t *ticker) find(pid *actor.PID) *group {
	if pid == nil {
		return nil
	}
	if i, known := t.search(pid); known {
		return t.groups[i]
	}
	return nil
}

func (t *ticker) remove(ctx actor.Context, pid *actor.PID) {
	if i, known := t.search(pid); known {
		t.groups = slices.Delete(t.groups, i, i+1)
		t.scheduleRecount(ctx)
	}
}

// receive gives the heartbeats of another node to their groups, with the sender that the connection has identified.
func (t *ticker) receive(ctx actor.Context, in *actors.Inbound) {
	m, ok := in.Message.(*wire.NodeHeartbeat)
	if !ok || in.Peer == nil || m.GetInstance() == 0 || len(m.GetSteps()) > stepsMax {
		t.nodes.refused.Add(1)
		return
	}
	t.nodes.received.Add(1)
	t.nodes.heard(ctx, in.Peer.Replica(), m.GetInstance(), t.groups)
	registry := ctx.ActorSystem().ProcessRegistry
	for _, s := range m.GetSteps() {
		if !wire.ValidGroup(s.GetGroup()) || s.GetStep() == nil {
			t.nodes.refused.Add(1)
			continue
		}
		pid := ctx.ActorSystem().NewLocalPID(actors.RaftName(s.GetGroup()))
		if _, running := registry.GetLocal(pid.Id); !running {
			t.nodes.missing.Add(1)
			continue
		}
		ctx.Send(pid, &actors.Inbound{Peer: in.Peer, Class: in.Class, Message: s.GetStep()})
	}
}
