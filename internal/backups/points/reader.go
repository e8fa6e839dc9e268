package points

import (
	"context"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"iter"

	"github.com/cespare/xxhash/v2"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
)

var dataTable = crc64.MakeTable(crc64.ECMA)

// Reader reads the chains of a point, and checks all that it returns. Its errors wrap [ErrMissing],
// [ErrDamaged], packing.ErrNoKey or packing.ErrWrongKey, or are those of the bucket.
type Reader struct {
	*Manifest
	Point Point

	Keys packing.Keys
	// Parallel is the most extents that are read at a time. Above 1, that takes goroutines.
	Parallel int
	// Progress, if set, is told the bytes of each extent, which add up to [Chain.Bytes] and [Log.PlainBytes].
	// It is called concurrently if several logs are read at once.
	Progress func(bytes int64)

	bucket bucket.Bucket
}

// Bucket returns the bucket that has the point.
func (r *Reader) Bucket() bucket.Bucket { return r.bucket }

// Open reads the manifest of a point. An error may also wrap [ErrNewerFormat].
func Open(ctx context.Context, b bucket.Bucket, p Point) (*Reader, error) {
	if p.Size <= 0 {
		return nil, fmt.Errorf("%s: %w: it is missing or empty", p.path(), ErrDamaged)
	}
	if p.Size > packing.MaxPlain {
		return nil, fmt.Errorf("%s: %w: it has %d bytes", p.path(), ErrDamaged, p.Size)
	}
	data, err := get(ctx, b, p.path(), 0, p.Size)
	if err != nil {
		return nil, err
	}
	m, err := decodeManifest(data)
	if err == nil && m.Name != p.String() {
		err = fmt.Errorf("%w: it is the manifest of another point", ErrDamaged)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.path(), err)
	}
	return &Reader{Manifest: m, Point: p, bucket: b}, nil
}

// Witness is a [bucket.Witness] for those who read a point. Without it, a restore that may skip damaged objects would skip
// all that it reads from an unmounted directory.
func (p Point) Witness(ctx context.Context, b bucket.Bucket) error {
	_, err := b.Get(ctx, p.path(), 0, 1)
	switch {
	case errors.Is(err, bucket.ErrArchived):
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("the destination no longer has point %d: it has just expired, or the directory isn't mounted", p.Ticket)
	}
	return err
}

func get(ctx context.Context, b bucket.Bucket, name string, offset, length int64) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	data, err := b.Get(ctx, name, offset, length)
	if errors.Is(err, bucket.ErrArchived) {
		return nil, fmt.Errorf("%s: %w: %w", name, ErrMissing, err)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w: it was deleted, or its point has just expired", name, ErrMissing)
	}
	return data, err
}

// verify compares the stored bytes of an extent with its checksum.
func (e Extent) verify(name string, packed []byte) error {
	if xxhash.Sum64(packed) != e.Sum {
		return fmt.Errorf("%s: %w: the %d bytes at offset %d don't have their checksum", name, ErrDamaged, e.Length, e.Offset)
	}
	return nil
}

func (r *Reader) readExtent(ctx context.Context, e Extent) ([]byte, error) {
	name := r.Point.Series + dataFolder + e.Object
	packed, err := get(ctx, r.bucket, name, e.Offset, e.Length)
	if err != nil {
		return nil, err
	}
	if err := e.verify(name, packed); err != nil {
		return nil, err
	}
	plain, err := r.Keys.Unpack(packed)
	switch {
	case errors.Is(err, packing.ErrNoKey) || errors.Is(err, packing.ErrWrongKey):
		return nil, fmt.Errorf("%w; its public keys are %.300q", err, r.Recipients)
	case err != nil:
		return nil, fmt.Errorf("%s: %w: %w", name, ErrDamaged, err)
	case int64(len(plain)) != e.Plain:
		return nil, fmt.Errorf("%s: %w: an extent has %d bytes instead of %d", name, ErrDamaged, len(plain), e.Plain)
	}
	return plain, nil
}

// cursor returns the data of extents one after the other.
type cursor struct {
	ctx    context.Context
	reader *Reader
	left   []Extent
	loaded [][]byte
	// failures has the error for each entry of loaded, so that a caller can go on after one.
	failures []error
}

