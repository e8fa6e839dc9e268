package turn

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// minRandomIDRetention is the least time for which the answer to a deferred request without an id of the app is stored.
// It lets the router fetch that answer even if the kind keeps request ids only briefly.
const minRandomIDRetention = time.Minute

// LateReply is the answer to a deferred request.
type LateReply struct {
	Token string
	Reply *protocol.Reply // nil if the answer has to be looked up by its token
}

// deferrals keeps the requests and calls whose answers come from a later turn. The entry that removes such a request
// also stores or sends its answer, so each is answered once.
type deferrals struct {
	*builder
	outbox *outbox
	ids    *requestIDs

	// Replied lists the deferred requests from outside that this batch has answered.
	Replied []LateReply
}

func (ds *deferrals) newOpenRequest(r *Request) *replies.OpenRequest {
	open := &replies.OpenRequest{Key: r.Key, Id: r.ID, Nonce: ds.p.Runner.RandomNumber(), Input: ds.ids.inputHash(r)}
	if len(r.ID) == 0 {
		open.Id, open.IdIsRandom = binary.BigEndian.AppendUint64([]byte{0xff}, ds.p.Runner.RandomNumber()), true // it is no text, as most ids are
	}
	open.Request = &messages.Pending{Message: &anypb.Any{TypeUrl: r.Message.GetTypeUrl()}, SinceMs: ds.Entry.TimeMs}
	if r.Pending != nil {
		open.Request = r.Pending.Moved(messages.Inbox)
	}
	return open
}

func deferredAnswer(open *replies.OpenRequest) *anypb.Any {
	return consensus.Pack(&protocol.Deferred{Token: open.Token()})
}

// encodeReplies stores the request that a turn has deferred, and closes those that it answers.
func (ds *deferrals) encodeReplies(turn *Turn, e *changes) error {
	if open := turn.deferred; open != nil {
		replies.Deferred.Put(ds.fork(e), open)
		e.answer, e.deferred, e.open = deferredAnswer(open), true, open
	}
	for _, a := range turn.replied {
		open := replies.DeferredByToken(ds.fork(e), turn.key, a.Token)
		switch {
		case open == nil:
		case a.Err != nil:
			failed := protocol.FailedFrom(turn.key, a.Err)
			ds.closeRequest(e, open, nil, protocol.NewFailed(partition.CodeRejected, protocol.RefusalReason(a.Err), failed.GetMessage()))
		case a.Message == nil:
			ds.closeRequest(e, open, nil, nil)
		default:
			answer, err := encodeMessage("a reply", a.Message)
			switch {
			case err == nil:
				ds.closeRequest(e, open, answer, nil)
			case turn.request.hasCaller():
				return err
			default: // nobody would learn that the turn has failed, and the request would stay open for ever
				ds.closeRequest(e, open, nil, protocol.NewFailed(partition.CodeRejected, messages.ReasonBadResult, err.Error()))
			}
		}
	}
	if turn.deleted {
		spared := turn.deferred
		if turn.orphaned {
			spared = nil
		}
		ds.rejectAll(e, turn.key, spared)
	}
	if turn.deferred != nil && replies.HasTooManyDeferred(e.tx, turn.key) {
		return excessError{&partition.Error{Code: partition.CodeBusy, Reason: messages.ReasonOutboxFull, Message: excessText(turn.key)}}
	}
	return nil
}

func excessText(key string) string {
	return fmt.Sprintf("key %.100q has deferred %d requests, this one had no effect: try again later", key, replies.MaxDeferredPerKey)
}

// excessError fails a turn that defers its answer when its key already has the most deferred requests allowed.
type excessError struct{ error }

func (e excessError) Unwrap() error { return e.error }

