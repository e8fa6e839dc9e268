package points

import (
	"context"

	"github.com/cespare/xxhash/v2"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/text/groupname"
)

const (
	// ExtentBytes is the size at which the caller of a Writer ends an extent.
	ExtentBytes = 4 << 20
	// objectBytes is the size at which an object gets no further extent.
	objectBytes = 8 << 20
	// After a wipe, what shares an object with erased data has to be copied. So in each point, only the first sharedBytes
	// of a kind may share one with other kinds, and an extent of aloneBytes begins an object for its group alone.
	sharedBytes, aloneBytes = 16 << 10, 1 << 20
)

// Writer writes the objects of one attempt, and holds one of them in memory. It can't be used after an
// error of Bucket, so give it one that tries again.
type Writer struct {
	Bucket bucket.Bucket
	// LogBucket, if it is set, takes the objects of topics. After its errors, only the extents that were buffered are lost.
	LogBucket     bucket.Bucket
	Series        string
	Ticket, Token uint64
	Recipients    packing.Recipients

	written int
	object  []byte
	owner   owner
	added   map[string]int // bytes by kind
	packed  []byte         // a buffer
}

// owner is the kind, the group or the topic that an object is reserved for. It is zero for an object that all share.
type owner struct {
	only sharing
	name string
}

// kindOf takes a group that is no partition for a kind of its own.
func kindOf(group string) string {
	if g, ok := groupname.Parse(group); ok {
		return g.Kind
	}
	return "/" + group
}

func (w *Writer) ownerFor(group string, size int) owner {
	if w.added == nil {
		w.added = map[string]int{}
	}
	kind, alone := kindOf(group), owner{onlyGroup, group}
	switch w.added[kind] += size; {
	case size >= aloneBytes || w.owner == alone:
		return alone
	case w.added[kind] > sharedBytes:
		return owner{onlyKind, kind}
	}
	return owner{}
}

// Add adds an extent of a group, which must not be empty.
func (w *Writer) Add(ctx context.Context, group string, plain []byte) (_ Extent, err error) {
	if w.packed, err = w.Recipients.Pack(w.packed[:0], plain); err != nil {
		return Extent{}, err
	}
	return w.addPacked(ctx, group, w.packed, int64(len(plain)))
}

func (w *Writer) addPacked(ctx context.Context, group string, packed []byte, plainBytes int64) (Extent, error) {
	return w.addFor(ctx, w.ownerFor(group, len(packed)), packed, plainBytes)
}

// AddOfTopic adds an extent of a log, which the caller has packed. The partitions of a topic share their objects, because
// a thousand logs would otherwise add a thousand objects with each point.
func (w *Writer) AddOfTopic(ctx context.Context, topicID string, packed []byte, plainBytes int64) (Extent, error) {
	return w.addFor(ctx, owner{onlyTopic, topicID}, packed, plainBytes)
}

func (w *Writer) addFor(ctx context.Context, next owner, packed []byte, plainBytes int64) (e Extent, err error) {
	if next != w.owner {
		if err := w.Flush(ctx); err != nil {
			return Extent{}, err
		}
		w.owner = next
	}
	e = Extent{
		Object: objectName(w.Ticket, w.Token, w.written), Offset: int64(len(w.object)), Length: int64(len(packed)),
		Sum: xxhash.Sum64(packed), Plain: plainBytes, Only: w.owner.only,
	}
	w.object = append(w.object, packed...)
	if len(w.object) >= objectBytes {
		err = w.Flush(ctx)
	}
	return e, err
}

// IsBuffered reports whether the object of an extent has yet to be written.
func (w *Writer) IsBuffered(e Extent) bool {
	return e.Object == objectName(w.Ticket, w.Token, w.written)
}

// Flush writes the extents that are buffered.
func (w *Writer) Flush(ctx context.Context) error {
	if len(w.object) == 0 {
		return nil
	}
	data, name := w.object, objectName(w.Ticket, w.Token, w.written)
	w.object, w.written = nil, w.written+1 // a request that has timed out may still read the data
	if w.owner.only == onlyTopic && w.LogBucket != nil {
		return w.LogBucket.Put(ctx, w.Series+dataFolder+name, data)
	}
	return w.Bucket.Put(ctx, w.Series+dataFolder+name, data)
}

// Close writes the last object, and then the manifest, with which the point exists.
func (w *Writer) Close(ctx context.Context, name Name, m *Manifest) error {
	m.Name = name.String()
	if err := m.check(); err != nil {
		return err
	}
	data, err := m.encode()
	if err != nil {
		return err
	}
	if err := w.Flush(ctx); err != nil {
		return err
	}
	return w.Bucket.Put(ctx, Point{Series: w.Series, Name: name}.path(), data)
}

// AppendEntries appends entries to the data of an extent.
func AppendEntries(data []byte, entries []*raftpb.Entry) (_ []byte, err error) {
	for _, e := range entries {
		data = protowire.AppendVarint(data, uint64(proto.Size(e)))
		if data, err = (proto.MarshalOptions{}).MarshalAppend(data, e); err != nil {
			return nil, err
		}
	}
	return data, nil
}

// PositionOf returns the position of an entry.
func PositionOf(e *raftpb.Entry) Position {
	return Position{Index: e.GetIndex(), Term: e.GetTerm(), Sum: xxhash.Sum64(e.GetData())}
}
