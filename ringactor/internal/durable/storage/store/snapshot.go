package store

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
)

// Write adds all records to a snapshot. It reports whether their hashes add up to the state's digests, which finds
// damage in a checkpoint before another replica receives the damaged records.
func (tx *Tx) Write(out *records.Writer) (sound bool) {
	var digests [families]uint64
	for _, d := range schema.tables {
		switch {
		case d.family == Derived:
		case d.resident:
			digests[d.family] += tx.writeResident(out, d)
		default:
			digests[d.family] += d.Rows(tx).Write(out, d.kind)
		}
	}
	for f, digest := range digests[:Derived] {
		if digest != tx.sums[f].Digest {
			return false
		}
	}
	return true
}

func (tx *Tx) writeResident(out *records.Writer, d *Declaration) (digest uint64) {
	for _, r := range tree.Of(tx.resident[d.slot]).All() {
		encoded := records.Encode(r)
		out.WriteEncoded(d.kind, encoded)
		digest += records.HashEncoded(d.kind, encoded)
	}
	return digest
}

// Load adds a record that Write has written. Errors wrap records.ErrInvalid.
func (tx *Tx) Load(kind byte, encoded []byte) error {
	return tx.load(kind, encoded, func(d *Declaration) bool { return d.family != Derived })
}

func (tx *Tx) load(kind byte, encoded []byte, may func(*Declaration) bool) error {
	for _, d := range schema.tables {
		if d.kind != kind || !may(d) {
			continue
		}
		if taken, err := d.load(tx, encoded); taken || err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: a record has the unknown kind %d", records.ErrInvalid, kind)
}

// Kind returns the byte that tags the table's records in snapshots.
func (d *Declaration) Kind() byte { return d.kind }

// Totals returns the record count and the digest of the plain tables, for the last record of a snapshot. It returns nil
// if they are empty.
func (tx *Tx) Totals() *Totals {
	count := 0
	for _, d := range schema.plain {
		count += d.Len(tx)
	}
	if count == 0 {
		return nil
	}
	return &Totals{Records: uint64(count), Digest: tx.sums[Plain].Digest}
}
