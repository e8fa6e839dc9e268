package statefile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// Stored format: a paged file is a bbolt file with two buckets. Each value begins with the CRC-32C of its key and
// its data, in little endian.
//
// "records" has the records, and an empty one at each of stored.Lowest and stored.Highest.
//
// "head" has one value, under the key "head": the magic with the format's version; the number of
// records, their bytes and the sum of their checksums, 8 bytes each; and the caller's head.
const (
	recordsBucket = "records"
	headBucket    = "head"
	headKey       = "head"
	magic         = "RVSTAT01"

	checksumBytes = 4
	totalsBytes   = 24
	// elementBytes is what bbolt needs for a record beside its key and its value.
	elementBytes = 16
)

// maxHeight is more than any tree has: a branch has at least two children.
const maxHeight = 48

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// totals sums up the records of a file, without the two that mark its ends.
type totals struct {
	count uint64
	bytes uint64
	sum   uint64
}

// pagedFile reads the last commit of a paged file. It doesn't use bbolt, which trusts every page: a damaged branch
// would look like missing records, or end the process.
type pagedFile struct {
	data   io.ReaderAt
	commit *boltfile.Commit
	head   []byte
	totals totals
}

func openPaged(data io.ReaderAt, size int64) (*pagedFile, error) {
	commit, err := boltfile.LastCommit(data, size)
	if err != nil {
		return nil, err
	}
	f := &pagedFile{data: data, commit: commit}
	leaf, err := f.root(headBucket)
	if err != nil {
		return nil, err
	}
	if !leaf.Leaf() || leaf.Len() != 1 || string(leaf.Key(0)) != headKey || checkRecords(leaf) != nil {
		return nil, errors.New("the head is damaged")
	}
	value := leaf.Value(0)[checksumBytes:]
	head, hasMagic := bytes.CutPrefix(value, []byte(magic))
	if !hasMagic || len(head) < totalsBytes {
		return nil, fmt.Errorf("%w: the state file has format %.8q, this version reads %q", logbase.ErrNewerFormat, value, magic)
	}
	u64 := binary.LittleEndian.Uint64
	f.totals = totals{count: u64(head), bytes: u64(head[8:]), sum: u64(head[16:])}
	f.head = head[totalsBytes:]
	return f, nil
}

func (f *pagedFile) root(bucket string) (boltfile.Page, error) {
	id, inline, err := f.commit.Bucket(f.data, bucket)
	if err != nil || inline != nil {
		return inline, err
	}
	return f.commit.Load(f.data, id)
}

// recordBytes returns the sum of stored.SizeOf over all records.
func (f *pagedFile) recordBytes() uint64 {
	overhead := uint64(elementBytes + checksumBytes - stored.SizeOf(0, 0))
	return f.totals.bytes - f.totals.count*overhead
}

// errStopped ends a scan whose visitor wants no more records.
var errStopped = errors.New("the scan was stopped")

// scan visits all records in the order of their keys. They are the written ones only if it returns nil, because a
// page that is missing or outdated may show only in the totals at the end.
func (f *pagedFile) scan(visit func(stored.Change) bool) error {
	root, err := f.root(recordsBucket)
	if err != nil {
		return err
	}
	var found totals
	var previous []byte
	err = f.walk(root, 0, func(key, value []byte) error {
		if previous != nil && bytes.Compare(previous, key) >= 0 {
			return errors.New("the records are out of order")
		}
		previous = key
		if string(key) == stored.Lowest || string(key) == stored.Highest {
			return nil
		}
		found.count++
		found.bytes += uint64(elementBytes + len(key) + len(value))
		found.sum += uint64(binary.LittleEndian.Uint32(value))
		if !visit(stored.Change{Key: string(key), Value: value[checksumBytes:]}) {
			return errStopped
		}
		return nil
	})
	if err == nil && found != f.totals {
		err = fmt.Errorf("the records add up to %+v, but %+v were written", found, f.totals)
	}
	return err
}

// walk visits the keys and stored values below a page.
func (f *pagedFile) walk(page boltfile.Page, depth int, visit func(key, value []byte) error) error {
	if page.Leaf() {
		err := checkRecords(page)
		for i := 0; i < page.Len() && err == nil; i++ {
			err = visit(page.Key(i), page.Value(i))
		}
		return err
	}
	if depth == maxHeight {
		return errors.New("the branches form a cycle")
	}
	for i := range page.Len() {
		child, err := f.commit.Load(f.data, page.Child(i))
		if err == nil {
			err = f.walk(child, depth+1, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func checkRecords(leaf boltfile.Page) error {
	for i := range leaf.Len() {
		value := leaf.Value(i)
		if leaf.IsBucket(i) || len(value) < checksumBytes {
			return errors.New("a record has no checksum")
		}
		sum := crc32.Update(crc32.Checksum(leaf.Key(i), castagnoli), castagnoli, value[checksumBytes:])
		if sum != binary.LittleEndian.Uint32(value) {
			return errors.New("a record has a wrong checksum")
		}
	}
	return nil
}
