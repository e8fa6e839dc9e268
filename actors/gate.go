package actors

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// gate is a mailbox that keeps messages until its actor can receive them. protoactor adds an actor to the registry before its mailbox has handlers; a message that
// arrives in between would panic in its sender, and the actor would never run. The queue needs no limit, because it only fills during a spawn.
type gate struct {
	inner   actor.Mailbox
	open    atomic.Bool
	invoker stoppingInvoker

	mu   sync.Mutex
	kept []keptMessage
}

type keptMessage struct {
	message any
	system  bool
}

func gated(inner actor.MailboxProducer) actor.MailboxProducer {
	return func() actor.Mailbox {
		mailbox := inner()
		if already, ok := mailbox.(*gate); ok {
			return already
		}
		return &gate{inner: mailbox}
	}
}

func (g *gate) PostUserMessage(message any) {
	if g.open.Load() || !g.keep(message, false) {
		g.inner.PostUserMessage(message)
	}
}

func (g *gate) PostSystemMessage(message any) {
	if _, first := message.(*actor.Started); first || g.open.Load() || !g.keep(message, true) {
		g.inner.PostSystemMessage(message)
	}
}

func (g *gate) keep(message any, system bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open.Load() {
		return false
	}
	g.kept = append(g.kept, keptMessage{message, system})
	return true
}

func (g *gate) RegisterHandlers(invoker actor.MessageInvoker, dispatcher actor.Dispatcher) {
	if context, ok := invoker.(invokerContext); ok {
		g.invoker.invokerContext, invoker = context, &g.invoker
	}
	g.inner.RegisterHandlers(invoker, dispatcher)
}

// Start is called after the Started message was posted. It posts the messages that were kept, in their order.
func (g *gate) Start() {
	g.inner.Start()
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, h := range g.kept {
		if h.system {
			g.inner.PostSystemMessage(h.message)
		} else {
			g.inner.PostUserMessage(h.message)
		}
	}
	g.kept = nil
	g.open.Store(true)
}

func (g *gate) UserMessageCount() int {
	if g.open.Load() {
		return g.inner.UserMessageCount()
	}
	g.mu.Lock()
	kept := len(g.kept)
	g.mu.Unlock()
	return kept + g.inner.UserMessageCount()
}

// MailboxOf returns the mailbox of the actor that handles a message. An actor that does some work once for several messages looks there whether more of them wait.
func MailboxOf(ctx Sender) actor.Mailbox {
	process, _ := ctx.ActorSystem().ProcessRegistry.GetLocal(ctx.Self().GetId())
	return mailboxOfProcess(process.(*actor.ActorProcess)) //nolint:forcetypeassert // actors have no other processes
}

// Continuer is a mailbox that can go on without the goroutine that is in its actor's turn. Apps don't need it.
type Continuer interface {
	// Continue handles the further messages on another goroutine. The one that is in the turn must never
	// return from it, but may end with runtime.Goexit.
	Continue()
}

// ContinuerOf returns the mailbox of the actor that handles a message, nil if that is no Continuer.
func ContinuerOf(ctx Sender) Continuer {
	mailbox := MailboxOf(ctx)
	if g, ok := mailbox.(*gate); ok {
		mailbox = g.inner
	}
	c, _ := mailbox.(Continuer)
	return c
}

// Deferred holds the place of a message in a gated mailbox, while the message stays with its
// sender. So the sender knows which messages an actor had not begun to handle when it stopped.
// Apps don't need it. Local message.
type Deferred struct {
	// Take returns the message or its envelope, or nil for none. It is called in the actor's turn,
	// and never once the actor stops.
	Take func() any
}

// IgnoreDeadLetterLogging keeps it out of protoactor's log, because no message is lost with it.
func (*Deferred) IgnoreDeadLetterLogging() {}

type invokerContext interface {
	actor.MessageInvoker
	Self() *actor.PID
	ActorSystem() *actor.ActorSystem
	ReceiveTimeout() time.Duration // for the test kit
}

// stoppingInvoker rejects messages after the actor was told to stop: user messages become dead letters, so that requests are answered, and continuations are dropped.
// protoactor itself would deliver messages while the actor waits for its children to stop. A child that is spawned then is never stopped, and its parent waits for
// it forever. protoactor also drops the messages that are in the mailbox when the actor ends, without a dead letter.
type stoppingInvoker struct {
	invokerContext
	stopping bool // only accessed in the actor's turns
}

func (c *stoppingInvoker) InvokeSystemMessage(message any) {
	switch m := message.(type) {
	case *actor.Stop:
		c.stopping = true
	case *actor.Terminated:
		forgetStopped(m.GetWho())
	case *actor.Started, *actor.Restart, *actor.Watch, *actor.Unwatch, *actor.Failure:
	default:
		if c.stopping {
			return
		}
	}
	c.invokerContext.InvokeSystemMessage(message)
}

func (c *stoppingInvoker) InvokeUserMessage(message any) {
	if deferred, ok := message.(*Deferred); ok {
		if c.stopping {
			return
		}
		if message = deferred.Take(); message == nil {
			return
		}
	}
	if in, ok := actor.UnwrapEnvelopeMessage(message).(*Inbound); ok {
		in.handled()
	}
	if c.stopping {
		c.ActorSystem().DeadLetter.SendUserMessage(c.Self(), message)
		return
	}
	c.invokerContext.InvokeUserMessage(message)
}
