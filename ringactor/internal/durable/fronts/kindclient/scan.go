package kindclient

import (
	"context"
	"iter"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// scanBytes is about what a scan has in memory, unless single states are larger.
	scanBytes = 4 << 20
	// firstPageBytes is small because many scans only want a few keys. Each further page is twice as
	// large, up to the partition's part of scanBytes.
	firstPageBytes = 64 << 10
)

// A PageReader asks a partition for a page, and returns a function that waits for the answer.
type PageReader func(partition uint32, m *protocol.ReadKeys) (wait func() (*protocol.KeyPage, error))

// Scan yields in order the keys that have the prefix and are greater than after. It stops at the first error.
func (k Kind) Scan(ctx context.Context, prefix, after string) iter.Seq2[*protocol.KeyState, error] {
	return func(yield func(*protocol.KeyState, error) bool) {
		k, after := k, after
		_, err := Retry(ctx, &k, func() (struct{}, error) {
			for next, err := range Merge(k.All(), prefix, after, k.pageReader(ctx)) {
				if err != nil || !yield(next, nil) {
					return struct{}{}, err
				}
				after = next.GetKey()
			}
			return struct{}{}, nil
		})
		if err != nil {
			yield(nil, err)
		}
	}
}

// pageReader returns a [PageReader] that reads in the background. If the scan stops early, its open requests end at their timeout at the latest.
func (k Kind) pageReader(ctx context.Context) PageReader {
	return func(index uint32, m *protocol.ReadKeys) func() (*protocol.KeyPage, error) {
		return live.Ahead(k.system, func() (*protocol.KeyPage, error) { return Read[*protocol.KeyPage](ctx, k, index, m) })
	}
}

// ScanOnePartition is like [Kind.Scan], but gets all pages from read, as if the kind had a single partition.
func ScanOnePartition(prefix, after string, read func(*protocol.ReadKeys) (*protocol.KeyPage, error)) iter.Seq2[*protocol.KeyState, error] {
	return Merge([]uint32{0}, prefix, after, func(_ uint32, m *protocol.ReadKeys) func() (*protocol.KeyPage, error) {
		return func() (*protocol.KeyPage, error) { return read(m) }
	})
}

// FirstPage collects the first keys of a scan into a page of about the given size, which is capped at scanBytes.
func FirstPage(scan iter.Seq2[*protocol.KeyState, error], bytes uint32) (*protocol.KeyPage, error) {
	page, room := &protocol.KeyPage{}, int(min(bytes, scanBytes))
	for next, err := range scan {
		if err != nil {
			return nil, err
		}
		if room < 0 {
			page.More = true
			break
		}
		page.Keys, room = append(page.Keys, next), room-next.SizeVT()
	}
	return page, nil
}

// Merge gets the pages of each partition from read, and yields the keys of all partitions in one sorted sequence.
func Merge(partitions []uint32, prefix, after string, read PageReader) iter.Seq2[*protocol.KeyState, error] {
	return func(yield func(*protocol.KeyState, error) bool) {
		readers := make([]*reader, len(partitions))
		for i, index := range partitions {
			readers[i] = &reader{read: read, index: index, prefix: []byte(prefix), maxBytes: scanBytes / 2 / len(partitions), last: after}
			readers[i].ask()
		}
		var open priority.Queue[*reader] // the readers that have keys left, ordered by their next key
		for _, r := range readers {
			if err := r.nextPage(); err != nil {
				yield(nil, err)
				return
			}
			if len(r.keys) > 0 {
				open.Push(r)
			}
		}
		for open.Len() > 0 {
			r := open.First()
			if !yield(r.keys[0], nil) {
				return
			}
			if r.keys = r.keys[1:]; len(r.keys) == 0 && r.more {
				if err := r.nextPage(); err != nil {
					yield(nil, err)
					return
				}
			}
			if len(r.keys) > 0 {
				open.Fix(r)
			} else {
				open.Remove(r)
			}
		}
	}
}

// reader goes through the pages of one partition. Once the caller has used up the first page, the
// next page is always on its way while the caller works on the present one.
type reader struct {
	priority.Slot
	read     PageReader
	index    uint32
	prefix   []byte
	maxBytes int // the largest page to ask for

	keys  []*protocol.KeyState              // the keys of the present page that haven't been yielded yet
	last  string                            // the last key of the present page
	more  bool                              // another page follows; false before the first page
	bytes int                               // the page size that the last request asked for
	ahead func() (*protocol.KeyPage, error) // waits for the next page; nil unless one was requested
}

func (r *reader) nextPage() error {
	first := !r.more
	if r.ahead == nil {
		r.ask()
	}
	page, err := r.ahead()
	r.keys, r.more, r.ahead = page.GetKeys(), page.GetMore(), nil
	if err != nil || len(r.keys) == 0 {
		return err
	}
	r.last = r.keys[len(r.keys)-1].GetKey()
	if r.more && !first {
		r.ask()
	}
	return nil
}

func (r *reader) ask() {
	r.bytes = min(max(2*r.bytes, firstPageBytes), r.maxBytes)
	r.ahead = r.read(r.index, &protocol.ReadKeys{Prefix: r.prefix, After: []byte(r.last), Bytes: uint32(r.bytes)}) //nolint:gosec // at most scanBytes
}

// Before orders readers by their next keys.
func (r *reader) Before(other *reader) bool { return r.keys[0].GetKey() < other.keys[0].GetKey() }