func (c *cursor) ended() bool { return len(c.left)+len(c.loaded) == 0 }

// batch returns the extents to read next: many small ones, or a few full ones.
func (c *cursor) batch() []Extent {
	const batchBytes = 4 * ExtentBytes
	n := 1
	for n < min(c.reader.Parallel, len(c.left)) && plainBytes(c.left[:n]) < batchBytes {
		n++
	}
	return c.left[:n]
}

func (c *cursor) next() ([]byte, error) {
	if len(c.loaded) == 0 {
		batch := c.batch()
		loaded := make([][]byte, len(batch))
		c.failures = fanout.Wait(len(batch), len(batch), func(i int) (err error) {
			loaded[i], err = c.reader.readExtent(c.ctx, batch[i])
			return err
		})
		c.left, c.loaded = c.left[len(batch):], loaded
	}
	data, err := c.loaded[0], c.failures[0]
	c.failures = c.failures[1:]
	c.loaded[0], c.loaded = nil, c.loaded[1:]
	if c.reader.Progress != nil {
		c.reader.Progress(int64(len(data)))
	}
	return data, err
}

// Snapshot returns the data of the snapshot of a chain.
func (r *Reader) Snapshot(ctx context.Context, c *Chain) io.Reader {
	return &snapshotReader{cursor: cursor{ctx: ctx, reader: r, left: c.Snapshot.Extents}, chain: c}
}

type snapshotReader struct {
	cursor
	chain *Chain
	rest  []byte
	sum   uint64
	err   error
}

func (s *snapshotReader) Read(p []byte) (int, error) {
	if len(s.rest) == 0 && s.err == nil {
		s.err = s.load()
	}
	if s.err != nil {
		return 0, s.err
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

func (s *snapshotReader) failed() bool { return s.err != nil && !errors.Is(s.err, io.EOF) }

// load checks the whole snapshot before any of its last extent is read, because not all read to the end.
func (s *snapshotReader) load() (err error) {
	if s.ended() {
		return io.EOF
	}
	if s.rest, err = s.next(); err != nil {
		return err
	}
	if s.sum = crc64.Update(s.sum, dataTable, s.rest); s.ended() && s.sum != s.chain.Snapshot.Checksum {
		return fmt.Errorf("%w: the snapshot of group %s doesn't have its checksum", ErrDamaged, s.chain.Group)
	}
	return nil
}

// Log yields the entries of a chain. It fails unless they lead from the snapshot to the end without a gap.
func (r *Reader) Log(ctx context.Context, c *Chain) iter.Seq2[[]*raftpb.Entry, error] {
	return func(yield func([]*raftpb.Entry, error) bool) {
		at := Position{Index: c.Snapshot.Index, Term: c.Snapshot.Term}
		for extents := (cursor{ctx: ctx, reader: r, left: c.Log}); !extents.ended(); {
			data, err := extents.next()
			if err != nil {
				yield(nil, err)
				return
			}
			entries, err := DecodeEntries(data, at)
			if err != nil {
				yield(nil, fmt.Errorf("%w: the log of group %s: %w", ErrDamaged, c.Group, err))
				return
			}
			if at = PositionOf(entries[len(entries)-1]); !yield(entries, nil) {
				return
			}
		}
		if at != c.End {
			yield(nil, fmt.Errorf("%w: the log of group %s ends at index %d, and should at %d", ErrDamaged, c.Group, at.Index, c.End.Index))
		}
	}
}

// DecodeEntries returns the entries that follow a position, at least one.
func DecodeEntries(data []byte, after Position) (entries []*raftpb.Entry, err error) {
	for len(entries) == 0 || len(data) > 0 {
		encoded, n := protowire.ConsumeBytes(data)
		if n < 0 {
			return nil, protowire.ParseError(n)
		}
		e := &raftpb.Entry{}
		if err := proto.Unmarshal(encoded, e); err != nil {
			return nil, err
		}
		if e.GetIndex() != after.Index+1 || e.GetTerm() < after.Term {
			return nil, fmt.Errorf("index %d of term %d follows index %d of term %d", e.GetIndex(), e.GetTerm(), after.Index, after.Term)
		}
		after.Index, after.Term = e.GetIndex(), e.GetTerm()
		entries, data = append(entries, e), data[n:]
	}
	return entries, nil
}
