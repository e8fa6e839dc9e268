package ordinary

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/ctxext"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/deadletters"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
)

// Identity tells an ordinary actor which kind and key it serves, and its fencing token.
type Identity struct {
	Kind       string
	Partition  uint32
	Key        string
	Token      uint64
	Partitions uint32 // 0 unless the kind has one actor for each
}

// identitySlot is the place of the activation among the extensions of a context. protoactor gives out ids from 1, and
// panics when it is asked for an id above 2 that a context doesn't have.
const identitySlot ctxext.ContextExtensionID = 0

// ExtensionID makes the activation an extension of its actor's context.
func (*activation) ExtensionID() ctxext.ContextExtensionID { return identitySlot }

// IdentityOf returns the identity of the actor of a context, or the zero value if it has none.
func IdentityOf(ctx actor.Context) Identity {
	if a, ok := ctx.Get(identitySlot).(*activation); ok {
		return a.identity
	}
	return Identity{}
}

// StopReason says why a server stops an actor. Package ringactor describes the values.
type StopReason uint8

// The reasons.
const (
	StopNone StopReason = iota
	StopIdle
	StopMoving
	StopReplaced
)

// StopReasonOf returns why the actor of a context is being stopped.
func StopReasonOf(ctx actor.Context) StopReason {
	a, _ := ctx.Get(identitySlot).(*activation)
	return a.stopReason()
}

// activationKey is the key of the activation in the context of a function.
type activationKey struct{}

// StopReasonOfFunc returns why the context of a function has ended.
func StopReasonOfFunc(ctx context.Context) StopReason {
	a, _ := ctx.Value(activationKey{}).(*activation)
	return a.stopReason()
}

func (a *activation) stopReason() StopReason {
	if a == nil {
		return StopNone
	}
	return StopReason(a.reason.Load()) //nolint:gosec // only reasons are stored
}

// activation is one life of a key's actor, from its start until it has stopped. A server has at most one activation for
// each key. The mailbox belongs to the key, so waiting messages pass on to the next activation.
type activation struct {
	// The actor's own goroutine may use these fields.
	identity    Identity
	node        uint64
	test        *boundary.Test // nil outside of simulations, and for the runtime's own actors
	env         actors.Env
	mailbox     *mailbox
	answers     *returnAddress
	metrics     *instruments
	crashes     *crashes.Guard
	run         *crashes.Run    // the crash guard's record of the start or the current message
	next        actors.Deferred // sent to the actor once for each message in the mailbox
	tookMessage atomic.Bool
	isFunction  bool
	ready       atomic.Bool   // the actor has handled Started, and has not begun to restart since
	anyStarted  *atomic.Bool  // points to keyTable.anyStarted
	cantStart   *atomic.Bool  // points to key.cantStart
	halted      atomic.Bool   // the actor must take no further message
	reason      atomic.Uint32 // a StopReason
	turns       atomic.Uint64 // how many it has begun
	depth       atomic.Int32  // how many of them have not ended
	ending      atomic.Bool   // it has got Stopping or Restarting
	working     atomic.Int32  // how many functions of Await run
	stopTimeout time.Duration

	continuations atomic.Int32 // how many of ReenterAfter have yet to run
	hasStash      atomic.Bool
	stashSettled  atomic.Bool // the actor stops, and puts no further message back into the mailbox
	refusesStash  atomic.Bool // the server has given up the mailbox, or the stash may be why the actor has failed

	// Only the actor's own goroutine uses these fields.
	self        *actor.PID
	awaits      int // how many continuations of Await have yet to run
	instance    int // changes when those are no longer wanted
	stopSent    bool
	context     *activationContext
	origin      origin // of the message that the actor handles now
	beginsAwait bool   // the present call of ReenterAfter is that of Await
	toReplay    int    // how many stashed messages the actor has yet to get since its restart
	// awaitedSends has an entry for each continuation of Await whose message has no caller.
	awaitedSends []continuation
	// stopTimer runs from Stopping until the actor and its work have ended.
	stopTimer actors.Timer

	// fault says why the actor has ended, and is empty after a regular end. The actor of a singleton function sets it
	// itself before it stops.
	fault string

	// Only the server uses these fields.
	pid        *actor.PID
	startedAt  time.Duration
	stopping   bool // further messages wait for the next actor
	stopped    bool // the actor was told to stop at once
	haltedAt   time.Duration
	idleSince  time.Duration // when its idle timeout has first ended since its last message, or 0
	failed     bool          // the actor was stopped because it has failed too often
	failures   int
	failedAt   time.Duration
	suspended  bool // it has failed, and waits for its restart
	ended      bool // it has stopped, but its work hasn't returned
	leftBehind bool
	seenTurns  uint64 // turns has had this value since seenAt
	seenAt     time.Duration
}

