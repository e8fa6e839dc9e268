package store

import "iter"

// Warm reports whether a turn of a key would probably run without waiting for the disk. requestID may
// be empty.
func (tx *Tx) Warm(key string, requestID []byte) bool {
	if tx.base == nil {
		return true
	}
	for d, at := range tx.reads(key, requestID) {
		if !d.Rows(tx).Warm(at) {
			return false
		}
	}
	return true
}

// Fetch reads what such a turn would. It blocks for the disk, and only fills the caches.
func (tx *Tx) Fetch(key string, requestID []byte) {
	for d, at := range tx.reads(key, requestID) {
		if d.fetch != nil {
			d.fetch(tx, d.Rows(tx), at)
		} else {
			d.Rows(tx).Get(at)
		}
	}
}

// reads iterates over the tables that a turn will probably read, with the position in each.
func (tx *Tx) reads(key string, requestID []byte) iter.Seq2[*Declaration, string] {
	return func(yield func(*Declaration, string) bool) {
		for _, d := range schema.tables {
			if d.reads == nil || d.Len(tx) == 0 {
				continue
			}
			if at, ok := d.reads(key, requestID); ok && !yield(d, at) {
				return
			}
		}
	}
}
