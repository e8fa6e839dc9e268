package store

import "github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"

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

// Keeps reports whether the cleanup of a split leaves a record in a partition that owns the keys in share. A new
// partition that the split is about to fill keeps no record.
func (d *Declaration) Keeps(share *keymap.Share, at string, encoded []byte) bool {
	return d.KeepsAll(share) || d.split.hasOwners() && share.Owns(d.owner(at, encoded))
}

// KeepsAll reports whether the partition keeps every record of the table, so that the cleanup after a
// split can skip it.
func (d *Declaration) KeepsAll(share *keymap.Share) bool {
	return !d.split.hasOwners() && share.GetFilledBy() == 0
}

// GoesTo reports whether a splitting partition forwards a valid change to the new partition, which gets the keys in
// child. Deletes aren't filtered by key: they don't name the record's owner, and do no harm where the record is
// missing.
func (x *Change) GoesTo(child *keymap.Share) bool {
	d := x.table()
	if put, ok := x.GetChange().(*Change_Put); ok {
		return d.GoesTo(child, d.position(put.Put), put.Put)
	}
	return d.split != Stays
}
