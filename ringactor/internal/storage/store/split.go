package store

import "github.com/hupe1980/rivven-cluster/ringactor/internal/wire/keymap"

// GoesTo reports whether a split copies a record to the child partition, given the keys that the child owns.
func (d *Declaration) GoesTo(child *keymap.Share, at string, encoded []byte) bool {
	if !d.split.hasOwners() {
		return d.split == Both
	}
	owner := d.owner(at, encoded)
	if owner == "" {
		return d.split == FollowsOrBoth
	}
	return child.Owns(owner)
}

// Keeps reports whether a partition with a share keeps a record. A child that is about to be filled
// keeps none.
func (d *Declaration) Keeps(share *keymap.Share, at string, encoded []byte) bool {
	return d.KeepsAll(share) || d.split.hasOwners() && share.Owns(d.owner(at, encoded))
}

// KeepsAll reports whether the partition keeps every record of the table, so that the cleanup after a
// split can skip it.
func (d *Declaration) KeepsAll(share *keymap.Share) bool {
	return !d.split.hasOwners() && share.GetFilledBy() == 0
}

// GoesTo reports whether a valid change is passed on to a child that is being filled. A delete doesn't
// name an owner, and does no harm where its record is missing.
func (x *Change) GoesTo(child *keymap.Share) bool {
	d := x.table()
	if put, ok := x.GetChange().(*Change_Put); ok {
		return d.GoesTo(child, d.position(put.Put), put.Put)
	}
	return d.split != Stays
}
