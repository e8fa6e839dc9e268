package turn

import (
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/erasures"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

const erasedText = "the key was erased"

// answerErased replaces the answer to a request that has taken effect.
var answerErased = protocol.NewFailed(partition.CodeRejected, erasures.Reason, "the request took effect, but its answer was erased")

// answerUnknown replaces an answer that may have been of another key. Its caller must not take it for a rejection.
var answerUnknown = protocol.NewFailed(partition.CodeUnknownOutcome, "", "the request's answer was lost in an erasure during an upgrade")

// removeRecords removes the next records of the key, and reports whether none is left. Each step starts again with the
// first table, because messages and results still arrive. Removing from one table only adds to those after it.
func (e *eraser) removeRecords() bool {
	if !e.b.ownsErased(e.x) {
		return e.blankSharedIDs() && e.blankSessions()
	}
	tx, op := e.b.tx, e.op
	return each(e.step, replies.DeferredOf(tx, e.key), func(open *replies.OpenRequest) { op.reject(open, erasures.Reason, erasedText) }) &&
		each(e.step, messages.KeptFor(tx, e.key), e.removeKept) &&
		each(e.step, messages.AwaitedBy(tx, e.key), func(a *messages.Awaited) { op.work.stopAwaiting(a.Position()) }) &&
		each(e.step, events.After(tx, e.key, 0), func(x *events.Event) { op.Change(entry.RemoveEvent(x.GetNumber())) }) &&
		e.removeReminders() && e.removeHistory() && e.blankIDs() && e.blankSharedIDs() && e.blankSessions()
}

// each calls remove for all records, and returns false if the step reaches its limit first.
func each[R store.Record](s *step, all iter.Seq[R], remove func(R)) bool {
	for r := range all {
		if !s.goesOn() {
			return false
		}
		remove(r)
	}
	return true
}

// removeKept removes an incoming message, an activity or a dead letter. If that is a call, an inquiry or a
// transaction's prepare, its sender gets an answer.
func (e *eraser) removeKept(it *messages.Pending) {
	op := e.op
	op.remove(it)
	switch {
	case isWaitingPrepare(it):
		op.chain.abortWaiting(it, erasures.Reason, erasedText)
	case isInquiry(it):
		op.work.answerInquiry(it)
	case it.GetCall():
		op.outbox.answerCall(it, op.refusalOf(it, erasures.Reason, erasedText))
	}
}

func (e *eraser) removeReminders() bool {
	tx := e.b.tx
	keepsRun := len(keystates.Get(tx, e.key)) > 0
	for id := range reminders.OfKey(tx, e.key, nil) {
		if keepsRun && reminders.Get(tx, id).GetMessage().MessageName() == e.b.p.Settings.Workflow.Expire {
			continue
		}
		if !e.goesOn() {
			return false
		}
		e.op.timers.removeReminders(id)
	}
	return true
}

func (e *eraser) removeHistory() bool {
	for at := range history.Table.Rows(e.b.tx).Range(table.Prefix(e.key).String(), "") {
		if !e.goesOn() {
			return false
		}
		history.Table.Delete(e.b.tx, at)
	}
	return true
}

// blankIDs takes the answers and the hashes of the inputs out of the key's request ids. The ids stay until their time is
// up, so that no repeated request runs again.
func (e *eraser) blankIDs() bool {
	for at, encoded := range replies.RequestIDs.Rows(e.b.tx).Range(table.Prefix(e.key).String(), string(e.x.GetIdsFrom())) {
		if !e.goesOn() {
			return false
		}
		e.blankID(replies.RequestIDs.Decode(encoded))
		e.x.IdsFrom = []byte(at + "\x00")
	}
	return true
}

func (e *eraser) blankID(id *replies.RequestID) {
	id.Reply, id.Input = blanked(id.GetReply()), 0
	replies.RequestIDs.Put(e.b.tx, id)
	e.b.edited(id.SizeVT())
	e.b.Entry.Ids = append(e.b.Entry.Ids, id)
}

// blankSessions does the same for the answers that routers have not confirmed. An answer from below feature level 6 may
// be of any key, so it is blanked too.
func (e *eraser) blankSessions() bool {
	hash := replies.HashOf(e.key)
	for a := range replies.Answers.From(e.b.base.Tx(), "") {
		mayBeOwn := e.x.GetOtherKind() == "" && (a.GetKeyHash() == hash || a.GetKeyHash() == 0)
		if !mayBeOwn && !e.isSharedWithKey(a.GetReply(), true) {
			continue
		}
		blank := blanked(a.GetReply())
		if a.GetKeyHash() == 0 && blank.GetFailed() == answerErased {
			blank.Failed = answerUnknown
		}
		if proto.Equal(blank, a.GetReply()) {
			continue
		}
		if !e.goesOn() {
			return false
		}
		e.sessions.replace(a, blank)
	}
	return true
}

// blanked returns a reply without the app's data, which still says whether its request has taken effect.
func blanked(r *protocol.Reply) *protocol.Reply {
	withoutText := func(f *partition.Failed) *partition.Failed {
		return protocol.NewFailed(f.GetCode(), f.GetReason(), erasedText)
	}
	switch message := r.GetMessage(); {
	case message.MessageIs((*protocol.Deferred)(nil)), proto.Equal(r.GetFailed(), answerErased), proto.Equal(r.GetFailed(), answerUnknown):
		return r
	case r.GetFailed() != nil && r.GetFailed().GetCode() != partition.CodeRequestIDReused: // that code promises a reply
		return &protocol.Reply{Number: r.GetNumber(), Failed: withoutText(r.GetFailed())}
	case protocol.IsAborted(message):
		why := records.Decode(message.GetValue(), &protocol.Aborted{}).GetFailed()
		return &protocol.Reply{Number: r.GetNumber(), Message: consensus.Pack(&protocol.Aborted{Failed: withoutText(why)})}
	}
	return &protocol.Reply{Number: r.GetNumber(), Failed: answerErased}
}
