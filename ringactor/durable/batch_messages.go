package durable

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

const (
	// maxKept and maxKeptBytes bound the inbox of a partition, and its dead letters.
	maxKept      = 10_000
	maxKeptBytes = 32 << 20
	// failureFactor is like hardFactor, for the Failures of calls.
	failureFactor = 3
	// maxItemError bounds the text of an item's last error, in bytes.
	maxItemError = 2 << 10

	itemRetryMin = time.Second
	itemRetryMax = time.Minute
)

// handled is a turn for a message, which the server reports once it is committed.
type handled struct {
	*request
	failed *partition.Failed
}

// deliver takes as many messages of another partition as it can. The position of their stream is
// committed with their effects, so each takes effect once.
func (b *batch) deliver(r *request, m *effects.Deliver) *effects.Delivered {
	epoch := m.GetEpoch().GetId()
	if b.effects.HoldCount() > 0 || b.entry.Clock == nil {
		return &effects.Delivered{Number: b.effects.Received(epoch).GetNumber()}
	}
	b.reportGaps(m)
	before := b.effects.Received(epoch)
	position := before.GetNumber()
	for _, sent := range m.GetMessages() {
		if sent.GetNumber() <= position {
			continue
		}
		if position != before.GetNumber() && b.leavesRest(r) {
			break
		}
		it := sent.Moved(effects.Inbox)
		it.Key, it.OtherKind, it.OtherKey, it.CallNumber = sent.GetOtherKey(), m.GetKind(), sent.GetKey(), 0
		if sent.GetCall() && m.GetKindId() != 0 { // the sender has seen levelStreams
			it.CallNumber = sent.GetNumber()
		}
		if !b.receive(r, it) {
			break
		}
		b.closeCall(sent.GetCallNumber(), it)
		position = sent.GetNumber()
	}
	if before == nil || position != before.GetNumber() {
		b.change(effects.Advance(b.effects.Taken(m, epoch, position)))
	}
	return &effects.Delivered{Number: position}
}

// closeCall removes a call from the outbox when its answer has arrived. Its confirmation may be lost,
// or may have gone to the other half of a split, and the call would then fail if the receiving kind
// is deleted.
func (b *batch) closeCall(number uint64, answer *effects.Item) {
	if number == 0 {
		return
	}
	call := b.effects.Item(number)
	between := func(it *effects.Item) [3]string { return [...]string{it.GetKey(), it.GetOtherKind(), it.GetOtherKey()} }
	if call.GetPlace() == effects.Outbox && call.GetCall() && between(call) == between(answer) {
		b.change(effects.Remove(number))
	}
}

// leavesRest reports whether a request that has had a turn is to have no further one.
func (b *batch) leavesRest(r *request) bool { return r.alone || b.full() || b.around.runner.timeIsUp() }

// reportGaps adds a dead letter if this partition or the sender has gone back in time alone.
func (b *batch) reportGaps(m *effects.Deliver) {
	report := func(format string) {
		b.add(&effects.Item{
			Place: effects.DeadLetters, OtherKind: m.GetKind(), Message: consensus.Pack(&effects.Gap{}), SinceMs: b.entry.TimeMs,
			Error: fmt.Sprintf(format, m.GetPartition(), m.GetKind()),
		})
	}
	if c := m.GetConfirmed(); c.GetEpoch() != 0 && c.GetNumber() > b.effects.Received(c.GetEpoch()).GetNumber() {
		report("messages from partition %d of kind %q are lost: a repair or recovery has undone their turns here")
		b.change(effects.Advance(b.effects.Taken(m, c.GetEpoch(), c.GetNumber())))
	}
	if b.effects.HasUndone(m) {
		report("messages from partition %d of kind %q have taken effect here, but a repair or recovery has undone the turns that sent them")
	}
}

// receive gives a new message its turn, or keeps it in the inbox. It returns false, and changes
// nothing, if the inbox has no room for it.
func (b *batch) receive(r *request, it *effects.Item) bool {
	var failed *partition.Failed
	if b.effects.FirstInInbox(it) == nil {
		if failed = b.attempt(r, it); failed == nil {
			return true
		}
		it = b.afterFailure(it, failed.GetMessage(), 0)
	}
	if isFromKey(it) && !b.hasRoom(effects.Inbox) { // a result takes the place of its activity
		return false
	}
	b.enqueue(it)
	return true
}

func isFromKey(it *effects.Item) bool { return it.GetOtherKind() != "" }

func (b *batch) hasRoom(place effects.Place) bool {
	return hasRoom(&b.effects, place) && (place != effects.Inbox || b.effects.Usage(place).Count < b.around.low.Int(lowered.Inbox, maxKept))
}

func hasRoom(state *effects.State, place effects.Place) bool {
	u := state.Usage(place)
	return u.Count < maxKept && u.Bytes < maxKeptBytes
}

// enqueue adds a message to the inbox, behind those between the same keys.
func (b *batch) enqueue(it *effects.Item) {
	it.Waits = b.effects.FirstInInbox(it) != nil
	b.add(it)
}

// dequeue removes a message from the inbox, and makes the next one between the same keys due. It
// returns that one.
func (b *batch) dequeue(it *effects.Item) *effects.Item {
	b.change(effects.Remove(it.GetNumber()))
	next := b.effects.FirstInInbox(it)
	if next.GetWaits() {
		next = next.Rescheduled(b.nowMs())
		b.change(effects.Put(next))
	}
	return next
}

