package turn

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/holds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
)

// maxErrorText bounds the text of a pending record's last error, in bytes.
const maxErrorText = 2 << 10

// Handled is a turn for a message, which the server reports once it is committed.
type Handled struct {
	*Request
	Failed *partition.Failed
}

// deliver takes as many messages of another partition as it can. The position of their stream is
// committed with their effects, so each takes effect once.
func (b *Batch) deliver(r *Request, m *messages.Deliver) *messages.Delivered {
	epoch := m.GetEpoch().GetId()
	if holds.Any(b.tx) || b.Entry.Clock == nil {
		return &messages.Delivered{Number: messages.Received(b.tx, epoch).GetNumber()}
	}
	b.reportGaps(m)
	before := messages.Received(b.tx, epoch)
	position := before.GetNumber()
	for _, sent := range m.GetMessages() {
		if sent.GetNumber() <= position {
			continue
		}
		if position != before.GetNumber() && b.leavesRest(r) {
			break
		}
		if sent.GetIsHop() {
			b.receiveHop(r, sent)
			position = sent.GetNumber()
			continue
		}
		it := sent.Moved(messages.Inbox)
		it.Key, it.OtherKind, it.OtherKey, it.CallNumber = sent.GetOtherKey(), m.GetKind(), sent.GetKey(), 0
		if sent.GetCall() && m.GetKindId() != 0 { // the sender has seen entry.LevelStreams
			it.CallNumber = sent.GetNumber()
		}
		if !b.receiveAwaited(r, it) {
			break
		}
		b.closeCall(sent.GetCallNumber(), it)
		position = sent.GetNumber()
	}
	if before == nil || position != before.GetNumber() {
		b.Change(entry.Advance(messages.Taken(b.tx, m, epoch, position)))
	}
	return &messages.Delivered{Number: position, Crowded: b.crowded(m)}
}

// closeCall removes a call from the outbox when its answer has arrived. Its confirmation may be lost,
// or may have gone to the other half of a split, and the call would then fail if the receiving kind
// is deleted.
func (b *Batch) closeCall(number uint64, answer *messages.Pending) {
	if number == 0 {
		return
	}
	call := messages.Get(b.tx, number)
	if call.GetPlace() == messages.Outbox && call.GetCall() && call.Pair() == answer.Pair() {
		b.Change(entry.Remove(number))
	}
}

// leavesRest reports whether a request that has had a turn is to have no further one.
func (b *Batch) leavesRest(r *Request) bool { return r.Alone || b.Full() || b.p.Runner.TimeIsUp() }

// reportGaps adds a dead letter if this partition or the sender has gone back in time alone.
func (b *Batch) reportGaps(m *messages.Deliver) {
	report := func(format string) {
		b.add(&messages.Pending{
			Place: messages.DeadLetters, OtherKind: m.GetKind(), Message: consensus.Pack(&messages.Gap{}), SinceMs: b.Entry.TimeMs,
			Error: fmt.Sprintf(format, m.GetPartition(), m.GetKind()),
		})
	}
	if c := m.GetConfirmed(); c.GetEpoch() != 0 && c.GetNumber() > messages.Received(b.tx, c.GetEpoch()).GetNumber() {
		report("messages from partition %d of kind %q are lost: a repair or recovery has undone their turns here")
		b.Change(entry.Advance(messages.Taken(b.tx, m, c.GetEpoch(), c.GetNumber())))
	}
	if messages.HasUndone(b.tx, m) {
		report("messages from partition %d of kind %q have taken effect here, but a repair or recovery has undone the turns that sent them")
	}
}

// receive gives a new message its turn, or keeps it in the inbox. It returns false, and changes
// nothing, if the inbox has no room for it.
func (b *Batch) receive(r *Request, it *messages.Pending) bool {
	wasLocked := b.IsLocked(it.GetKey())
	it = b.tryFirst(r, it)
	if it == nil {
		return true
	}
	began := !wasLocked && b.IsLocked(it.GetKey()) // a transaction, which can't be taken back
	if !began && !b.room().inboxTakes() {
		return false
	}
	b.enqueue(it)
	return true
}

// receiveOwn is receive for a message that takes the place of another record, as a result does of its activity.
func (b *Batch) receiveOwn(r *Request, it *messages.Pending) {
	if it = b.tryFirst(r, it); it != nil {
		b.enqueue(it)
	}
}

// tryFirst is attempt for a new message. It leaves one as it is that must wait for an earlier one.
func (b *Batch) tryFirst(r *Request, it *messages.Pending) *messages.Pending {
	if messages.FirstInInbox(b.tx, it) != nil {
		return it
	}
	return b.attempt(r, it)
}

// enqueue adds a message to the inbox, after those between the same keys.
func (b *Batch) enqueue(it *messages.Pending) {
	it.Waits = messages.FirstInInbox(b.tx, it) != nil
	b.add(it)
}

// dequeue removes a message from the inbox, and makes the next one between the same keys due. It
// returns that one.
func (b *Batch) dequeue(it *messages.Pending) *messages.Pending {
	b.Change(entry.Remove(it.GetNumber()))
	next := messages.FirstInInbox(b.tx, it)
	if next.GetWaits() {
		next = next.Rescheduled(b.nowMs())
		b.Change(entry.Put(next))
	}
	return next
}

