package indexes

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/keymap"
)

const (
	// Grace is for how long an index stays that the leaders' programs lack. A leader can't tell an index
	// that was removed from one that a deployment has not yet brought to its node.
	Grace = time.Hour
	// maxKept is the number of indexes above which there is no grace, so that all entries of a key fit
	// into one record.
	maxKept = 3 * MaxDeclared
	// Never is the time of work that is not planned.
	Never = math.MaxInt64
)

// catalogs has one record at most.
var catalogs = store.Declare(store.Spec[*Catalog]{ID: 143, Key: func(*Catalog) string { return catalogAt }, Split: store.Both})

const catalogAt = "c"

// HasCatalog reports whether a partition derives anything.
func HasCatalog(tx *store.Tx) bool { return catalogs.Len(tx) > 0 }

// CatalogOf returns a copy of the catalog, which may be empty.
func CatalogOf(tx *store.Tx) *Catalog { return cmp.Or(catalogs.Get(tx, catalogAt), &Catalog{}) }

// Store replaces the catalog of a partition.
func (x *Catalog) Store(tx *store.Tx) {
	if len(x.GetIndexes()) == 0 && x.GetStamps() == nil {
		catalogs.Delete(tx, catalogAt)
	} else {
		catalogs.Put(tx, x)
	}
}

// Find returns nil unless the catalog has this version of an index, and is not removing it.
func (x *Catalog) Find(name string, version, stateVersion uint32) *Index {
	for _, index := range x.GetIndexes() {
		if index.GetName() == name && index.GetVersion() == version && index.isFor(stateVersion) && !index.GetRemoving() {
			return index
		}
	}
	return nil
}

// isFor reports whether an index has the entries for a version of the state. One that doesn't know serves all.
func (x *Index) isFor(stateVersion uint32) bool {
	return x.GetStateVersion() == 0 || x.GetStateVersion() == stateVersion
}

// NameSources gives the indexes of a program its version of the state, and reports whether that has changed
// any. A migration may have come after the entries of such an index, so a walk checks them.
func (x *Catalog) NameSources(declared *Declared) (changed bool) {
	for _, index := range x.GetIndexes() {
		if index.GetStateVersion() != 0 || declared.Of(index) == nil {
			continue
		}
		index.StateVersion, changed = declared.StateVersion(), true
		if index.GetStateVersion() > 1 {
			index.Walk, index.Checking = &Walk{}, index.GetFilled()
		}
	}
	return changed
}

// Adopt makes a catalog follow a program, and reports whether it has changed. expires says that the
// program wants stamps.
func (x *Catalog) Adopt(declared *Declared, expires bool, nowMs int64) (changed bool) {
	for _, def := range declared.List() {
		if x.Find(def.Name, def.Version, declared.StateVersion()) == nil {
			x.Indexes = append(x.Indexes, &Index{Id: x.freeID(), Name: def.Name, Version: def.Version, Walk: &Walk{}})
			changed = true
		}
	}
	crowded := len(x.Indexes) > maxKept
	for _, index := range x.Indexes {
		changed = index.follow(declared.Of(index) != nil, crowded, nowMs) || changed
	}
	// The stamps that a removal has left are right, because a change removes the stamp of its key.
	if expires && (x.Stamps == nil || x.Stamps.Removing) {
		x.Stamps, changed = &Index{Walk: &Walk{}}, true
	}
	return x.Stamps != nil && x.Stamps.follow(expires, false, nowMs) || changed
}

// freeID can be that of an earlier index, because one leaves the catalog only after all its entries.
func (x *Catalog) freeID() uint32 {
	if n := len(x.Indexes); n > 0 {
		return x.Indexes[n-1].GetId() + 1
	}
	return 1
}

func (x *Index) follow(known, crowded bool, nowMs int64) (changed bool) {
	switch {
	case x.Removing, known && x.UnknownSinceMs == nil:
		return false
	case known:
		x.UnknownSinceMs = nil
	case crowded || nowMs >= x.RemovalMs():
		x.Removing, x.Walk, x.UnknownSinceMs = true, nil, nil
	case x.UnknownSinceMs == nil:
		x.UnknownSinceMs = &nowMs
	default:
		return false
	}
	return true
}

// RemovalMs returns when the grace of an index ends, or Never. x may be nil.
func (x *Index) RemovalMs() int64 {
	if x == nil || x.UnknownSinceMs == nil {
		return Never
	}
	return x.GetUnknownSinceMs() + Grace.Milliseconds()
}

// Drop takes an index out whose removal is complete.
func (x *Catalog) Drop(index *Index) {
	x.Indexes = slices.DeleteFunc(slices.Clone(x.Indexes), func(other *Index) bool { return other == index })
}

// DoneIn estimates how many keys of a share a walk has passed. Each split takes half of them away.
func (x *Walk) DoneIn(share *keymap.Share) uint64 {
	now := uint64(share.GetModulus())
	if now == 0 {
		return x.GetDone()
	}
	return x.GetDone() * cmp.Or(uint64(x.GetModulus()), now/2) / now
}
