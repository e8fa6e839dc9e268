package turn

import (
	"bytes"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
)

// intentOf returns what a turn changes, in a form that can be stored and applied later. That stays right while
// the key is locked, because nothing else can change its state, its items or its reminders.
func (ch *chain) intentOf(r *Request, e *changes) *transactions.Intent {
	x := &transactions.Intent{
		Deleted: e.deleted, Answer: e.answer, Items: e.draft.Changes(), Records: e.tx.Changes()[:e.ownRecords],
		Reminders: e.added, CancelsReminders: e.cancelled, CancelledNames: e.names,
		Events: e.events, Answers: e.answers, Ids: e.ids, Replied: e.replied, OnlyClaims: e.onlyClaims,
	}
	if !bytes.Equal(e.before, e.after) {
		x.State = append([]byte{}, e.after...) // not nil, even if it is empty
	}
	for _, it := range e.pending {
		x.Work = append(x.Work, &transactions.Work{Pending: it.Pending, Awaited: it.awaited})
	}
	if ch.p.Settings.History.Turns > 0 && !e.byRuntime {
		x.Past = ch.history.describeTurn(r, e)
	}
	return x
}

// commitStep applies the changes that a step of a transaction has prepared. That can't fail, because they were checked then.
func (ch *chain) commitStep(s *transactions.Step, x *transactions.Intent) {
	key := s.GetKey()
	e := changes{
		before: keystates.Get(ch.tx, key), after: x.State, deleted: x.GetDeleted(),
		added: x.GetReminders(), cancelled: x.GetCancelsReminders(), names: x.GetCancelledNames(),
		events: x.GetEvents(), answers: x.GetAnswers(), ids: x.GetIds(), replied: x.GetReplied(),
		onlyClaims: x.GetOnlyClaims(), byRuntime: x.GetPast() == nil,
	}
	if x.State == nil {
		e.after = e.before
	}
	e.observed = ch.p.prepared.take(key, e.after)
	for _, c := range x.GetRecords() {
		ch.fork(&e).Apply(c)
	}
	if len(x.GetItems()) > 0 {
		e.draft = ch.newDraft(ch.fork(&e), key)
		e.draft.Repeat(x.GetItems())
	}
	for _, w := range x.GetWork() {
		e.pending = append(e.pending, newWork{w.GetPending(), w.GetAwaited()})
	}
	for _, event := range e.events { // events expire in order, so they get the time of the commit
		event.TimeMs, event.ElapsedMs = ch.Entry.TimeMs, ch.nowMs()
	}
	_ = ch.writer.derive(key, &e, true) // index entries are computed again: the program may have changed since the prepare
	ch.writer.apply(key, &e, func() *history.PastTurn {
		x.Past.TimeMs, x.Past.ElapsedMs = ch.Entry.TimeMs, ch.nowMs()
		return x.GetPast()
	})
	s.Answer = x.GetAnswer()
}
