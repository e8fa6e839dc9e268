package turn

import (
	"bytes"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// historian records the last turns of each key for operators, if the kind keeps a history.
type historian struct{ *builder }

// noteTurn adds a turn that has changed something to its key's history, or clears the history if the turn has deleted the key.
func (hs *historian) noteTurn(key string, deleted, wrote bool, describe func() *history.PastTurn) {
	keep := hs.p.Settings.History.Turns
	if deleted {
		hs.clearHistory(key)
		return
	}
	if keep == 0 || !wrote {
		return
	}
	// A history never keeps a turn from taking effect. If the node's budget is used up, the turn just isn't recorded.
	hs.allowance.spend(hs.tx, func() { history.Add(hs.tx, describe(), keep) })
}

func (hs *historian) clearHistory(key string) {
	if history.Table.Len(hs.tx) > 0 {
		history.Clear(hs.tx, key)
	}
}

func (hs *historian) describeTurn(r *Request, e *changes) *history.PastTurn {
	x := &history.PastTurn{
		Key: r.Key, TimeMs: hs.Entry.TimeMs, ElapsedMs: hs.nowMs(), Message: history.ExcerptOf(r.Message), Deferred: e.deferred,
		ChangedState: !bytes.Equal(e.before, e.after), ChangedItems: len(e.draft.Changes()) > 0,
	}
	switch it := r.Pending; {
	case r.IsStep:
		x.Trigger = "transaction"
	case r.Delivered != nil:
		x.Trigger, x.Name = "reminder", r.Delivered.GetName()
	case it == nil:
		x.Trigger = "request"
	case it.GetCall():
		x.Trigger, x.SenderKind, x.SenderKey = "call", it.GetOtherKind(), it.GetOtherKey()
	case it.IsFromKey():
		x.Trigger, x.SenderKind, x.SenderKey, x.Name = "message", it.GetOtherKind(), it.GetOtherKey(), it.GetName()
	default:
		x.Trigger, x.Name = "activity", it.GetName()
	}
	if !e.deferred && r.hasCaller() {
		x.Answer = history.ExcerptOf(e.answer)
	}
	describeEffects(x, e)
	return x
}

func describeEffects(x *history.PastTurn, e *changes) {
	add := func(action string, message *anypb.Any, name string, to *messages.Pending) {
		x.EffectCount++
		if len(x.Effects) < history.MaxEffects {
			x.Effects = append(x.Effects, &history.TurnEffect{Action: action, TypeUrl: protocol.Bare(message).GetTypeUrl(), Name: name, Kind: to.GetOtherKind(), Key: to.GetOtherKey()})
		}
	}
	for _, it := range e.pending {
		action := "send"
		if it.GetCall() {
			action = "call"
		} else if it.GetPlace() == messages.Activities {
			action = "run"
		}
		add(action, it.GetMessage(), it.GetName(), it.Pending)
	}
	for _, it := range e.answers {
		add("reply", it.GetMessage(), "", it)
	}
	for _, id := range e.ids {
		add("reply", id.GetReply().GetMessage(), "", nil)
	}
	for _, r := range e.added {
		add("remind", r.GetMessage(), r.GetName(), nil)
	}
	for _, event := range e.events {
		add("publish", event.GetMessage(), "", nil)
	}
}
