package backup

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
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

func (c *collector) newDownload(g *group) *download {
	if g.pinned != nil {
		return g.pinned
	}
	return &download{group: g, transfer: c.rand.Uint64()}
}

func (d *download) complete() bool { return d.offset == d.ref.Size }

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
func (c *collector) fetch(ctx actor.Context, d *download, then func([]byte, error)) {
	g := d.group
	request := &ReadChunk{Transfer: d.transfer, Group: g.name, Snapshot: d.snapshot, Offset: d.offset, Through: d.through, Digest: d.digest}
	first := d.ref == nil
	ask(ctx, c, g.source, Name, request, c.readTimeout(g), func(chunk *Chunk, err error) {
		if err == nil {
			err = d.accept(chunk)
		}
		if err != nil {
			err = fmt.Errorf("node %d: %w", g.source.id, err)
		}
		if first && err == nil && !c.forPoints {
			c.checkOutsideOfCut(ctx, d, func(err error) { then(chunk.GetData(), err) })
			return
		}
		then(chunk.GetData(), err)
	})
}

func (c *collector) readTimeout(g *group) time.Duration {
	return c.timeout + time.Duration(g.size/verifyRate)*time.Second
}

// sendGroups is the second phase. It passes the groups that are left to the caller.
func (c *collector) sendGroups(ctx actor.Context) {
	for c.sent < len(c.groups) && c.groups[c.sent].omitted {
		c.sent++
	}
	switch {
	case c.sent == len(c.groups):
		c.sendLogs(ctx)
	case c.sent == 0 && c.metadataRef != nil:
		part := &Part{Snapshot: c.metadataRef, Data: c.metadataData, HasLogs: len(c.topicLogs()) > 0}
		part.HasManyRecords = part.HasLogs && c.metadata.MinFeatureLevel() >= featurelevel.ManyRecords
		c.metadataData = nil
		c.sent++
		c.emit(ctx, part, func() { c.sendGroups(ctx) })
	default:
		c.sendChunks(ctx, c.newDownload(c.groups[c.sent]), false)
	}
}

func (c *collector) sendChunks(ctx actor.Context, d *download, retry bool) {
	g, first := d.group, d.ref == nil
	c.fetch(ctx, d, func(data []byte, err error) {
		if !retry { // the time for retries begins with the first failure
			c.progressAt = c.env.Boot()
		}
		switch {
		case err == nil:
			part := &Part{Data: data}
			if first {
				part.Snapshot = d.ref
			}
			c.emit(ctx, part, func() {
				if !d.complete() {
					c.sendChunks(ctx, d, false)
					return
				}
				c.sent++
				c.sendGroups(ctx)
			})
		case errors.Is(err, errOutsideOfCut):
			c.fail(ctx, fmt.Errorf("group %s: %w", g.name, err))
		case first && (g.pinned == nil || c.stalled()):
			g.source, g.pinned, g.unread = nil, nil, append(g.unread, err)
			g.skip++
			c.after(ctx, retryInterval, func() { c.prepare(ctx) })
		case c.stalled():
			c.fail(ctx, fmt.Errorf("group %s broke off after %d of %d bytes: %w: take the backup again", g.name, d.offset, d.ref.Size, err))
		default:
			c.after(ctx, retryInterval, func() { c.sendChunks(ctx, d, true) })
		}
	})
}
