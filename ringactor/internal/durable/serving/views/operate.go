package views

import (
	"cmp"
	"math"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func pauseView(x *pauses.Pause) *protocol.PauseView {
	return &protocol.PauseView{Key: x.GetKey(), SinceMs: x.GetSinceMs(), ForPurge: x.GetForPurge()}
}

func (v *Partition) listPauses(m *protocol.ListPauses) *protocol.PauseList {
	list, size := &protocol.PauseList{}, 0
	if m.GetKey() != "" {
		if x := pauses.Of(v.tx(), m.GetKey()); x != nil {
			list.Pauses = append(list.Pauses, pauseView(x))
		}
		return list
	}
	for x := range pauses.Table.Range(v.tx(), "", pauses.PositionOf(m.GetAfter())+"\x00") {
		if len(list.Pauses) == pageLimit(m.GetLimit()) || size > shownPageBytes {
			list.More = true
			break
		}
		if v.State.Share.Owns(x.GetKey()) {
			list.Pauses = append(list.Pauses, pauseView(x))
			size += x.SizeVT()
		}
	}
	return list
}

func (v *Partition) countPauses(stats *protocol.Stats) {
	for x := range pauses.Table.Range(v.tx(), "", "") {
		if x.GetKey() == "" {
			stats.PausedSinceMs = new(x.GetSinceMs())
		} else if v.State.Share.Owns(x.GetKey()) {
			stats.PausedKeys++
		}
	}
}

func (v *Partition) awaitOutbox(m *protocol.AwaitOutbox) *protocol.Stepped {
	at := cmp.Or(m.GetFrom(), &protocol.Step{Last: epochs.Last.Get(v.tx())})
	isAwaited := func(it *messages.Pending) bool {
		return it.GetOtherKind() == m.GetKind() && (m.GetKey() == "" || m.GetKey() == it.GetOtherKey())
	}
	if HaveLeft(v.tx(), at, isAwaited) {
		return &protocol.Stepped{}
	}
	return &protocol.Stepped{Next: at}
}

// outboxPerStep bounds the records that HaveLeft looks at.
const outboxPerStep = 8192

// HaveLeft reports whether the outbox contains no matching message from at.Position up to the number at.Last. If it
// finds one, or reaches its limit of records, it returns false and sets at.Position to where the next call continues.
func HaveLeft(tx *store.Tx, at *protocol.Step, matches func(*messages.Pending) bool) bool {
	examined := 0
	for position, encoded := range messages.OutboxTable.Rows(tx).Range("", string(at.GetPosition())) {
		it := messages.OutboxTable.Decode(encoded)
		if it.GetNumber() > at.GetLast() {
			break
		}
		if examined == outboxPerStep || matches(it) {
			at.Position = []byte(position)
			return false
		}
		examined++
	}
	return true
}

func (v *Partition) readHistory(m *protocol.ReadHistory) *protocol.HistoryPage {
	keep := v.Settings.History
	page, size := &protocol.HistoryPage{KeptTurns: uint32(keep.Turns), KeptMs: keep.Time.Milliseconds()}, 0
	for x := range history.Before(v.tx(), m.GetKey(), cmp.Or(m.GetBefore(), math.MaxUint64)) {
		if x.GetElapsedMs() <= keep.ExpiredUntil(v.ElapsedMs) {
			break
		}
		if len(page.Turns) == pageLimit(m.GetLimit()) || size > shownPageBytes {
			page.More = true
			break
		}
		view := v.showTurn(x)
		page.Turns = append(page.Turns, view)
		size += proto.Size(view)
	}
	return page
}

func (v *Partition) showTurn(x *history.PastTurn) *protocol.TurnView {
	view := &protocol.TurnView{
		Number: x.GetNumber(), TimeMs: x.GetTimeMs(), Trigger: x.GetTrigger(), SenderKind: x.GetSenderKind(), SenderKey: x.GetSenderKey(), Name: x.GetName(),
		Message: v.showExcerpt(x.GetMessage()), Answer: v.showExcerpt(x.GetAnswer()),
		Deferred: x.GetDeferred(), ChangedState: x.GetChangedState(), ChangedItems: x.GetChangedItems(), EffectCount: x.GetEffectCount(),
	}
	for _, e := range x.GetEffects() {
		view.Effects = append(view.Effects, &protocol.EffectView{
			Action: e.GetAction(), Type: v.typeOf(&anypb.Any{TypeUrl: e.GetTypeUrl()}), Kind: e.GetKind(), Key: e.GetKey(), Name: e.GetName(),
		})
	}
	return view
}

func (v *Partition) showExcerpt(x *history.Excerpt) *protocol.Payload {
	switch {
	case x == nil:
		return nil
	case x.IsWhole():
		return v.showMessage(x.GetMessage())
	}
	return v.showType(x.GetMessage())
}
