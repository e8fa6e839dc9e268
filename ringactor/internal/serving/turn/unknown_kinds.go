package turn

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/awaited"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/keymap"
)

// unknownKinds handles the outgoing messages whose receiving kind doesn't exist yet, or no longer exists.
//
// A message to a kind that this node doesn't know is not sent until an entry has bound it to the
// kind's id. Binding and giving up exclude each other in the log, so no deposed leader delivers what
// its successor has reported as failed.
type unknownKinds struct {
	*builder
	outbox *outbox
	inbox  *inbox
	work   *openWork
	chain  *chain
}

// Bind gives the outgoing messages to a kind that was unknown its id. They get new numbers, so they
// are sent like new ones. It reports whether none is left.
func (uk *unknownKinds) Bind(kind string, id uint64) bool {
	for it := range messages.Outgoing(uk.tx, 0) {
		if uk.Full() || !messages.HasUnbound(uk.tx, kind) {
			break
		}
		if it.GetKindId() == 0 && it.GetOtherKind() == kind {
			bound := uk.move(it, messages.Outbox)
			bound.KindId = id
			uk.Change(entry.Remove(it.GetNumber()))
			if uk.base.Share.Owns(it.GetKey()) { // else the other half does
				uk.outbox.addOutgoing(bound)
				uk.noteBound(bound)
			}
		}
	}
	return !messages.HasUnbound(uk.tx, kind)
}

// noteBound updates the record that tracks a call with the id of the receiving kind, and with the call's new number.
func (uk *unknownKinds) noteBound(it *messages.Pending) {
	if a := awaited.For(uk.tx, it); a != nil && it.GetCall() {
		a.KindId, a.BoundNumber = it.GetKindId(), it.GetNumber()
		uk.work.putCall(a)
	}
}

// FailOrphan ends the call with a record at a position, for which [awaited.Awaited.IsOrphan] was true.
func (uk *unknownKinds) FailOrphan(position string) {
	a := awaited.Table.Get(uk.tx, position)
	if a == nil { // its answer was on its way, or its deadline has passed
		return
	}
	uk.work.stopAwaiting(position)
	if uk.base.Share.Owns(a.GetKey()) { // else the other half of a split reports it
		uk.inbox.enqueue(uk.work.inPlaceOfAnswer(a, messages.ReasonNoSuchKind, fmt.Sprintf("kind %q was deleted before it answered", a.GetOtherKind())))
	}
}

// GiveUp ends the outgoing messages to a kind that doesn't exist. It reports whether none is left.
func (uk *unknownKinds) GiveUp(kind string, directory keymap.Directory) bool {
	text := fmt.Sprintf("there is no durable kind %q", kind)
	for it := range messages.Outgoing(uk.tx, 0) {
		if it.GetOtherKind() == kind && (!directory.Absent(kind, it.GetKindId()) || !uk.failOutgoing(it, text)) {
			return false
		}
	}
	return true
}

// GiveUpDeleted ends the outgoing messages to a kind that was deleted before the one with this id was
// created. It reports whether none is left.
func (uk *unknownKinds) GiveUpDeleted(kind string, id uint64) bool {
	text := fmt.Sprintf("kind %q was deleted and created again", kind)
	for it := range messages.Outgoing(uk.tx, 0) {
		if it.GetOtherKind() == kind && it.IsForDeleted(id) && !uk.failOutgoing(it, text) {
			return false
		}
	}
	return true
}

// failOutgoing ends a message whose receiver doesn't exist, with a Failure or as a dead letter. It
// returns false, and changes nothing, if there is no room for that.
func (uk *unknownKinds) failOutgoing(it *messages.Pending, text string) bool {
	if it.GetIsHop() && !uk.Full() {
		uk.Change(entry.Remove(it.GetNumber()))
		if uk.base.Share.Owns(it.GetKey()) {
			uk.chain.skipDeleted(it, text)
		}
		return true
	}
	ended := uk.move(it, messages.DeadLetters)
	ended.Outgoing, ended.Error = true, messages.ReasonNoSuchKind+": "+text
	if it.GetCall() {
		ended = it.Moved(messages.Inbox)
		failure := failureOf(it.GetMessage(), messages.ReasonNoSuchKind, text)
		if it.GetKindId() == 0 { // it was never sent
			failure = uk.refusalOf(it, messages.ReasonNoSuchKind, text)
		}
		ended.Message, ended.Call = outcomeFor(awaited.For(uk.tx, it), failure), false
	}
	own := uk.base.Share.Owns(it.GetKey())
	hasRoom := it.GetCall() || messages.HasRoom(uk.tx, messages.DeadLetters) // a Failure takes the place of its call
	if uk.Full() || own && !hasRoom {
		return false
	}
	uk.Change(entry.Remove(it.GetNumber()))
	switch {
	case !own: // the other half of a split reports it
	case isInquiry(it) || isInquiryReply(it): // the call itself is reported
	case it.GetCall() && it.GetAwaited() != 0 && awaited.For(uk.tx, it) == nil: // its deadline has passed
	case it.GetCall():
		uk.work.stopAwaiting(awaited.PositionFor(it))
		ended.CallNumber, ended.Awaited = it.GetAwaited(), 0
		uk.inbox.enqueue(ended)
	default:
		uk.add(ended)
	}
	return true
}
