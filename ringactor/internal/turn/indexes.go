package turn

import (
	"bytes"
	"iter"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
)

// keysPerStep bounds the keys that one step of the upkeep or of a verification looks at.
const keysPerStep = 512

// Upkeep is what a leader remembers of its work on the indexes. All else is in the catalog. The zero value
// is the beginning of a term.
type Upkeep struct {
	// Each leader tries the keys with the mark Failed once, because its program may be a corrected one.
	// These are the last index and key that it has tried.
	index uint32
	key   string

	// Blocked says that the last step had to leave work undone: for lack of room, or because the app's
	// code may not run.
	Blocked bool
}

// UpkeepMs returns when [Batch.TendIndexes] next has work in a state: at nowMs or later, or indexes.Never.
func UpkeepMs(s *settings.Settings, tx *store.Tx, at Upkeep, level uint32, nowMs int64) int64 {
	catalog := indexes.CatalogOf(tx)
	if adopt(catalog, s, level, nowMs) || catalog.GetStamps().GetWalk() != nil || catalog.GetStamps().GetRemoving() {
		return nowMs
	}
	next := catalog.GetStamps().RemovalMs()
	for _, index := range catalog.GetIndexes() {
		if index.GetRemoving() || s.Indexes.Of(index) != nil && (index.GetWalk() != nil || at.nextMarked(tx, index) != "") {
			return nowMs
		}
		next = min(next, index.RemovalMs())
	}
	return next
}

func adopt(catalog *indexes.Catalog, s *settings.Settings, level uint32, nowMs int64) (changed bool) {
	changed = catalog.Adopt(s.Indexes, s.ExpireAfter > 0, nowMs)
	return level >= indexes.LevelSources && catalog.NameSources(s.Indexes) || changed
}

// nextMarked returns a key that is to be brought up to date in an index, "" if there is none.
func (u *Upkeep) nextMarked(tx *store.Tx, index *indexes.Index) string {
	for key := range indexes.Marked(tx, index.GetId(), indexes.Stale, "") {
		return key
	}
	if u.index > index.GetId() {
		return ""
	}
	after := ""
	if u.index == index.GetId() {
		after = u.key
	}
	for key := range indexes.Marked(tx, index.GetId(), indexes.Failed, after) {
		return key
	}
	return ""
}

// upkeep is one step of that work.
type upkeep struct {
	*Batch
	Upkeep
	r    *Request
	seen int // keys
}

// TendIndexes does the next step of making the indexes and the stamps follow the leader's program, and
// returns where to go on.
func (b *Batch) TendIndexes(r *Request, at Upkeep) Upkeep {
	if !b.hasWork() {
		return at
	}
	u, catalog := &upkeep{Batch: b, Upkeep: at, r: r}, b.catalog()
	u.Blocked = false
	before := records.Encode(catalog)
	adopt(catalog, &b.p.Settings, b.level, b.clockMs())
	u.catchUp()
	u.fill()
	u.stampAll()
	u.removeEntries()
	u.removeStamps()
	if !bytes.Equal(before, records.Encode(catalog)) {
		catalog.Store(b.tx)
	}
	return u.Upkeep
}

// goesOn reports whether the step may look at another key, and counts that. It always allows the first one.
func (u *upkeep) goesOn() bool {
	if u.seen > 0 && (u.seen >= u.p.Low.Int(lowered.StepRecords, keysPerStep) || u.leavesRest(u.r)) {
		return false
	}
	u.seen++
	return true
}

// grows is goesOn for work that adds records. write reports false if it has to wait.
func (u *upkeep) grows(write func() bool) bool {
	if a := u.allowance; u.Blocked || a.budget != nil && a.budget.Admit(uint64(max(a.growth, 0))) != nil {
		u.Blocked = true
		return false
	}
	if !u.goesOn() {
		return false
	}
	before := u.tx.Bytes()
	u.Blocked = !write()
	u.allowance.growth += u.tx.Bytes() - before
	return !u.Blocked
}

// refresh gives a key the entries of its state in all indexes that the program has. It reports false if
// the step has ended instead.
func (u *upkeep) refresh(key string, state []byte) bool {
	return u.grows(func() bool {
		if !u.base.Share.Owns(key) {
			state = nil
		}
		entries, ran := u.screenedEntriesOf(key, state)
		if !ran {
			return false
		}
		old := indexes.Table.Get(u.tx, key)
		for i, in := range entries {
			if in.GetMark() == indexes.Stale { // the program lacks the index, and the state is the same as before
				entries[i] = old.In(in.GetIndex())
			}
		}
		if len(state) > 0 {
			u.check(old, &indexes.Indexed{Indexes: entries})
		}
		indexes.Set(u.tx, key, entries)
		u.Derived.Refreshed++
		return true
	})
}