// activate starts the actor of a key. The app's producer runs in this turn, and may panic.
func (ks *keyTable) activate(ctx actor.Context, k *key) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("its producer panicked: %v", reason)
			boundary.TestOf(ctx.ActorSystem()).Recovered(boundary.Actor{Kind: ks.id.Kind, Key: k.name}, err.Error())
		}
	}()
	a := &activation{
		identity:    Identity{Kind: ks.id.Kind, Partition: ks.id.Partition, Key: k.name, Token: ks.tenure.token},
		node:        ks.tenure.node,
		test:        ks.test,
		env:         ks.env,
		mailbox:     &k.mailbox,
		answers:     ks.answers,
		metrics:     &ks.metrics,
		crashes:     ks.crashes,
		anyStarted:  &ks.anyStarted,
		cantStart:   &k.cantStart,
		stopTimeout: ks.host.settings.StopTimeout,
		startedAt:   ks.env.Boot(),
	}
	if ks.host.perPartition {
		a.identity.Partitions = ks.tenure.partitions
	}
	if !ks.tenure.serving {
		a.reason.Store(uint32(ks.moves.stopReason()))
	}
	if err := ks.admitStart(a); err != nil {
		return err
	}
	defer func() {
		if a.pid == nil {
			a.run.Close()
		}
	}()
	a.next.Take = a.take
	props := ks.host.settings.Props
	if a.isFunction = props == nil; a.isFunction {
		props = actor.PropsFromProducer(func() actor.Actor { return &function{run: ks.host.settings.Run, of: a, log: ks.log} })
	}
	// The id is not a reserved one, so that other nodes can answer and watch the actor. It is never used again, so that
	// no actor gets the answers of an earlier actor.
	ks.started++
	id := fmt.Sprintf("actors$%s/%d/%d", ks.id.Kind, ks.tenure.token, ks.started)
	own := &activationContext{of: a, ofRuntime: ks.host.settings.OfRuntime}
	props = props.Clone(actors.Named(id), actor.WithContextDecorator(own.decorate), actor.WithOnInit(own.init), actors.Outermost(own.lifecycle))
	if a.pid, err = ctx.SpawnNamed(props, id); err != nil {
		return err
	}
	k.activation, ks.byActor[id] = a, k
	k.hasStash = false
	ks.metrics.started.Add(1)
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
	case a.suspended && !a.ready.Load(): // it can't start, so it would never get to its mailbox
		a.stop(ctx.ActorSystem())
	case a.isFunction:
		ctx.Send(a.pid, &cancelRun{})
	default:
		ctx.Poison(a.pid)
	}
	a.stopping = true
}

// stop stops the actor after the message that it handles, including what that awaits.
func (a *activation) stop(system *actor.ActorSystem) {
	if a.stopped {
		return
	}
	a.stopping, a.stopped = true, true
	a.haltedAt = a.env.Boot()
	a.halted.Store(true)
	if a.suspended {
		system.Root.Stop(a.pid)
	} else {
		system.Root.Send(a.pid, &a.next) // in case it is idle: see stopIfHalted
	}
}

// take returns the envelope of the next message. It runs in the actor's turn.
func (a *activation) take() any {
	m := a.mailbox.pop(&a.halted)
	if m == nil {
		a.stopIfHalted()
		return nil
	}
	a.tookMessage.Store(true)
	if m.deadline != 0 && !a.mailbox.admits(m, a.env.Boot()) {
		a.metrics.longWait.Add(1)
		a.refuse(m, overloadreport.Refusal())
		return nil
	}
	if m.deadline != 0 && m.hasExpired(a.env.Boot()) { // one slow message before it proves no overload
		a.metrics.dropped.Add(1)
		a.refuse(m, undelivered("its time has run out in the mailbox"))
		return nil
	}
	if refusal := a.admit(m); refusal != nil {
		a.metrics.dropped.Add(1)
		a.refuse(m, refusal)
		return nil
	}
	decoded, err := protocol.Unpack(m.content.packed())
	if err != nil {
		a.run.Close()
		a.metrics.dropped.Add(1)
		a.refuse(m, failed(partition.CodeInvalid, "the node of the actor can't decode the message: %.*s", maxTextBytes, err.Error()))
		return nil
	}
	a.tellSend(m)
	a.origin = origin{m, m.content, m.headers}
	m.content = content{}
	m.begunBy.Store(a.identity.Token)
	envelope := &actor.MessageEnvelope{Message: decoded, Sender: m.sender}
	m.headers.AddTo(envelope)
	m.trace.AddTo(envelope)
	m.headers = nil
	return envelope
}

