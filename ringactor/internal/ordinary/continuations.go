package ordinary

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/deadletters"
)

// A message isn't finished while a continuation of ReenterAfter waits for its future, and protoactor drops that
// continuation when the actor stops. So an actor in a planned move uses its grace for them, an idle one gets
// continuationPatience, and those that are left then are reported.

// continuationPatience is how long continuations postpone the stop of an idle actor. It is limited, because an actor
// may use them as a periodic timer.
const continuationPatience = time.Minute

// continuation is a call of ReenterAfter whose function has yet to run.
type continuation struct {
	origin  origin
	message any
	sender  *actor.PID
}

// reentrantContext sees the calls of ReenterAfter. F is protoactor's future, which is a pointer in some versions and an
// interface in others.
type reentrantContext[F any] struct {
	*activationContext
	reenterAfter func(F, func(any, error))
}

func withContinuations[F any](c *activationContext, reenterAfter func(F, func(any, error))) actor.Context {
	ctx, _ := any(&reentrantContext[F]{c, reenterAfter}).(actor.Context)
	return ctx
}

// ReenterAfter notes the continuation until it has run.
func (c *reentrantContext[F]) ReenterAfter(future F, then func(any, error)) {
	c.reenterAfter(future, c.track(then))
}

func (c *activationContext) track(then func(any, error)) func(any, error) {
	a := c.of
	if a.beginsAwait || a.ending.Load() {
		return then
	}
	pending := continuation{origin: a.origin, message: c.Message(), sender: c.Sender()}
	id := c.add(pending)
	a.continuations.Add(1)
	return func(result any, err error) {
		delete(c.continuations, id)
		defer c.onContinued()
		c.continueWith(pending.origin, pending.sender, func() { then(result, err) })
	}
}

func (c *activationContext) add(pending continuation) (id uint64) {
	if c.continuations == nil {
		c.continuations = map[uint64]continuation{}
	}
	c.lastContinuation++
	c.continuations[c.lastContinuation] = pending
	return c.lastContinuation
}

func (c *activationContext) onContinued() {
	if c.of.continuations.Add(-1) == 0 && c.isPoisoned {
		c.isPoisoned = false
		c.Poison(c.Self())
	}
}

// continueWith runs a further turn for a message that the actor has begun earlier.
func (c *activationContext) continueWith(from origin, sender *actor.PID, then func()) {
	c.of.beginTurn()
	defer c.of.endTurn()
	c.of.origin = from
	stashed, returned := len(c.stash), false
	defer func() { c.endHandling(sender, stashed, returned) }()
	then()
	returned = true
}

// postponesPoison reports whether a PoisonPill has to wait. The last continuation then sends it again.
func (c *activationContext) postponesPoison() bool {
	c.isPoisoned = len(c.continuations) > 0 && c.of.stopReason() == StopMoving
	return c.isPoisoned
}

// dropContinuations reports the messages whose continuations will never run: to the caller if it still waits, and
// otherwise as dead letters.
func (c *activationContext) dropContinuations() {
	why := unknown("the actor was stopped before a continuation of ReenterAfter or Await had run")
	reported := map[*message]bool{}
	for _, id := range slices.Sorted(maps.Keys(c.continuations)) {
		pending := c.continuations[id]
		if m := pending.origin.message; m != nil && reported[m] {
			continue
		}
		reported[pending.origin.message] = true
		c.of.metrics.dropped.Add(1)
		if !c.of.answers.fail(pending.sender, why) {
			deadletters.Publish(c.ActorSystem(), c.of.identity.Kind, c.of.identity.screenedKey(), pending.message, why)
		}
	}
	c.continuations = nil
}

// awaitsContinuations reports whether an actor that is idle otherwise should run on. The server calls it.
func (a *activation) awaitsContinuations(now time.Duration) bool {
	if a.idleSince == 0 {
		a.idleSince = now
	}
	return a.continuations.Load() > 0 && now-a.idleSince < continuationPatience
}
