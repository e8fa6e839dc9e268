package durable

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/collections"
)

// ItemsOf returns the items of a turn's key for package ringactor, whose Items is their API. Its
// result may change in any release.
func ItemsOf(t *Turn) *collections.Draft {
	switch {
	case t.ended:
		panic(collections.ErrEnded)
	case t.draft != nil:
	case t.batch != nil:
		t.draft = t.batch.newDraft(t.key)
	default:
		t.draft = collections.NewDraft(collections.State{}, t.key, nil)
	}
	return t.draft
}

// clearItems removes all items of the key. It costs nothing in a partition that has none.
func (t *Turn) clearItems() {
	if !t.ended && (t.draft != nil || t.batch != nil && t.batch.collections.Len() > 0) {
		ItemsOf(t).ClearAll()
	}
}

// end returns why the turn's items have failed, also if the handler has recovered from that.
func (t *Turn) end() error {
	t.ended, t.batch = true, nil
	return t.draft.End()
}

// Items iterates over the stored names and the encoded values in a collection of a key, for the
// runtime's own checks.
func (s State) Items(key, collection string) iter.Seq2[string, []byte] {
	return s.collections.Range(s.collections.Collection(key, collection), collections.Range{})
}

func (b *batch) newDraft(key string) *collections.Draft {
	return collections.NewDraft(b.collections, key, func(name string) string { return string(b.currentName(name)) })
}

// checkItemLevel refuses changes that older nodes can't apply.
func (b *batch) checkItemLevel(draft *collections.Draft) error {
	if b.entry.Clock == nil && len(draft.Changes()) > 0 {
		return &partition.Error{Code: partition.CodeUnavailable, Message: "items need feature level 3: upgrade or remove all older nodes"}
	}
	return nil
}

// addItems adds the changes of a draft to the entry. The batch's items are still those that the
// draft began with.
func (b *batch) addItems(draft *collections.Draft) {
	if len(draft.Changes()) == 0 {
		return
	}
	b.edits++
	b.size += draft.Written()
	b.entry.Items = append(b.entry.Items, draft.Changes()...)
	b.collections = draft.State()
}

// sweepItems asks for an entry while cleared collections have items, which only entries remove.
func (s *server) sweepItems() {
	if s.serving && len(s.inFlight) == 0 && s.head.collections.Sweeps() {
		s.entryNeeded = true
	}
}

func (s *server) countWrites(e *Entry) {
	for _, c := range e.GetItems() {
		s.metrics.itemWrites.Add(uint64(len(c.GetWrites())))
	}
}
