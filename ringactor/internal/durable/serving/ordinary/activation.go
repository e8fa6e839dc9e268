package ordinary

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/ctxext"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/boundary"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/overloadreport"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/wire/protocol"
)

// Identity tells an ordinary actor which kind and key it serves, and its fencing token.
type Identity struct {
	Kind       string
	Partition  uint32
	Key        string
	Token      uint64
	Partitions uint32 // 0 unless the kind has one actor for each
}

// identitySlot is the place of the identity among the extensions of a context. protoactor gives out ids from 1, and
// panics when it is asked for an id above 2 that a context doesn't have.
const identitySlot ctxext.ContextExtensionID = 0

// ExtensionID makes the identity an extension of a context.
func (*Identity) ExtensionID() ctxext.ContextExtensionID { return identitySlot }

// IdentityOf returns the identity of the actor of a context, or the zero value if it has none.
func IdentityOf(ctx actor.Context) Identity {
	if id, ok := ctx.Get(identitySlot).(*Identity); ok {
		return *id
	}
	return Identity{}
}

// activation is one life of a key's actor, from its start until it has stopped. A server has at most one activation for
// each key. The mailbox belongs to the key, so waiting messages pass on to the next activation.
type activation struct {
	// The actor's own goroutine may use these fields.
	identity    Identity
	env         actors.Env
	mailbox     *mailbox
	answers     *returnAddress
	metrics     *instruments
	crashes     *crashes.Guard
	run         *crashes.Run    // the crash guard's record of the start or the current message
	next        actors.Deferred // sent to the actor once for each message in the mailbox
	tookMessage atomic.Bool
	isFunction  bool
	ready       atomic.Bool  // the actor has handled Started, and has not begun to restart since
	anyStarted  *atomic.Bool // points to server.anyStarted
	cantStart   *atomic.Bool // points to key.cantStart

	// fault says why the actor has ended, and is empty after a regular end. The actor of a singleton function sets it
	// itself before it stops.
	fault string

	// Only the server uses these fields.
	pid       *actor.PID
	startedAt time.Duration
	stopping  bool // further messages wait for the next actor
	stopped   bool // the actor was told to stop at once
	failed    bool // the actor was stopped because it has failed too often
	failures  int
	failedAt  time.Duration
}

// activate starts the actor of a key. The app's producer runs in this turn, and may panic.
func (s *server) activate(ctx actor.Context, k *key) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("its producer panicked: %v", reason)
			boundary.TestOf(ctx.ActorSystem()).Recovered(boundary.Actor{Kind: s.id.Kind, Key: k.name}, err.Error())
		}
	}()
	a := &activation{
		identity: Identity{Kind: s.id.Kind, Partition: s.id.Partition, Key: k.name, Token: s.token, Partitions: s.partitions},
		env:      s.env, mailbox: &k.mailbox, answers: s.answers, metrics: &s.metrics, crashes: s.crashes, anyStarted: &s.anyStarted, cantStart: &k.cantStart, startedAt: s.env.Boot(),
	}
	if err := s.admitStart(a); err != nil {
		return err
	}
	defer func() {
		if a.pid == nil {
			a.run.Close()
		}
	}()
	a.next.Take = a.take
	props := s.host.settings.Props
	if a.isFunction = props == nil; a.isFunction {
		props = actor.PropsFromProducer(func() actor.Actor { return &function{run: s.host.settings.Run, of: a, log: s.log} })
	}
	// The id is not a reserved one, so that other nodes can answer and watch the actor. It is never used again, so that
	// no actor gets the answers of an earlier actor.
	s.started++
	id := fmt.Sprintf("actors$%s/%d/%d", s.id.Kind, s.token, s.started)
	own := &activationContext{of: a}
	props = props.Clone(actors.Named(id), actor.WithContextDecorator(own.decorate), actor.WithOnInit(own.init), actors.Outermost(own.lifecycle))
	if a.pid, err = ctx.SpawnNamed(props, id); err != nil {
		return err
	}
	k.activation, s.byActor[id] = a, k
	s.metrics.started.Add(1)
	waiting, _ := k.mailbox.size()
	for range waiting {
		ctx.Send(a.pid, &a.next)
	}
	return nil
}

// finish makes the actor stop after it has handled the messages that it was already sent.
func (a *activation) finish(ctx actor.Context) {
	switch {
	case a.stopping:
	case a.isFunction:
		ctx.Send(a.pid, &cancelRun{})
	default:
		ctx.Poison(a.pid)
	}
	a.stopping = true
}