// attempt calls the handler for a message, and answers the sender. It returns nil if the message is
// done with, otherwise why it must be tried again.
func (b *batch) attempt(r *request, it *effects.Item) *partition.Failed {
	turn := &request{key: it.GetKey(), message: it.GetMessage(), item: it, trace: actors.ParseTraceContext(it.GetTrace()), refusal: r.refusal}
	if r.trace == "" {
		r.trace = turn.trace
	}
	b.around.runner.beginTurn(turn)
	answer, failed := b.call(turn)
	switch {
	case failed == nil && it.GetCall():
		b.answerCall(it, orEmpty(answer))
	case turn.final:
		turn.final = b.refuse(it, failed)
	}
	b.handled = append(b.handled, handled{turn, failed})
	if turn.final {
		return nil
	}
	return failed
}

func (b *batch) answerCall(call *effects.Item, answer *anypb.Any) {
	it := call.Moved(effects.Outbox)
	it.Message, it.Call, it.SinceMs = answer, false, b.entry.TimeMs
	b.post(it)
}

// refuse ends a message with a Failure or as a dead letter. It returns false if neither has room.
func (b *batch) refuse(it *effects.Item, why *partition.Failed) bool {
	open := b.effects.Usage(effects.Outbox)
	if it.GetCall() && open.Count < failureFactor*b.around.settings.OutboxLimit && open.Bytes < failureFactor*outboxBytes {
		b.answerCall(it, failureOf(it.GetMessage(), why.GetReason(), why.GetMessage()))
		return true
	}
	if !b.hasRoom(effects.DeadLetters) {
		return false
	}
	dead := it.Moved(effects.DeadLetters)
	dead.Error = encodable(why.GetReason()+": "+why.GetMessage(), maxItemError)
	b.add(dead)
	return true
}

// afterFailure returns an item with the time of its next attempt. A random number above 0 shortens
// the wait by up to a half.
func (b *batch) afterFailure(it *effects.Item, why string, random uint64) *effects.Item {
	wait := min(itemRetryMin<<min(it.GetFailures(), 16), itemRetryMax).Milliseconds()
	next := it.Rescheduled(b.nowMs() + wait - int64(random>>32)%(wait/2))
	next.Failures++
	next.Error = encodable(why, maxItemError)
	return next
}

// retryInbox gives a message in the inbox another turn, and then those that wait for it.
func (b *batch) retryInbox(r *request, number uint64) {
	it := b.effects.Item(number)
	if it.GetPlace() != effects.Inbox || it.GetWaits() || it.GetKey() != r.key {
		return // dropped, or added by an entry that had no effect
	}
	if !b.base.share.Owns(it.GetKey()) {
		b.change(effects.Remove(number))
		return
	}
	for it != nil {
		if failed := b.attempt(r, it); failed != nil {
			b.change(effects.Put(b.afterFailure(it, failed.GetMessage(), 0)))
			return
		}
		if it = b.dequeue(it); b.leavesRest(r) {
			return
		}
	}
}

// bind gives the outgoing messages to a kind that was unknown its id. They get new numbers, so they
// are sent like new ones.
func (b *batch) bind(kind string, id uint64) {
	before := b.effects
	for it := range before.Outgoing(0) {
		if b.full() || !b.effects.HasUnbound(kind) {
			return
		}
		if it.GetKindId() == 0 && it.GetOtherKind() == kind {
			bound := it.Moved(effects.Outbox)
			bound.KindId = id
			if b.change(effects.Remove(it.GetNumber())); b.base.share.Owns(it.GetKey()) { // else the other half does
				b.addOutgoing(bound)
			}
		}
	}
}

// giveUp ends the outgoing messages to a kind that doesn't exist. It reports whether none is left.
func (b *batch) giveUp(kind string, directory effects.Directory) bool {
	text := fmt.Sprintf("there is no durable kind %q", kind)
	before := b.effects
	for it := range before.Outgoing(0) {
		if it.GetOtherKind() == kind && (!directory.Absent(kind, it.GetKindId()) || !b.failOutgoing(it, text)) {
			return false
		}
	}
	return true
}

// giveUpDeleted ends the outgoing messages to a kind that was deleted before the one with this id was
// created. It reports whether none is left.
func (b *batch) giveUpDeleted(kind string, id uint64) bool {
	text := fmt.Sprintf("kind %q was deleted and created again", kind)
	before := b.effects
	for it := range before.Outgoing(0) {
		if it.GetOtherKind() == kind && isForDeleted(it, id) && !b.failOutgoing(it, text) {
			return false
		}
	}
	return true
}

// isForDeleted reports whether a message is bound to a kind that had the name before the one with
// this id.
func isForDeleted(it *effects.Item, id uint64) bool {
	return it.GetKindId() != 0 && it.GetKindId() < id
}

// failOutgoing ends a message whose receiver doesn't exist, with a Failure or as a dead letter. It
// returns false, and changes nothing, if there is no room for that.
func (b *batch) failOutgoing(it *effects.Item, text string) bool {
	ended := it.Moved(effects.DeadLetters)
	ended.Outgoing, ended.Error = true, reasonNoSuchKind+": "+text
	if it.GetCall() {
		ended = it.Moved(effects.Inbox)
		ended.Message, ended.Call = failureOf(it.GetMessage(), reasonNoSuchKind, text), false
	}
	own := b.base.share.Owns(it.GetKey())
	if b.full() || own && !b.hasRoom(ended.GetPlace()) {
		return false
	}
	b.change(effects.Remove(it.GetNumber()))
	switch {
	case !own: // the other half of a split reports it
	case it.GetCall():
		b.enqueue(ended)
	default:
		b.add(ended)
	}
	return true
}

// dropReports removes the reports of gaps from a child that a repair has made of its parent's state.
// They have no key, and belong to the parent.
func (b *batch) dropReports() {
	before := b.effects
	for it := range before.ItemsOf("") {
		b.change(effects.Remove(it.GetNumber()))
	}
}
