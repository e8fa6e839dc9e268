package turn

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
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

// Bind writes a kind's id into the outgoing messages that were added while the kind was unknown. They get new numbers,
// so they are sent like new messages. It reports whether all messages to the kind now have an id.
func (uk *unknownKinds) Bind(kind string, id uint64) bool {
	for it := range messages.Outgoing(uk.tx, 0) {
		if uk.Full() || !messages.HasUnbound(uk.tx, kind) {
			break
		}
		if it.GetKindId() == 0 && it.GetOtherKind() == kind {
			bound := uk.move(it, messages.Outbox)
			bound.KindId = id
			uk.Change(entry.Remove(it.GetNumber()))
			if uk.base.Share.Owns(it.GetKey()) { // otherwise the other half of a split sends the message
				uk.outbox.addOutgoing(bound)
				uk.noteBound(bound)
			}
		}
	}
	return !messages.HasUnbound(uk.tx, kind)
}

// noteBound updates the record that tracks a call with the id of the receiving kind, and with the call's new number.
func (uk *unknownKinds) noteBound(it *messages.Pending) {
	if a := messages.AwaitedFor(uk.tx, it); a != nil && it.GetCall() {
		a.KindId, a.BoundNumber = it.GetKindId(), it.GetNumber()
		uk.work.putCall(a)
	}
}

// FailOrphan gives a key a Failure for a call whose receiving kind was deleted before it answered (see
// [messages.Awaited.IsOrphan]). position names the call's record in messages.AwaitedTable.
func (uk *unknownKinds) FailOrphan(position string) {
	a := messages.AwaitedTable.Get(uk.tx, position)
	if a == nil { // the call has been answered or has timed out in the meantime
		return
	}
	uk.work.stopAwaiting(position)
	if uk.base.Share.Owns(a.GetKey()) { // otherwise the other half of a split delivers the Failure
		uk.inbox.enqueue(uk.work.inPlaceOfAnswer(a, messages.ReasonNoSuchKind, fmt.Sprintf("kind %q was deleted before it answered", a.GetOtherKind())))
	}
}

// GiveUp removes the outgoing messages to a kind that doesn't exist. Callers get a Failure, and other messages become
// dead letters. It reports whether no such message is left.
func (uk *unknownKinds) GiveUp(kind string, directory keymap.Directory) bool {
	text := fmt.Sprintf("there is no durable kind %q", kind)
	for it := range messages.Outgoing(uk.tx, 0) {
		if it.GetOtherKind() == kind && (!directory.Absent(kind, it.GetKindId()) || !uk.failOutgoing(it, text)) {
			return false
		}
	}
	return true
}

// GiveUpDeleted is [unknownKinds.GiveUp] for a kind that was deleted and created again under the same name. id belongs
// to the new kind, and only the messages that were addressed to the old kind fail. It reports whether none of those is
// left.
func (uk *unknownKinds) GiveUpDeleted(kind string, id uint64) bool {
	text := fmt.Sprintf("kind %q was deleted and created again", kind)
	for it := range messages.Outgoing(uk.tx, 0) {
		if it.GetOtherKind() == kind && it.IsForDeleted(id) && !uk.failOutgoing(it, text) {
			return false
		}
	}
	return true
}

// failOutgoing removes a message to a missing kind from the outbox. A caller gets a Failure, and another message becomes
// a dead letter. It returns false, and changes nothing, if there is no room for that.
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
		if it.GetKindId() == 0 { // the call was never sent, so it has had no effect
			failure = uk.refusalOf(it, messages.ReasonNoSuchKind, text)
		}
		ended.Message, ended.Call = outcomeFor(messages.AwaitedFor(uk.tx, it), failure), false
	}
	own := uk.base.Share.Owns(it.GetKey())
	hasRoom := it.GetCall() || messages.HasRoom(uk.tx, messages.DeadLetters) // a Failure takes the place of its call
	if uk.Full() || own && !hasRoom {
		return false
	}
	uk.Change(entry.Remove(it.GetNumber()))
	switch {
	case !own: // the other half of a split owns the sender, and reports the failure
	case isInquiry(it) || isInquiryReply(it): // only the call that they are about gets a Failure
	case it.GetCall() && it.GetAwaited() != 0 && messages.AwaitedFor(uk.tx, it) == nil: // the call has already timed out
	case it.GetCall():
		uk.work.stopAwaiting(messages.AwaitedPositionFor(it))
		ended.CallNumber, ended.Awaited = it.GetAwaited(), 0
		uk.inbox.enqueue(ended)
	default:
		uk.add(ended)
	}
	return true
}