// attempt calls the handler for a message, and answers the sender. It returns nil if the message is
// done with, and otherwise the record with which it waits in the inbox.
func (b *Batch) attempt(r *Request, it *messages.Pending) *messages.Pending {
	switch {
	case isWaitingPrepare(it):
		return b.resumePrepare(r, it)
	case isInquiry(it):
		b.answerInquiry(it)
		return nil
	case pauses.Holds(b.tx, it.GetKey()):
		return held(it)
	case b.mustWait(it.GetKey()):
		return b.lockedOut(it)
	}
	turn := &Request{Key: it.GetKey(), Message: it.GetMessage(), Pending: it, Trace: actors.ParseTraceContext(it.GetTrace()), Refusal: r.Refusal}
	if r.Trace == "" {
		r.Trace = turn.Trace
	}
	b.p.Runner.BeginTurn(turn)
	answer, failed := b.call(turn)
	if turn.undecided {
		return b.lockedOut(it) // it keeps its place, in case the transaction aborts
	}
	return b.afterAttempt(turn, answer, failed)
}

// afterAttempt is the rest of attempt, once the outcome of the turn is known.
func (b *Batch) afterAttempt(turn *Request, answer *anypb.Any, failed *partition.Failed) *messages.Pending {
	it := turn.Pending
	switch {
	case failed == nil && it.GetCall() && !turn.deferred:
		b.answerCall(it, orEmpty(answer))
	case turn.needsRoom && b.hasWork():
		waiting := it.Rescheduled(b.nowMs())
		waiting.NeedsRoom = true
		return waiting
	case turn.Final:
		turn.Final = b.refuse(it, failed)
	}
	b.Handled = append(b.Handled, Handled{turn, failed})
	if failed == nil || turn.Final {
		return nil
	}
	if isSuspected(failed) {
		return leftToOperator(it, failed, b.level)
	}
	return b.afterFailure(it, failed.GetMessage(), settings.RetryPause, 0)
}

func (b *Batch) answerCall(call *messages.Pending, answer *anypb.Any) {
	b.post(b.answerTo(call, answer))
}

func (b *Batch) answerTo(call *messages.Pending, answer *anypb.Any) *messages.Pending {
	it := call.Moved(messages.Outbox)
	it.Message, it.Call, it.SinceMs = answer, false, b.Entry.TimeMs
	return it
}

// refuse ends a call with a Failure, and another message as a dead letter. It returns false if the
// dead letters have no room.
func (b *Batch) refuse(it *messages.Pending, why *partition.Failed) bool {
	if it.GetCall() {
		b.answerCall(it, b.refusalOf(it, why.GetReason(), why.GetMessage()))
		return true
	}
	if !messages.HasRoom(b.tx, messages.DeadLetters) {
		return false
	}
	dead := b.move(it, messages.DeadLetters)
	dead.Error = protocol.Encodable(why.GetReason()+": "+why.GetMessage(), maxErrorText)
	b.add(dead)
	return true
}

// afterFailure returns a pending record with the time of its next attempt. A random number above 0 shortens
// the wait by up to a half.
func (b *Batch) afterFailure(it *messages.Pending, why string, pause backoff.Policy, random uint64) *messages.Pending {
	wait := pause.At(it.FailedAttempts()).Milliseconds()
	next := it.Rescheduled(b.nowMs() + wait - int64(random>>32)%max(wait/2, 1))
	next.Failures++
	next.Error = protocol.Encodable(why, maxErrorText)
	return next
}

// headOfPair returns the message in the inbox that a job is for, nil unless that may have its turn.
func (b *Batch) headOfPair(r *Request, number uint64) *messages.Pending {
	it := messages.Get(b.tx, number)
	if it.GetPlace() != messages.Inbox || it.GetWaits() || it.GetKey() != r.Key {
		return nil // dropped, or added by an entry that had no effect
	}
	if !b.base.Share.Owns(it.GetKey()) {
		b.Change(entry.Remove(number))
		return nil
	}
	return it
}

// RetryInbox gives a message in the inbox another turn, and then those that wait for it.
func (b *Batch) RetryInbox(r *Request, number uint64) {
	it := b.headOfPair(r, number)
	if it.GetNeedsRoom() && !b.room().AdmitsAll() {
		return // it keeps its place
	}
	for it != nil {
		if again := b.attempt(r, it); again != nil {
			b.Change(entry.Put(again))
			return
		}
		it = b.dequeue(it)
		if b.leavesRest(r) {
			return
		}
	}
}

func isDeliverable(m *messages.Deliver) bool {
	return m.GetEpoch().GetId() != 0 && m.GetKind() != "" && !slices.ContainsFunc(m.GetMessages(), func(it *messages.Pending) bool {
		return !it.Valid() || it.GetOtherKey() == "" || len(it.GetOtherKey()) > protocol.MaxKey || it.SizeVT() > store.MaxRecord-2*maxErrorText
	})
}