// stop stops the actor after the message that it handles.
func (a *activation) stop(ctx interface{ Stop(*actor.PID) }) {
	if !a.stopped {
		a.stopping, a.stopped = true, true
		ctx.Stop(a.pid)
	}
}

// take returns the envelope of the next message. It runs in the actor's turn.
func (a *activation) take() any {
	m := a.mailbox.pop()
	if m == nil {
		return nil
	}
	a.tookMessage.Store(true)
	if m.deadline != 0 && !a.mailbox.admits(m, a.env.Boot()) {
		m.content = nil
		a.metrics.longWait.Add(1)
		a.answers.fail(m.sender, overloadreport.Refusal())
		return nil
	}
	if refusal := a.admit(m); refusal != nil {
		m.content = nil
		a.metrics.dropped.Add(1)
		a.answers.fail(m.sender, refusal)
		return nil
	}
	content, err := protocol.Unpack(m.content)
	m.content = nil
	if err != nil {
		a.run.Close()
		a.metrics.dropped.Add(1)
		a.answers.fail(m.sender, failed(partition.CodeInvalid, "the node of the actor can't decode the message: %.*s", maxTextBytes, err.Error()))
		return nil
	}
	envelope := &actor.MessageEnvelope{Message: content, Sender: m.sender}
	m.headers.AddTo(envelope)
	m.trace.AddTo(envelope)
	m.headers = nil
	return envelope
}

// activationContext is the context of the app's actor. It outlives restarts.
type activationContext struct {
	actor.Context
	of      *activation
	invoker actor.MessageInvoker
	stash   []*actor.MessageEnvelope
}

func (c *activationContext) decorate(next actor.ContextDecoratorFunc) actor.ContextDecoratorFunc {
	return func(ctx actor.Context) actor.Context {
		c.Context = ctx
		return next(c)
	}
}

func (c *activationContext) init(ctx actor.Context) {
	c.invoker, _ = ctx.(actor.MessageInvoker)
	ctx.Set(&c.of.identity)
}

// Stash keeps the message until the next restart. Unlike protoactor's, it keeps senders and order.
func (c *activationContext) Stash() {
	envelope := &actor.MessageEnvelope{Message: c.Message(), Sender: c.Sender()}
	if header := c.MessageHeader(); header != nil && header.Length() > 0 {
		envelope.Header = header.ToMap()
	}
	c.stash = append(c.stash, envelope)
}

// lifecycle follows the actor's start and end. It runs around the app's middleware, which may panic, too.
func (c *activationContext) lifecycle(next actor.ReceiverFunc) actor.ReceiverFunc {
	return func(ctx actor.ReceiverContext, envelope *actor.MessageEnvelope) {
		switch envelope.Message.(type) {
		case *actor.Started:
			defer c.of.run.Acquit()
			next(ctx, envelope)
			c.onStarted()
		case *actor.Restarting, *actor.Stopping, *actor.Stopped:
			c.of.ready.Store(false)
			defer c.logPanic() // after a panic here the actor would never stop, and its key would get no new actor
			next(ctx, envelope)
		default:
			c.handle(next, ctx, envelope)
		}
	}
}

func (c *activationContext) onStarted() {
	c.of.ready.Store(true)
	c.of.anyStarted.Store(true)
	c.of.cantStart.Store(false)
	for range len(c.stash) {
		stashed := c.stash[0]
		c.stash = c.stash[1:]
		c.invoker.InvokeUserMessage(stashed)
	}
}

// handle passes a message to the actor. If the actor panics, the request fails with an unknown outcome, unless the
// actor has stashed it.
func (c *activationContext) handle(next actor.ReceiverFunc, ctx actor.ReceiverContext, envelope *actor.MessageEnvelope) {
	stashed, returned := len(c.stash), false
	defer func() {
		c.of.run.Acquit()
		c.of.run = nil
		if !returned && len(c.stash) == stashed {
			c.of.answers.fail(envelope.Sender, unknown("the actor panicked while it handled it"))
		}
	}()
	next(ctx, envelope)
	returned = true
}

func (c *activationContext) logPanic() {
	if reason := recover(); reason != nil {
		c.of.metrics.failures.Add(1)
		actors.Of(c).Log().Named("ordinary").Warn("an actor panicked while it stopped",
			zap.String("kind", c.of.identity.Kind), zap.String("key", c.of.identity.Key), zap.String("reason", fmt.Sprint(reason)))
		boundary.TestOf(c.ActorSystem()).Recovered(boundary.Actor{Kind: c.of.identity.Kind, Key: c.of.identity.Key}, fmt.Sprint("the actor panicked while it stopped: ", reason))
	}
}
