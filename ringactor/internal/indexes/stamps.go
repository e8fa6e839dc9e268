package indexes

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/table"
)

// timeBytes is the length of the time with which a position in byTime begins.
const timeBytes = 8

var (
	// Stamps has a record for each key with a state or items. It has the time of the change and not that of
	// the expiry, so another setting applies to all keys at once. Its position is the key.
	Stamps = store.Declare(store.Spec[*Stamp]{
		ID: 144, Key: (*Stamp).GetKey, OwnerAt: func(key string) string { return key }, Indexes: []*store.Index[*Stamp]{byTime},
		Reads: func(key string, _ []byte) (string, bool) { return key, true },
	})
	byTime = &store.Index[*Stamp]{ID: 145, Key: func(x *Stamp) (string, bool) { return positionOfStamp(x.GetTimeMs(), x.GetKey()), true }}
)

func positionOfStamp(timeMs int64, key string) string {
	return make(table.Key, 0, timeBytes).Int(timeMs).With(key)
}

// Oldest iterates over the stamps after one, which may be nil, in the order of their times.
func Oldest(tx *store.Tx, after *Stamp) iter.Seq[*Stamp] {
	from := ""
	if after != nil {
		from = positionOfStamp(after.GetTimeMs(), after.GetKey()) + "\x00"
	}
	all := byTime.Rows(tx).Range("", from)
	return func(yield func(*Stamp) bool) {
		all(func(at string, _ []byte) bool { return yield(&Stamp{Key: at[timeBytes:], TimeMs: table.Int(at)}) })
	}
}
