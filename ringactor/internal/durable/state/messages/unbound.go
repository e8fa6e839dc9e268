package messages

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// unbound counts the messages in the outbox that name a kind but not its id. They can't be sent until a log entry has
// added the id. Stored format, in the heads of checkpoints: the count as a varint, and then the name.
type unbound struct {
	count uint64
	kind  string
}

var unboundTable = store.DeclareResident(func(u *unbound) string { return u.kind },
	store.Format[*unbound]{Kind: 22, Rank: 12, Family: store.Derived})

// HasUnbound reports whether the outbox has messages to a kind that are addressed only by its name, and not yet by its id.
func HasUnbound(tx *store.Tx, kind string) bool { return unboundTable.Get(tx, kind) != nil }

func countUnbound(tx *store.Tx, kind string, change int64) {
	if old := unboundTable.Get(tx, kind); old != nil {
		change += int64(old.count)
	}
	if change > 0 {
		unboundTable.Put(tx, &unbound{uint64(change), kind})
	} else {
		unboundTable.Delete(tx, kind)
	}
}

func (u *unbound) SizeVT() int { return protowire.SizeVarint(u.count) + len(u.kind) }

func (u *unbound) MarshalToSizedBufferVT(b []byte) (int, error) {
	return len(append(records.AppendNumbers(b[:0], u.count), u.kind...)), nil
}

func (u *unbound) UnmarshalVT(encoded []byte) error {
	name, err := records.Numbers(encoded, &u.count)
	u.kind = string(name)
	return err
}
