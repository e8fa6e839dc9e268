package live

import (
	"runtime"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
)

// mailbox behaves like protoactor's unbounded mailbox. That one consists of eight objects, and with hundreds of busy actors each of them is a cache miss for each
// message. Safe for concurrent use.
type mailbox struct {
	mu        sync.Mutex
	scheduled bool // the dispatcher runs the actor, or is going to
	suspended bool // user messages wait for the supervisor's decision; only accessed in the actor's turns
	user      queue[any]
	system    queue[any]

	invoker    actor.MessageInvoker
	dispatcher actor.Dispatcher
	turn       func() // m.run; making a method value allocates
	first      [4]any // the array of user until it grows
}

func newMailbox() actor.Mailbox {
	m := &mailbox{}
	m.turn, m.user.ring = m.run, m.first[:]
	return m
}

func (m *mailbox) RegisterHandlers(invoker actor.MessageInvoker, dispatcher actor.Dispatcher) {
	m.invoker, m.dispatcher = invoker, dispatcher
}

func (*mailbox) Start() {}

func (m *mailbox) PostUserMessage(message any) {
	if batch, ok := actor.UnwrapEnvelopeMessage(message).(actor.MessageBatch); ok {
		for _, part := range batch.GetMessages() {
			m.PostUserMessage(part)
		}
	}
	m.post(&m.user, message)
}

func (m *mailbox) PostSystemMessage(message any) { m.post(&m.system, message) }

func (m *mailbox) post(q *queue[any], message any) {
	if message == nil {
		return
	}
	m.mu.Lock()
	q.push(message)
	wasScheduled := m.scheduled
	m.scheduled = true
	m.mu.Unlock()
	if !wasScheduled {
		m.dispatcher.Schedule(m.turn)
	}
}

// Continue implements actors.Continuer. The mailbox counts as scheduled throughout.
func (m *mailbox) Continue() { m.dispatcher.Schedule(m.turn) }

func (m *mailbox) UserMessageCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.user.count
}

// take returns the next message. If there is none, it returns nil and ends the turn.
func (m *mailbox) take() (message any, isSystem bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.system.count > 0:
		return m.system.pop(), true
	case m.user.count > 0 && !m.suspended:
		return m.user.pop(), false
	}
	m.scheduled = false
	return nil, false
}

func (m *mailbox) run() {
	for !m.deliver(m.dispatcher.Throughput()) {
		runtime.Gosched()
	}
}

// deliver passes a limited number of messages to the actor, at least one, and stops after a panic. It reports whether the turn has ended.
func (m *mailbox) deliver(limit int) (ended bool) {
	var message any
	defer func() {
		if reason := recover(); reason != nil {
			m.invoker.EscalateFailure(reason, message)
		}
	}()
	for range max(limit, 1) {
		var isSystem bool
		switch message, isSystem = m.take(); {
		case message == nil:
			return true
		case isSystem:
			m.deliverSystem(message)
		default:
			m.invoker.InvokeUserMessage(message)
		}
	}
	return false
}

func (m *mailbox) deliverSystem(message any) {
	switch message.(type) {
	case *actor.SuspendMailbox:
		m.suspended = true
	case *actor.ResumeMailbox:
		m.suspended = false
	default:
		m.invoker.InvokeSystemMessage(message)
	}
}
