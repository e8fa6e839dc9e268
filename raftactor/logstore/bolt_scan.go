package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"hash/crc32"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
)

// The root of the file has a bucket "meta" and a bucket for each segment, named 's' and the segment's id in big endian. The keys of a segment
// are sequence numbers in big endian, consecutive over all segments. A record of up to smallRecord bytes is stored as the value. A larger one
// has a bucket of its own with the single key "r", because bbolt rewrites the neighbours of a value in the same leaf.
//
// "meta" holds format, identity and extent, each with a CRC-32C. The extent says which segments and records exist, so that a missing one is
// noticed. Every transaction updates it.
//
// While the store is open, and after a crash, the database may need the journal. Then it has the key "journal" too, the number of the last frame that the
// database contains, and format 2, because older versions would ignore the journal. A store that was closed has format 1.
//
// A database with the key "features" has format 3 instead of either. The releases up to 0.12 ignore that key, but refuse the format.
const (
	completeFormat = 1
	journalFormat  = 2
	featuresFormat = 3
	smallRecord    = 2048
)

// These names are part of the stored format. Never change them.
var (
	metaBucket  = []byte("meta")
	featuresKey = []byte("features")
	formatKey   = []byte("format")
	identityKey = []byte("identity")
	extentKey   = []byte("extent")
	journalKey  = []byte("journal")
	recordKey   = []byte("r")

	// oldExtentKey is the name of the extent in files of version ed7cc7e. The first transaction
	// replaces it.
	oldExtentKey = []byte("tail")
)

func segmentName(id uint64) []byte { return binary.BigEndian.AppendUint64([]byte{'s'}, id) }

func seqKey(seq uint64) []byte { return binary.BigEndian.AppendUint64(nil, seq) }

func sealMeta(body []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(nil, crc32.Checksum(body, recordTable)), body...)
}

func openMeta(key, value []byte) ([]byte, error) {
	if len(value) < 4 || binary.LittleEndian.Uint32(value) != crc32.Checksum(value[4:], recordTable) {
		return nil, pageDamage("%q has a wrong checksum", key)
	}
	return value[4:], nil
}

// extent says which segments and records the file must have.
type extent struct{ firstSegment, lastSegment, lastSeq uint64 }

func (t extent) encode() []byte {
	body := binary.BigEndian.AppendUint64(nil, t.firstSegment)
	body = binary.BigEndian.AppendUint64(body, t.lastSegment)
	return sealMeta(binary.BigEndian.AppendUint64(body, t.lastSeq))
}

func encodeIdentity(id Identity) []byte {
	body := append([]byte(nil), id.DirectoryID[:]...)
	body = binary.BigEndian.AppendUint64(body, id.NodeID)
	body = binary.BigEndian.AppendUint64(body, id.Generation)
	body = binary.AppendUvarint(body, uint64(len(id.ClusterID)))
	body = append(body, id.ClusterID...)
	body = binary.AppendUvarint(body, uint64(len(id.InitialConfig)))
	return sealMeta(append(body, id.InitialConfig...))
}

func decodeIdentity(body []byte) (Identity, error) {
	r := recordReader{rest: body}
	var id Identity
	fixed := r.bytes(32)
	if r.err == nil {
		id.DirectoryID, _ = actors.IDFromBytes(fixed[:16])
		id.NodeID, id.Generation = binary.BigEndian.Uint64(fixed[16:]), binary.BigEndian.Uint64(fixed[24:])
	}
	id.ClusterID = string(r.bytes(r.uint()))
	if config := r.bytes(r.uint()); len(config) > 0 {
		id.InitialConfig = append([]byte(nil), config...)
	}
	if r.err != nil || len(r.rest) > 0 || id.DirectoryID.IsZero() {
		return id, pageDamage("the identity is malformed")
	}
	return id, nil
}

// fileScan collects the content of the file when it is opened.
type fileScan struct {
	index     *index
	identity  Identity
	level     uint32 // the recorded feature level, or 0
	tail      extent
	journaled uint64 // last frame of the journal that the database contains
	found     map[string]bool
}

// scanFile reads and verifies the whole file. The caller adds the records of the journal and then calls finishReplay.
func scanFile(path string, maxTail int) (*fileScan, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	s := &fileScan{index: newIndex(maxTail), found: make(map[string]bool)}
	return s, s.read(file, info.Size())
}

// read verifies the pages before bbolt opens the file, because bbolt panics at damaged ones, partly in a goroutine of its own.
func (s *fileScan) read(file io.ReaderAt, size int64) error {
	pages, err := boltfile.Open(file, size)
	if err == nil {
		err = pages.Root(func(key, value []byte, bucket bool) error { return s.root(pages, key, value, bucket) })
	}
	var damage *boltfile.DamageError
	switch {
	case errors.As(err, &damage):
		return pageDamage("%v", damage)
	case err != nil:
		return err
	}
	return s.check()
}

