package ordinary

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/deadletters"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// An actor that stops in a planned move puts its stash back at the front of its key's mailbox, from which the successor
// gets it like any other message. After any other stop the stash becomes dead letters, because one of its messages may
// be the reason why the actor keeps failing.
//
// The stash is older than the mailbox, so the server gives no message away before the stash is back. But the last message
// of an actor may take minutes, and the requests in its mailbox are better off at the successor, which extends or refuses
// them in time. So the server waits only for stashPatience if nothing is stashed yet, and refuses a stash after that.
const stashPatience = time.Second

// origin is the message of the key's mailbox that an actor handles, with the parts that the message has released. It is
// the zero value for other messages, such as those to ctx.Self().
type origin struct {
	message *message
	content content
	headers protocol.Headers
}

type stashed struct {
	origin   origin
	envelope *actor.MessageEnvelope
}

// Stash keeps the message until the next restart. Unlike protoactor's, it keeps senders and order.
func (c *activationContext) Stash() {
	envelope := &actor.MessageEnvelope{Message: c.Message(), Sender: c.Sender()}
	if header := c.MessageHeader(); header != nil && header.Length() > 0 {
		envelope.Header = header.ToMap()
	}
	c.stash = append(c.stash, stashed{c.of.origin, envelope})
	c.of.origin = origin{} // a message goes back into the mailbox only once
	c.of.hasStash.Store(true)
}

// replayStash passes on the messages that were stashed before the restart. It pauses while the actor awaits something.
func (c *activationContext) replayStash() {
	for c.of.toReplay > 0 && c.of.awaits == 0 {
		c.of.toReplay--
		next := c.stash[0]
		c.stash = c.stash[1:]
		c.of.hasStash.Store(len(c.stash) > 0)
		if c.hasExpired(next) {
			c.of.metrics.dropped.Add(1)
			c.of.answers.fail(next.envelope.Sender, unknown("its time has run out in the actor's stash"))
			continue
		}
		c.of.origin = next.origin
		c.invoker.InvokeUserMessage(next.envelope)
	}
}

// hasExpired reports whether the caller of a stashed request has given up. One that has got its answer counts on the rest.
func (c *activationContext) hasExpired(s stashed) bool {
	m := s.origin.message
	return m != nil && m.hasExpired(c.of.env.Boot()) && !c.of.answers.isAnswered(m)
}

// returnStash puts the stash back into the mailbox if the actor moves. What it leaves is for dropStash.
func (c *activationContext) returnStash() {
	defer c.of.stashSettled.Store(true)
	if c.of.stopReason() != StopMoving {
		return
	}
	var returned []*message
	var left []stashed
	for _, s := range c.stash {
		if s.origin.message == nil || c.hasExpired(s) {
			left = append(left, s)
		} else {
			returned = append(returned, c.restore(s.origin))
		}
	}
	if c.of.mailbox.putBack(returned, &c.of.refusesStash) {
		c.stash = left
	}
}

// restore returns a message as it was before the actor took it. A request that has its answer becomes a send.
func (c *activationContext) restore(from origin) *message {
	m := from.message
	if m.deadline != 0 && c.of.answers.isAnswered(m) {
		m = &message{session: m.session, number: m.number, name: m.name, key: m.key, trace: m.trace, arrived: m.arrived}
	}
	m.content = from.content
	m.headers = from.headers
	m.inherited, m.exempt = true, true
	m.begunBy.Store(0)
	return m
}

// dropStash ends the stashed messages of an actor that has stopped.
func (c *activationContext) dropStash() {
	why := unknown("the actor has stashed it, and was stopped")
	for _, s := range c.stash {
		c.of.metrics.dropped.Add(1)
		if !c.of.answers.fail(s.envelope.Sender, why) && !c.hasExpired(s) {
			deadletters.Publish(c.ActorSystem(), c.of.identity.Kind, c.of.identity.screenedKey(), s.envelope.Message, why)
		}
	}
	c.stash = nil
}

// releaseMailbox reports whether the server may give the key's waiting messages to a successor. If so, the actor can't
// put its stash before them any more.
func (a *activation) releaseMailbox(now time.Duration) bool {
	mayStash := !a.stashSettled.Load() && (a.hasStash.Load() || now < a.haltedAt+stashPatience)
	if !a.halted.Load() || mayStash {
		return false
	}
	a.refusesStash.Store(true)
	return true
}
