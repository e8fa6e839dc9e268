package lifetime

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
)

// ErrInterrupted ends a call whose request was sent, so its outcome is unknown.
var ErrInterrupted = errors.New("the node stopped before the answer came")

const switchboardID = Name + "/calls"

// calls has the open calls by their numbers. The node's mutex guards it.
type calls struct {
	open map[uint32]*call
	last uint32
	sent uint64
}

type call struct {
	to *actor.PID
	// caller is nil until the request is sent. order then says when that was, so that a simulation ends the calls in the same order each time.
	caller *actor.PID
	order  uint64
}

// refusal takes the place of an answer.
type refusal struct{ err error }

// IgnoreDeadLetterLogging keeps protoactor quiet about a caller who has just left.
func (*refusal) IgnoreDeadLetterLogging() {}

// Ask is [live.AskWithin], but returns at once when the node stops: with [ErrStopped] if the request wasn't sent, and
// otherwise with [ErrInterrupted].
func (n *Node) Ask(ctx context.Context, to *actor.PID, request any, limit time.Duration) (any, error) {
	through := n.system.NewLocalPID(switchboardID)
	n.mu.Lock()
	n.calls.last++
	through.RequestId = n.calls.last
	n.calls.open[through.RequestId] = &call{to: to}
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.calls.open, through.RequestId)
	}()
	answer, err := live.AskWithin(ctx, n.system, through, request, limit)
	if refused, ok := answer.(*refusal); ok {
		return nil, refused.err
	}
	if errors.Is(err, actors.ErrDeadLetter) && to.Address != n.system.Address() {
		return nil, actors.ErrLost
	}
	return answer, err
}

// waiting returns the calls whose requests have been sent.
func (c *calls) waiting() []*call {
	all := slices.SortedFunc(maps.Values(c.open), func(a, b *call) int { return cmp.Compare(a.order, b.order) })
	return slices.DeleteFunc(all, func(c *call) bool { return c.caller == nil })
}

// switchboard passes each request on in its caller's goroutine, and notes where the answer is to go. Cancelling a
// context for each call would do the same, but a simulation would have to poll all those contexts after every step.
type switchboard struct{ node *Node }

// SendUserMessage takes the request of the call whose number is in the PID.
func (s switchboard) SendUserMessage(pid *actor.PID, message any) {
	n, envelope := s.node, actor.WrapEnvelope(message)
	n.mu.Lock()
	c, err := n.calls.open[pid.RequestId], n.Err()
	if c != nil && err == nil {
		n.calls.sent++
		c.caller, c.order = envelope.Sender, n.calls.sent
	}
	n.mu.Unlock()
	switch {
	case c == nil:
	case err != nil:
		n.system.Root.Send(envelope.Sender, &refusal{err})
	default:
		actors.SendEnvelope(actors.Default, n.system.Root, c.to, envelope)
	}
}

// SendSystemMessage does nothing.
func (switchboard) SendSystemMessage(*actor.PID, any) {}

// Stop does nothing.
func (switchboard) Stop(*actor.PID) {}
