package turn

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// TxOf returns a turn's private fork of the partition's state, in which it can read and change tables. The changes take
// effect with the turn, or not at all.
func TxOf(t *Turn) *store.Tx {
	switch {
	case t.ended:
		panic(items.ErrEnded)
	case t.tx != nil:
	case t.invoker != nil:
		t.tx = t.invoker.tx.Fork()
	default:
		t.tx = new(store.Tx).Fork()
	}
	return t.tx
}

// RemovedOf returns Settings.Removed of a turn's kind.
func RemovedOf(t *Turn) []string {
	if t.invoker == nil {
		return nil
	}
	return t.invoker.p.Settings.Removed
}

// MemoryOf returns where a turn remembers the stored fields that it has read, but that this program's Go types don't have.
func MemoryOf(t *Turn) *plain.Memory { return &t.unknown }

// EncodedMessageOf returns the message of a turn as it has arrived, with the fields that the program doesn't know.
func EncodedMessageOf(t *Turn) []byte { return t.request.Message.GetValue() }

// ItemsOf returns the items of a turn's key.
func ItemsOf(t *Turn) *items.Draft {
	switch tx := TxOf(t); {
	case t.draft != nil:
	case t.invoker != nil:
		t.draft = t.invoker.newDraft(tx, t.key)
	default:
		t.draft = items.NewDraft(tx, t.key, nil)
	}
	return t.draft
}

func (b *builder) newDraft(fork *store.Tx, key string) *items.Draft {
	return items.NewDraft(fork, key, func(name string) string { return string(b.p.Settings.Renames.CurrentName(name)) })
}

// clearItems removes all items of the key. It costs nothing in a partition that has none.
func (t *Turn) clearItems() {
	if !t.ended && (t.draft != nil || t.invoker != nil && items.Table.Len(t.invoker.tx) > 0) {
		ItemsOf(t).ClearAll()
	}
}

// end is called when the handler has returned. It returns the error of a failed operation on items, even if the handler
// has recovered from the panic.
func (t *Turn) end() error {
	t.ended, t.invoker = true, nil
	return t.draft.End()
}

// checkWrites refuses a turn's writes to items and tables if they are too large, or if older nodes can't apply them.
// Otherwise the Raft group would refuse the whole entry, with the turns of other callers.
func (b *builder) checkWrites(fork *store.Tx) error {
	for _, c := range fork.Changes() {
		if err := c.Check(); err != nil {
			return protocol.TooLarge("%v", err)
		}
		if level := c.Level(); b.level < level {
			return &partition.Error{Code: partition.CodeUnavailable, Message: fmt.Sprintf("the turn needs feature level %d: upgrade or remove all older nodes", level)}
		}
	}
	return nil
}