func pageDamage(format string, args ...any) error {
	return &DamageError{Detail: "database file: " + fmt.Sprintf(format, args...)}
}

func (s *fileScan) root(pages *boltfile.Pages, key, value []byte, bucket bool) error {
	switch {
	case !bucket:
		return pageDamage("unknown key %x", key)
	case string(key) == string(metaBucket):
		return pages.Bucket(value, s.meta)
	case len(key) != 9 || key[0] != 's' || !s.found[string(extentKey)]:
		return pageDamage("unknown bucket %x", key)
	}
	id := binary.BigEndian.Uint64(key[1:])
	if n := len(s.index.segments); n > 0 && id != s.index.segments[n-1].id+1 {
		return pageDamage("segment %d follows segment %d", id, s.index.segments[n-1].id)
	}
	seg := &segment{id: id}
	s.index.segments = append(s.index.segments, seg)
	return pages.Bucket(value, func(key, value []byte, bucket bool) error { return s.record(pages, seg, key, value, bucket) })
}

func (s *fileScan) meta(key, value []byte, bucket bool) error {
	if bucket {
		return pageDamage("unknown bucket %q", key)
	}
	body, err := openMeta(key, value)
	if err != nil {
		return err
	}
	if string(key) == string(oldExtentKey) {
		key = extentKey
	}
	s.found[string(key)] = true
	switch string(key) {
	case string(featuresKey):
		s.level, err = checkFeatures(body)
		return err
	case string(formatKey):
		if len(body) != 4 {
			return pageDamage("the format is malformed")
		}
		if format := binary.BigEndian.Uint32(body); format > featuresFormat {
			return fmt.Errorf("%w: format %d, this version reads up to %d: run the version that wrote it, or a newer one", ErrNewerFormat, format, featuresFormat)
		}
	case string(identityKey):
		s.identity, err = decodeIdentity(body)
		return err
	case string(extentKey):
		if len(body) != 24 {
			return pageDamage("the extent is malformed")
		}
		s.tail = extent{binary.BigEndian.Uint64(body), binary.BigEndian.Uint64(body[8:]), binary.BigEndian.Uint64(body[16:])}
	case string(journalKey):
		if len(body) != 8 {
			return pageDamage("the end of the journal is malformed")
		}
		s.journaled = binary.BigEndian.Uint64(body)
	}
	return nil
}

func (s *fileScan) record(pages *boltfile.Pages, seg *segment, key, value []byte, bucket bool) error {
	if len(key) != 8 {
		return pageDamage("key %x in segment %d", key, seg.id)
	}
	seq := binary.BigEndian.Uint64(key)
	if s.index.lastSeq != 0 && seq != s.index.lastSeq+1 {
		return pageDamage("record %d of segment %d follows record %d", seq, seg.id, s.index.lastSeq)
	}
	s.index.lastSeq = seq
	if !bucket {
		return s.ops(seg, seq, value)
	}
	got := 0
	err := pages.Bucket(value, func(key, value []byte, bucket bool) error {
		if got++; got > 1 || bucket || string(key) != string(recordKey) {
			return pageDamage("record %d of segment %d has an unknown key %x", seq, seg.id, key)
		}
		return s.ops(seg, seq, value)
	})
	if err == nil && got == 0 {
		return pageDamage("record %d of segment %d is empty", seq, seg.id)
	}
	return err
}

func (s *fileScan) ops(seg *segment, seq uint64, value []byte) error {
	seg.bytes += uint64(len(value))
	err := decodeRecord(value, seg.id, seq, s.index.replay)
	if err != nil && !errors.Is(err, ErrNewerFormat) {
		return &DamageError{Detail: err.Error()}
	}
	return err
}

func (s *fileScan) check() error {
	for _, key := range [][]byte{formatKey, identityKey, extentKey} {
		if !s.found[string(key)] {
			return pageDamage("%q is missing", key)
		}
	}
	have := extent{lastSeq: s.index.lastSeq}
	if n := len(s.index.segments); n > 0 {
		have.firstSegment, have.lastSegment = s.index.segments[0].id, s.index.segments[n-1].id
	}
	if have != s.tail {
		return pageDamage("segments %d to %d up to record %d, want %d to %d up to %d",
			have.firstSegment, have.lastSegment, have.lastSeq, s.tail.firstSegment, s.tail.lastSegment, s.tail.lastSeq)
	}
	return nil
}