// rejectAll rejects the deferred requests of a key that is being deleted, except for spared, which may be nil. Postponed
// messages are rejected in their order.
func (ds *deferrals) rejectAll(e *changes, key string, spared *replies.OpenRequest) {
	if spared == nil && replies.Deferred.Len(cmp.Or(e.tx, ds.tx)) == 0 {
		return
	}
	deleted, size := protocol.NewFailed(partition.CodeRejected, replies.ReasonDeleted, "the key was deleted before it answered"), 0
	// Collect first: the body of a loop over an iterator is a closure, which would move the changes of every turn to the heap.
	all := slices.Collect(replies.DeferredOf(ds.fork(e), key))
	slices.SortStableFunc(all, func(a, b *replies.OpenRequest) int { return cmp.Compare(a.GetOrder(), b.GetOrder()) })
	for _, open := range all {
		if spared != nil && open.GetNonce() == spared.GetNonce() {
			continue
		}
		// A Failure contains the message of its call. Large messages are left out, so that they can't keep the key from
		// being deleted.
		message := open.GetRequest().GetMessage()
		size += len(message.GetValue())
		if size > protocol.MaxMessage && open.GetRequest().GetCall() {
			message.Value = nil
		}
		ds.closeRequest(e, open, nil, deleted)
	}
}

// closeRequest removes a deferred request, and adds its answer or its failure to a turn's changes.
func (ds *deferrals) closeRequest(e *changes, open *replies.OpenRequest, answer *anypb.Any, failed *partition.Failed) {
	replies.Deferred.Delete(ds.fork(e), open.Position())
	request := open.GetRequest()
	switch {
	case open.IsPostponed() && failed != nil:
		ds.refusePostponed(e, request, failed)
	case request.GetCall() && failed != nil:
		e.answers = append(e.answers, ds.outbox.answerTo(request, failureOf(request.GetMessage(), failed.GetReason(), failed.GetMessage())))
	case request.GetCall():
		e.answers = append(e.answers, ds.outbox.answerTo(request, orEmpty(answer)))
	default:
		retention := ds.p.IDRetention
		if open.GetIdIsRandom() {
			retention = max(retention, minRandomIDRetention)
		}
		e.replied = append(e.replied, open.Token())
		e.ids = append(e.ids, &replies.RequestID{
			Key: open.GetKey(), Id: open.GetId(), TimeMs: ds.nowMs() + (retention - replies.IDRetention).Milliseconds(),
			MessageType: replies.TypeOf(request.GetMessage()), Input: open.GetInput(), Reply: &protocol.Reply{Message: answer, Failed: failed},
		})
	}
}

// endRequest answers or rejects a deferred request outside of a turn, and adds that to the entry at once.
func (ds *deferrals) endRequest(open *replies.OpenRequest, answer *anypb.Any, failed *partition.Failed) {
	var e changes
	ds.closeRequest(&e, open, answer, failed)
	ds.join(e.tx, nil)
	ds.addReplies(e)
}

// addReplies adds a turn's answers to deferred requests and calls to the entry, and its dead letters too.
func (ds *deferrals) addReplies(e changes) {
	for _, id := range e.ids {
		replies.RequestIDs.Put(ds.tx, id)
		ds.edited(id.SizeVT())
		ds.Entry.Ids = append(ds.Entry.Ids, id)
	}
	for _, answer := range e.answers {
		ds.outbox.post(answer)
	}
	for _, letter := range e.dead {
		ds.add(letter)
	}
	for i, token := range e.replied { // closeRequest has added an id for each
		ds.Replied = append(ds.Replied, LateReply{token, e.ids[i].GetReply()})
	}
}

// awaitReply answers a router that asks for the reply to a deferred request. If there is none yet, it returns the token again.
func (ds *deferrals) awaitReply(r *Request) (*anypb.Any, *partition.Failed) {
	var m protocol.AwaitReply
	if err := m.UnmarshalVT(r.Message.GetValue()); err != nil {
		return nil, protocol.Failedf(partition.CodeInvalid, "the question for a deferred reply is malformed: %v", err)
	}
	if open := replies.DeferredByToken(ds.tx, r.Key, m.GetToken()); open != nil {
		return deferredAnswer(open), nil
	}
	if id := replies.ByID(ds.tx, r.Key, replies.IDInToken(m.GetToken())); id != nil {
		return id.GetReply().GetMessage(), id.GetReply().GetFailed()
	}
	return nil, protocol.Failedf(partition.CodeUnknownOutcome,
		"key %q has accepted the request, but no longer knows it: its id has expired, or a restore or repair has undone it", r.Key)
}
