package statefile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// Stored format. A file has two buckets. Each value begins with the CRC-32C of its key and its
// data, in little endian.
//
// "records" has the records, and an empty one at each of stored.Lowest and stored.Highest. So a
// search that finds no neighbour has met damage.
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

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(key, data []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, data)
}

// seal returns the value with which data is stored.
func seal(key, data []byte) []byte {
	value := make([]byte, 0, checksumBytes+len(data))
	return append(binary.LittleEndian.AppendUint32(value, checksum(key, data)), data...)
}

func checkRecords(leaf boltfile.Page) error {
	for i := range leaf.Len() {
		value := leaf.Value(i)
		if leaf.IsBucket(i) || len(value) < checksumBytes || binary.LittleEndian.Uint32(value) != checksum(leaf.Key(i), value[checksumBytes:]) {
			return errors.New("a record has a wrong checksum")
		}
	}
	return nil
}

// totals sums up records.
type totals struct {
	count uint64
	bytes uint64
	sum   uint64
}

// ofRecord returns the totals of one record with its stored value.
func ofRecord(key, value []byte) totals {
	return totals{1, uint64(elementBytes + len(key) + len(value)), uint64(binary.LittleEndian.Uint32(value))}
}

func (t totals) plus(o totals) totals {
	return totals{t.count + o.count, t.bytes + o.bytes, t.sum + o.sum}
}
func (t totals) minus(o totals) totals {
	return totals{t.count - o.count, t.bytes - o.bytes, t.sum - o.sum}
}

func encodeHead(t totals, head []byte) []byte {
	data := []byte(magic)
	for _, n := range [...]uint64{t.count, t.bytes, t.sum} {
		data = binary.LittleEndian.AppendUint64(data, n)
	}
	return seal([]byte(headKey), append(data, head...))
}

// decodeHead reads the only leaf of the head's bucket.
func decodeHead(leaf boltfile.Page) (totals, []byte, error) {
	if !leaf.Leaf() || leaf.Len() != 1 || string(leaf.Key(0)) != headKey || checkRecords(leaf) != nil {
		return totals{}, nil, errors.New("the head is damaged")
	}
	data := leaf.Value(0)[checksumBytes:]
	if len(data) < len(magic)+totalsBytes || string(data[:len(magic)]) != magic {
		return totals{}, nil, fmt.Errorf("%w: the state file has format %.8q, this version reads %q", logbase.ErrNewerFormat, data, magic)
	}
	data, u64 := data[len(magic):], binary.LittleEndian.Uint64
	return totals{u64(data), u64(data[8:]), u64(data[16:])}, data[totalsBytes:], nil
}
