package points

import (
	"context"

	"github.com/cespare/xxhash/v2"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
)

const (
	// ExtentBytes is the size at which the caller of a Writer ends an extent.
	ExtentBytes = 4 << 20
	// objectBytes is the size at which an object gets no further extent.
	objectBytes = 8 << 20
)

// Writer writes the objects of one attempt, and holds one of them in memory. It can't be used after an
// error, so give it a bucket that tries again.
type Writer struct {
	Bucket        bucket.Bucket
	Series        string
	Ticket, Token uint64
	Recipients    packing.Recipients

	written int
	object  []byte
}

// Add adds an extent, which must not be empty.
func (w *Writer) Add(ctx context.Context, plain []byte) (e Extent, err error) {
	start := len(w.object)
	if w.object, err = w.Recipients.Pack(w.object, plain); err != nil {
		return Extent{}, err
	}
	packed := w.object[start:]
	e = Extent{Object: objectName(w.Ticket, w.Token, w.written), Offset: int64(start), Length: int64(len(packed)), Sum: xxhash.Sum64(packed), Plain: int64(len(plain))}
	if len(w.object) >= objectBytes {
		err = w.flush(ctx)
	}
	return e, err
}

func (w *Writer) flush(ctx context.Context) error {
	if len(w.object) == 0 {
		return nil
	}
	data, name := w.object, objectName(w.Ticket, w.Token, w.written)
	w.object, w.written = nil, w.written+1 // a request that has timed out may still read the data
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
	if err := w.flush(ctx); err != nil {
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
