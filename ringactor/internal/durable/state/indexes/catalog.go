package indexes

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

const (
	// Grace is how long a partition keeps an index that its leader's program doesn't declare. A leader can't tell an
	// index that was removed from one that a deployment has not yet brought to its node.
	Grace = time.Hour
	// maxKept is the number of indexes above which undeclared indexes are removed without waiting for Grace, so that
	// all entries of a key still fit into one record.
	maxKept = 3 * MaxDeclared
	// Never is the time of work that is not planned.
	Never = math.MaxInt64
)

// catalogs stores the partition's catalog of indexes, as its only record.
var catalogs = store.Declare(store.Spec[*Catalog]{ID: 143, Key: func(*Catalog) string { return catalogAt }, Split: store.Both})

const catalogAt = "c"

// HasCatalog reports whether a partition maintains any index or expiry stamps.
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

// Find returns the given version of an index, or nil if the catalog lacks it or is removing it.
func (x *Catalog) Find(name string, version, stateVersion uint32) *Index {
	for _, index := range x.GetIndexes() {
		if index.GetName() == name && index.GetVersion() == version && index.isFor(stateVersion) && !index.GetRemoving() {
			return index
		}
	}
	return nil
}

// isFor reports whether the index was computed from the given version of the state. An index that has recorded no
// version matches all.
func (x *Index) isFor(stateVersion uint32) bool {
	return x.GetStateVersion() == 0 || x.GetStateVersion() == stateVersion
}

// NameSources records the program's state version in each declared index that has none yet, and reports whether it
// changed any. The entries of such an index may be older than a migration, so it schedules a pass over all keys that
// checks them.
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

// Adopt updates the catalog to match the indexes that a program declares, and reports whether it changed anything.
// expires says that the program lets keys expire, and so needs stamps.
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
	// Expiry may be turned on again while its stamps are being removed. The remaining stamps are still correct, because
	// during the removal every change of a key deletes its stamp.
	if expires && (x.Stamps == nil || x.Stamps.Removing) {
		x.Stamps, changed = &Index{Walk: &Walk{}}, true
	}
	return x.Stamps != nil && x.Stamps.follow(expires, false, nowMs) || changed
}

// freeID returns the id for a new index. Reusing the id of a removed index is safe, because an index leaves the catalog
// only after all its entries are gone.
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

// RemovalMs returns when an index that the program no longer declares is to be removed, or Never. x may be nil.
func (x *Index) RemovalMs() int64 {
	if x == nil || x.UnknownSinceMs == nil {
		return Never
	}
	return x.GetUnknownSinceMs() + Grace.Milliseconds()
}

// Drop removes an index from the catalog. All its entries must have been deleted.
func (x *Catalog) Drop(index *Index) {
	x.Indexes = slices.DeleteFunc(slices.Clone(x.Indexes), func(other *Index) bool { return other == index })
}

// DoneIn estimates how many of the keys that the partition now owns this pass over the keys has visited. It halves the
// stored count for each split since the count was written.
func (x *Walk) DoneIn(share *keymap.Share) uint64 {
	now := uint64(share.GetModulus())
	if now == 0 {
		return x.GetDone()
	}
	return x.GetDone() * cmp.Or(uint64(x.GetModulus()), now/2) / now
}
