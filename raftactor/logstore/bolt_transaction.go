package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// transaction is one commit to the database. Two of them never run at the same time.
type transaction struct {
	first     uint64 // sequence number of records[0]
	records   []storedRecord
	drop      []uint64 // segments that nothing needs any longer
	extent    extent
	identity  *Identity // nil: unchanged
	features  *features // nil: unchanged
	complete  bool      // the database needs no journal afterwards
	journaled uint64    // last frame of the journal that the database contains afterwards
}

// newTransaction contains all pending records and then those of a batch, which may be empty.
func (s *bolt) newTransaction(batch *recordBatch) *transaction {
	x := s.index
	t := &transaction{complete: s.journal == nil, first: x.lastSeq + 1, drop: s.index.unusedSegments(), extent: extent{lastSegment: s.index.lastSegment(), lastSeq: x.lastSeq}}
	if s.journal != nil {
		t.journaled = s.journal.Last()
	}
	if len(s.pending.records) > 0 {
		t.first, t.records = s.pending.first, s.pending.withoutObsolete(x, len(s.pending.records))
	}
	for _, r := range batch.records {
		t.records = append(t.records, storedRecord{segment: batch.segment, body: r.body})
	}
	if n := len(batch.records); n > 0 {
		t.extent.lastSegment, t.extent.lastSeq = batch.segment, x.lastSeq+uint64(n)
	}
	if t.extent.firstSegment = t.extent.lastSegment; len(x.segments) > len(t.drop) {
		t.extent.firstSegment = x.segments[len(t.drop)].id
	}
	return t
}

// newPartialTransaction contains the first pending records, at least one. They must end with a frame. What it leaves out as obsolete may have become so by the other
// records, which the journal keeps.
func (s *bolt) newPartialTransaction(count int) *transaction {
	last := s.pending.records[count-1]
	drop := slices.DeleteFunc(s.index.unusedSegments(), func(id uint64) bool { return id >= last.segment })
	return &transaction{
		first: s.pending.first, records: s.pending.withoutObsolete(s.index, count), drop: drop, journaled: last.frame,
		extent: extent{firstSegment: s.index.segments[len(drop)].id, lastSegment: last.segment, lastSeq: s.pending.first + uint64(count) - 1},
	}
}

// run commits the transaction, synced.
func (t *transaction) run(db *bbolt.DB, commit func(*bbolt.Tx) error) error {
	tx, err := db.Begin(true)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if err := t.write(tx); err != nil {
		return err
	}
	if err := commit(tx); errors.Is(err, bolterrors.ErrMaxSizeReached) {
		return fmt.Errorf("%w in %s: free space on its disk", ErrNoSpace, db.Path())
	} else if err != nil {
		return fmt.Errorf("commit to the log store: %w", err)
	}
	return nil
}

func (t *transaction) write(tx *bbolt.Tx) error {
	if err := t.putRecords(tx); err != nil {
		return err
	}
	for _, old := range t.drop {
		if err := tx.DeleteBucket(segmentName(old)); err != nil {
			return err
		}
	}
	meta := tx.Bucket(metaBucket)
	if meta == nil {
		return pageDamage("bucket meta is missing")
	}
	if t.identity != nil {
		if err := meta.Put(identityKey, encodeIdentity(*t.identity)); err != nil {
			return err
		}
	}
	if err := t.writeFormat(meta); err != nil {
		return err
	}
	return errors.Join(meta.Delete(oldExtentKey), meta.Put(extentKey, t.extent.encode()))
}

func (t *transaction) writeFormat(meta *bbolt.Bucket) error {
	format := uint32(journalFormat)
	err := meta.Put(journalKey, sealMeta(binary.BigEndian.AppendUint64(nil, t.journaled)))
	if t.complete {
		format, err = completeFormat, meta.Delete(journalKey)
	}
	if t.features != nil {
		err = errors.Join(err, meta.Put(featuresKey, t.features.encode()))
	}
	if meta.Get(featuresKey) != nil {
		format = featuresFormat
	}
	return errors.Join(err, meta.Put(formatKey, sealMeta(binary.BigEndian.AppendUint32(nil, format))))
}

func (t *transaction) putRecords(tx *bbolt.Tx) error {
	var bucket *bbolt.Bucket
	for i, r := range t.records {
		if i == 0 || r.segment != t.records[i-1].segment {
			var err error
			if bucket, err = tx.CreateBucketIfNotExists(segmentName(r.segment)); err != nil {
				return err
			}
			bucket.FillPercent = 1
		}
		to, key := bucket, seqKey(t.first+uint64(i))
		if len(r.body) > smallRecord {
			var err error
			if to, err = bucket.CreateBucket(key); err != nil {
				return err
			}
			key = recordKey
		}
		if err := to.Put(key, r.body); err != nil {
			return err
		}
	}
	return nil
}
