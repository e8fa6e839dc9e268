package turn

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/erasures"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// A message in the inbox holds up its sender's later messages, and in a full inbox other senders' messages too. So it
// must not wait there for something that only another message can bring about. Its key postpones it instead, which
// stores it among the deferred requests, and handles it in a later turn. The key has to bound these messages and keep
// their order.

// CanPostpone reports whether a turn may call [Postpone]: its input must be a message from a key, outside of a transaction.
func CanPostpone(t *Turn) bool { return t.request.Pending.IsFromKey() && !t.request.IsStep }

// Postpone stores the input of a turn, so that a later turn can handle it with [TakeUp]. If it is a call, the caller
// gets the answer of this turn, and a later refusal makes a dead letter.
func Postpone(t *Turn, order uint64, label string) {
	open := t.invoker.deferrals.newOpenRequest(t.request)
	open.Order, open.Label = order, label
	it := open.GetRequest()
	it.Call, it.CallNumber, it.Awaited, it.Name = false, 0, 0, ""
	replies.Deferred.Put(TxOf(t), open)
}

// PostponeWithAnswer is like [Postpone], but a call gets its answer from the later turn that handles it.
func PostponeWithAnswer(t *Turn, order uint64, label string) {
	t.deferred = t.invoker.deferrals.newOpenRequest(t.request)
	t.deferred.Order, t.deferred.Label = order, label
}

// TakeUp calls handle for a postponed message, as if that message were the input of the turn. A refusal goes to the
// sender and doesn't fail the turn, so handle must refuse before it changes anything. TakeUp returns all other errors.
func TakeUp(t *Turn, open *replies.OpenRequest, handle func(proto.Message) (proto.Message, error)) error {
	it, own := open.GetRequest(), t.request
	message, err := decode(t.invoker.p.Settings.Renames, it.GetMessage())
	if err == nil {
		err = t.invoker.checkWriter(message)
	}
	if err != nil {
		return fmt.Errorf("a postponed message can't be read: %w", err)
	}
	t.request, t.trace = turnFor(it, nil), actors.ParseTraceContext(it.GetTrace())
	t.senderKind, t.senderKey = it.GetOtherKind(), it.GetOtherKey()
	answer, err := handle(message)
	t.request = own
	switch {
	case err == nil && it.GetCall() && t.deferred == nil:
		t.Reply(open.Token(), answer)
	case err == nil:
		replies.Deferred.Delete(TxOf(t), open.Position())
	case !isRefusal(err):
		return err
	case !it.GetCall() && !messages.HasRoom(TxOf(t), messages.DeadLetters):
		return protocol.Failedf(partition.CodeBusy, "the dead letters have no room for a message that is refused: %v", err).AsError()
	default:
		t.Reject(open.Token(), err)
	}
	return nil
}

// refusePostponed answers a postponed call with a Failure. Any other postponed message becomes a dead letter, unless an
// operator has dropped, purged or erased it.
func (ds *deferrals) refusePostponed(e *changes, it *messages.Pending, why *partition.Failed) {
	switch reason := why.GetReason(); {
	case it.GetCall():
		e.answers = append(e.answers, ds.outbox.answerTo(it, ds.refusalOf(it, reason, why.GetMessage())))
	case reason != messages.ReasonDropped && reason != messages.ReasonPurged && reason != erasures.Reason:
		e.dead = append(e.dead, ds.deadLetterOf(it, why))
	}
}