// check stops an index that is being checked from answering, once it turns out to have wrong entries.
func (u *upkeep) check(old, right *indexes.Indexed) {
	for _, index := range u.catalog().GetIndexes() {
		if got := old.In(index.GetId()); index.GetChecking() && got.GetMark() == indexes.Mark_MARK_NONE &&
			!slices.EqualFunc(got.GetTuples(), right.In(index.GetId()).GetTuples(), bytes.Equal) {
			index.Filled, index.Checking = false, false
		}
	}
}

func (u *upkeep) catchUp() {
	for _, index := range u.catalog().GetIndexes() {
		if u.p.Settings.Indexes.Of(index) == nil {
			continue
		}
		for key := u.nextMarked(u.tx, index); key != ""; key = u.nextMarked(u.tx, index) {
			isRetry := indexes.Table.Get(u.tx, key).In(index.GetId()).GetMark() == indexes.Failed
			if !u.refresh(key, keystates.Get(u.tx, key)) {
				return
			}
			if isRetry {
				u.index, u.key = index.GetId(), key
			}
		}
	}
}

// fill goes on with the walk that is furthest behind. A key gets the entries of all indexes at once, so
// the other walks join it when it reaches them.
func (u *upkeep) fill() {
	var walking []*indexes.Index
	for _, index := range u.catalog().GetIndexes() {
		if index.GetWalk() != nil && u.p.Settings.Indexes.Of(index) != nil {
			walking = append(walking, index)
		}
	}
	if len(walking) == 0 {
		return
	}
	last := slices.MinFunc(walking, func(a, b *indexes.Index) int { return strings.Compare(a.GetWalk().GetAfter(), b.GetWalk().GetAfter()) })
	walk := u.walk(last.GetWalk(), nextIndexed, u.refresh)
	for _, index := range walking {
		if walk == nil || index.GetWalk().GetAfter() < walk.GetAfter() {
			index.Walk, index.Filled = walk, index.GetFilled() || walk == nil
			index.Checking = index.GetChecking() && walk != nil
		}
	}
}

// stampAll lets the time of the keys begin that have not changed since the kind has had expiry.
func (u *upkeep) stampAll() {
	stamps := u.catalog().GetStamps()
	if stamps.GetWalk() == nil {
		return
	}
	stamps.Walk = u.walk(stamps.GetWalk(), items.NextKey, func(key string, _ []byte) bool {
		return u.grows(func() bool {
			if u.base.Share.Owns(key) && indexes.Stamps.Get(u.tx, key) == nil {
				indexes.Stamps.Put(u.tx, &indexes.Stamp{Key: key, TimeMs: u.clockMs()})
			}
			return true
		})
	})
}

// walk visits the next keys until visit returns false, and returns where to go on. That is nil at the end.
func (u *upkeep) walk(from *indexes.Walk, others nextKey, visit func(key string, state []byte) bool) *indexes.Walk {
	share := u.base.Share
	at := &indexes.Walk{After: from.GetAfter(), Done: from.DoneIn(share), Modulus: share.GetModulus()}
	for key, state := range keysAfter(u.tx, from.GetAfter(), others) {
		if !visit(key, state) {
			return at
		}
		at.After = key
		at.Done++
	}
	return nil
}

// nextKey returns the first key of some table that is not below from, and "" if there is none.
type nextKey func(tx *store.Tx, from string) string

func nextIndexed(tx *store.Tx, from string) string {
	key, _, _ := indexes.Table.Rows(tx).From(from)
	return key
}

// keysAfter iterates in order over the keys that have a state or are among others, with their states.
func keysAfter(tx *store.Tx, after string, others nextKey) iter.Seq2[string, []byte] {
	return keystates.With(tx, after+"\x00", func(from string) string { return others(tx, from) })
}

// removeEntries needs none of the app's code, because the record of a key says where its entries are.
func (u *upkeep) removeEntries() {
	for _, index := range u.catalog().GetIndexes() {
		if !index.GetRemoving() {
			continue
		}
		for key := indexes.AnyKey(u.tx, index.GetId()); key != ""; key = indexes.AnyKey(u.tx, index.GetId()) {
			if !u.goesOn() {
				return
			}
			isGone := func(in *indexes.Entries) bool { return in.GetIndex() == index.GetId() || !u.base.Share.Owns(key) }
			indexes.Set(u.tx, key, slices.DeleteFunc(indexes.Table.Get(u.tx, key).GetIndexes(), isGone))
		}
		u.catalog().Drop(index)
		u.index, u.key = 0, "" // its id may be used again
	}
}

func (u *upkeep) removeStamps() {
	if !u.catalog().GetStamps().GetRemoving() {
		return
	}
	for key := range indexes.Stamps.Rows(u.tx).Range("", "") {
		if !u.goesOn() {
			return
		}
		indexes.Stamps.Delete(u.tx, key)
	}
	u.catalog().Stamps = nil
}
