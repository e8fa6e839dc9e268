package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// verifyRate is the least number of bytes per second at which a node verifies a file that it opens,
// or writes it from a checkpoint while it writes those of other groups.
const verifyRate = 1 << 20

// download is the position in the snapshot of a group's source.
type download struct {
	group    *group
	transfer uint64
	ref      *logstore.SnapshotRef // nil before the first chunk
	snapshot []byte                // ref as messages have it
	offset   uint64

	through, digest uint64 // of the state that the source rebuilds; 0 for a snapshot that it has
}

func (c *cluster) newDownload(g *group) *download {
	if g.pinned != nil {
		return g.pinned
	}
	return &download{group: g, transfer: c.newID()}
}

func (d *download) isComplete() bool { return d.ref != nil && d.offset == d.ref.Size }

// accept checks a chunk, and moves the position behind it.
func (d *download) accept(chunk *Chunk) error {
	if chunk.GetError() != "" {
		return errors.New(chunk.GetError())
	}
	ref, err := decodeSnapshot(d.group.name, chunk.GetSnapshot())
	switch size := uint64(len(chunk.GetData())); {
	case err != nil:
		return err
	case ref.Index < d.group.index:
		return fmt.Errorf("its snapshot has index %d, but %d is acknowledged", ref.Index, d.group.index)
	case d.ref == nil && d.snapshot != nil && !bytes.Equal(chunk.GetSnapshot(), d.snapshot):
		return errors.New("it no longer has the snapshot of the cut")
	case d.ref != nil && (ref.Size != d.ref.Size || ref.Checksum != d.ref.Checksum):
		return errors.New("it sent a part of another snapshot")
	case size > ref.Size-d.offset || size == 0 && ref.Size > 0:
		return fmt.Errorf("it sent %d bytes at offset %d of %d", size, d.offset, ref.Size)
	}
	d.ref, d.snapshot = ref, chunk.GetSnapshot()
	d.offset += uint64(len(chunk.GetData()))
	return nil
}

// fetch reads the next chunk.
func (c *cluster) fetch(ctx context.Context, d *download) ([]byte, error) {
	g := d.group
	request := &ReadChunk{
		Transfer: d.transfer,
		Group:    g.name,
		Snapshot: d.snapshot,
		Offset:   d.offset,
		Through:  d.through,
		Digest:   d.digest,
	}
	chunk, err := ask[*Chunk](ctx, c, g.source.service(), request, c.readTimeout(g))
	if err == nil {
		err = d.accept(chunk)
	}
	if err != nil {
		return nil, fmt.Errorf("node %d: %w", g.source.id, err)
	}
	return chunk.GetData(), nil
}

func (c *cluster) readTimeout(g *group) time.Duration {
	return c.timeout + time.Duration(g.size/verifyRate)*time.Second
}
