package world

import (
	"fmt"
	"reflect"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// A turn is one message handled by one actor. The scheduler draws the next actor from those that have a message; within an actor the order
// is protoactor's: system messages first, then user messages in the order of their arrival, none while the actor is suspended.

// mailbox gives an actor one message a turn. Protoactor's own mailbox runs until it is empty, which hides interleavings.
type mailbox struct {
	host      *Host
	life      int
	invoker   actor.MessageInvoker
	id        string
	timeouts  interface{ ReceiveTimeout() time.Duration } // the actor's context; may be nil
	system    messageQueue
	user      messageQueue
	isOfApp   bool
	suspended bool
	ready     bool          // it has a turn to come
	spentAt   time.Duration // the end of its last turn that took time, see World.Spend
	busyUntil time.Duration // see World.ChargeTurns

	lastType     reflect.Type // of the last message, for the trace
	lastTypeHash uint64
}

func (m *mailbox) PostUserMessage(message any)   { m.post(&m.user, message) }
func (m *mailbox) PostSystemMessage(message any) { m.post(&m.system, message) }

func (m *mailbox) post(q *messageQueue, message any) {
	if b := m.host.world.bubble; b != nil && !b.onOwnGoroutine() {
		b.keep(m.String(), func() string { return contentKey(message) }, func() { m.post(q, message) })
		return
	}
	if m.isOfApp && m.host.world.bubble == nil && isRealTimer() {
		m.host.world.withRealTimer.CompareAndSwap(nil, m)
		return
	}
	q.push(message)
	m.schedule()
}

func (m *mailbox) RegisterHandlers(invoker actor.MessageInvoker, _ actor.Dispatcher) {
	m.invoker = invoker
	if self, ok := invoker.(interface{ Self() *actor.PID }); ok {
		m.id = self.Self().GetId()
	}
	m.isOfApp = !actors.Reserved(m.id)
	m.timeouts, _ = invoker.(interface{ ReceiveTimeout() time.Duration })
}

func (m *mailbox) Start()                {}
func (m *mailbox) UserMessageCount() int { return m.user.len() }

func (m *mailbox) hasMessage() bool {
	return m.system.len() > 0 || !m.suspended && m.user.len() > 0
}

func (m *mailbox) schedule() {
	if m.ready || !m.hasMessage() || m.life != m.host.life {
		return
	}
	m.ready = true
	w := m.host.world
	if m.busyUntil > w.now {
		w.Post(m.busyUntil-w.now, m)
		return
	}
	if w.config.TurnTime != nil {
		if d := w.config.TurnTime(m.host, m.id); d > 0 {
			w.Post(d, m)
			return
		}
	}
	m.Run()
}

// Run makes the actor one of those that the scheduler draws from.
func (m *mailbox) Run() {
	switch {
	case m.life != m.host.life:
	case m.host.paused:
		m.host.ready = append(m.host.ready, m)
	default:
		m.host.world.ready = append(m.host.world.ready, m)
	}
}

// turn handles one message.
func (m *mailbox) turn() {
	m.ready = false
	if m.life != m.host.life {
		return
	}
	defer m.schedule()
	if m.busyUntil > m.host.world.now { // it has sent itself a message during its last turn
		return
	}
	if m.system.len() > 0 {
		message := m.system.pop()
		switch message.(type) {
		case *actor.SuspendMailbox:
			m.suspended = true
		case *actor.ResumeMailbox:
			m.suspended = false
		default:
			m.handle(message, m.invoker.InvokeSystemMessage)
		}
		return
	}
	if !m.suspended && m.user.len() > 0 {
		m.handle(m.user.pop(), m.invoker.InvokeUserMessage)
	}
}

func (m *mailbox) handle(message any, invoke func(any)) {
	w := m.host.world
	w.traceTurn(m, message)
	w.beforeTurn(m, message)
	if m.life == m.host.life { // a fault may have ended it just now
		w.inTurn = m.host
		if w.charge == nil {
			m.invoke(message, invoke)
		} else {
			m.busyUntil = w.now + w.charge(m.host, m.id, func() { m.invoke(message, invoke) })
		}
		m.host.endTurn(m)
		if m.timeouts != nil && m.timeouts.ReceiveTimeout() > 0 {
			w.withRealTimer.CompareAndSwap(nil, m)
		}
	}
}

// ChargeTurns lets turns take the time that a benchmark measures for them. charge must call turn, and returns how long
// the actor is then busy, while the other actors of its host go on. It is also called for the work of actors.Go, whose
// time delays nothing. A world that reads a real clock in this way doesn't replay.
func (w *World) ChargeTurns(charge func(h *Host, actor string, turn func()) time.Duration) {
	w.charge = charge
}

// invoke hands a panic to the actor's supervisor.
func (m *mailbox) invoke(message any, invoke func(any)) {
	defer func() {
		reason := recover()
		if reason == nil {
			return
		}
		m.host.world.onPanic(m, message, reason)
		m.invoker.EscalateFailure(reason, message)
	}()
	invoke(message)
}

func (m *mailbox) String() string { return fmt.Sprintf("n%d %s", m.host.id, m.id) }

// messageQueue is first in, first out, without a limit.
type messageQueue struct {
	items []any
	head  int
}

func (q *messageQueue) len() int { return len(q.items) - q.head }

func (q *messageQueue) push(item any) {
	if q.head > 0 && q.head == len(q.items) {
		q.items, q.head = q.items[:0], 0
	}
	q.items = append(q.items, item)
}

func (q *messageQueue) pop() any {
	item := q.items[q.head]
	q.items[q.head] = nil
	q.head++
	if q.head > 1024 && q.head*2 > len(q.items) {
		q.items = append(q.items[:0], q.items[q.head:]...)
		q.head = 0
	}
	return item
}