// refuse ends a message that the actor has taken, and won't get.
func (a *activation) refuse(m *message, why *partition.Failed) {
	if m.deadline == 0 {
		deadletters.PublishPacked(a.answers.system, a.identity.Kind, m.name, m.content.packed(), why)
	}
	m.content = content{}
	a.answers.fail(m.sender, why)
}

// activationContext is the context of the app's actor. It outlives restarts.
type activationContext struct {
	actor.Context
	of      *activation
	invoker actor.MessageInvoker
	stash   []stashed
	// ofRuntime says that the continuations belong to no message of the app, so nothing waits for them.
	ofRuntime bool

	continuations    map[uint64]continuation
	lastContinuation uint64
	isPoisoned       bool // a PoisonPill waits for the continuations
}

func (c *activationContext) decorate(next actor.ContextDecoratorFunc) actor.ContextDecoratorFunc {
	return func(ctx actor.Context) actor.Context {
		c.Context = ctx
		if c.ofRuntime {
			return next(c)
		}
		return next(withContinuations(c, ctx.ReenterAfter))
	}
}

func (c *activationContext) init(ctx actor.Context) {
	c.invoker, _ = ctx.(actor.MessageInvoker)
	c.of.self = ctx.Self()
	c.of.context = c
	ctx.Set(c.of)
}

// lifecycle follows the actor's start and end. It runs around the app's middleware, which may panic, too.
func (c *activationContext) lifecycle(next actor.ReceiverFunc) actor.ReceiverFunc {
	return func(ctx actor.ReceiverContext, envelope *actor.MessageEnvelope) {
		c.of.beginTurn()
		defer c.of.endTurn()
		defer c.of.stopIfHalted()
		switch envelope.Message.(type) {
		case *actor.Started:
			c.of.tellStart()
			c.of.ending.Store(false)
			defer c.of.run.Acquit()
			next(ctx, envelope)
			c.onStarted()
		case *actor.Restarting, *actor.Stopping, *actor.Stopped:
			c.of.ready.Store(false)
			c.of.ending.Store(true)
			if _, isStop := envelope.Message.(*actor.Stopping); isStop {
				c.abandonAwaits()
			}
			c.of.forgetAwaits()
			c.of.limitStop(envelope.Message)
			switch envelope.Message.(type) {
			case *actor.Stopping:
				c.of.tellStop()
				c.returnStash()
			case *actor.Stopped:
				defer c.dropStash()
				defer c.dropContinuations()
			}
			defer c.logPanic() // after a panic here the actor would never stop, and its key would get no new actor
			next(ctx, envelope)
		case *actor.PoisonPill:
			if !c.postponesPoison() {
				c.handle(next, ctx, envelope)
			}
		default:
			c.handle(next, ctx, envelope)
		}
	}
}

func (c *activationContext) onStarted() {
	c.of.ready.Store(true)
	c.of.anyStarted.Store(true)
	c.of.cantStart.Store(false)
	c.of.toReplay = len(c.stash)
	c.replayStash()
}

// handle passes a message to the actor.
func (c *activationContext) handle(next actor.ReceiverFunc, ctx actor.ReceiverContext, envelope *actor.MessageEnvelope) {
	stashed, returned := len(c.stash), false
	defer func() {
		c.of.run.Acquit()
		c.of.run = nil
		c.endHandling(envelope.Sender, stashed, returned)
	}()
	from := c.of.origin.message
	next(ctx, envelope)
	returned = true
	// Only a stash or a continuation keeps a send after its turn.
	if from != nil && from.deadline == 0 && len(c.stash) == 0 && len(c.continuations) == 0 && c.of.awaits == 0 {
		from.recycle()
	}
}

// endHandling ends a turn at whose beginning so many messages were stashed. If the actor has panicked, the request
// fails with an unknown outcome, unless the actor has stashed it.
func (c *activationContext) endHandling(sender *actor.PID, stashed int, returned bool) {
	c.of.origin = origin{}
	if returned {
		return
	}
	c.of.forgetAwaits()
	if len(c.stash) == stashed {
		c.of.answers.fail(sender, unknown("the actor panicked while it handled it"))
	}
}

func (c *activationContext) logPanic() {
	if reason := recover(); reason != nil {
		c.of.metrics.failures.Add(1)
		actors.Of(c).Log().Named("ordinary").Warn("an actor panicked while it stopped",
			zap.String("kind", c.of.identity.Kind), zap.String("key", c.of.identity.Key), zap.String("reason", fmt.Sprint(reason)))
		boundary.TestOf(c.ActorSystem()).Recovered(boundary.Actor{Kind: c.of.identity.Kind, Key: c.of.identity.Key}, fmt.Sprint("the actor panicked while it stopped: ", reason))
	}
}
