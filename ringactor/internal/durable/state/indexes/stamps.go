package indexes

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

var (
	// Stamps has a record for each key with a state or items. A stamp stores when the key changed and not when it
	// expires, so a new setting applies to all keys at once. A record's position is the key.
	Stamps = store.Declare(store.Spec[*Stamp]{
		ID: 144, Key: (*Stamp).GetKey, OwnerAt: func(key string) string { return key }, Indexes: []*store.Index[*Stamp]{byTime},
		Reads: func(key string, _ []byte) (string, bool) { return key, true },
	})
	byTime = &store.Index[*Stamp]{ID: 145, Key: func(x *Stamp) (string, bool) { return table.AtTime(x.GetTimeMs(), x.GetKey()), true }}
)

// OldestStamps iterates over the stamps after a given stamp, which may be nil, in the order of their times.
func OldestStamps(tx *store.Tx, after *Stamp) iter.Seq[*Stamp] {
	from := ""
	if after != nil {
		from = table.AtTime(after.GetTimeMs(), after.GetKey()) + "\x00"
	}
	all := byTime.Rows(tx).Times(from)
	return func(yield func(*Stamp) bool) {
		all(func(timeMs int64, key string) bool { return yield(&Stamp{Key: key, TimeMs: timeMs}) })
	}
}
