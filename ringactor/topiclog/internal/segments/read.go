package segments

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// maxRead limits what one Read returns, whatever its caller allows.
const maxRead = 16 << 20

// maxOutlined limits the batches of one Outline.
const maxOutlined = 64

// locate returns the pos of the first frame that a Read returns, or of a gap that may contain that frame.
func (fl *frameList) locate(ctx context.Context, offset uint64) (int64, error) {
	start := fl.state.readableStart()
	if offset < start.end.Offset || offset > fl.tail.end.Offset {
		return 0, fmt.Errorf("offset %d isn't in the log, which has %d to %d", offset, start.end.Offset, fl.tail.end.Offset)
	}
	if offset == start.end.Offset {
		return start.pos, nil
	}
	if pos, ok := fl.places.get(fl.token, offset); ok {
		return pos, nil
	}
	b, err := fl.searchOffset(ctx, offset)
	if err == nil && !b.hasGap() {
		fl.notePlace(offset, b.next.pos)
	}
	return b.before.pos, err
}

// read returns the intact batches from a pos on, with all their events in one buffer, and the pos after them. If
// none has events, it has stopped at damage or at the end of the log.
func (fl *frameList) read(
	ctx context.Context, pos int64, maxBytes int, memory *buffers.Set,
) (batches []*logpb.Batch, next int64, _ error) {
	var data []byte // from pos on
	var last cursor // after the last batch that has events
	for size := 0; pos < fl.tail.pos; {
		f, ok := decodeFrame(data, fl.state.salt, pos)
		if last.pos > 0 && (!ok || f.size() > len(data) || size+f.eventBytes() > maxBytes) {
			break // the next Read reports any damage
		}
		if len(data) < frameHeaderSize || ok && len(data) < f.size() {
			want, err := fl.readSize(ctx, pos, maxBytes)
			if err != nil {
				return nil, 0, err
			}
			length := int(min(max(want, int64(f.size())), fl.tail.pos-pos))
			if length < f.size() {
				break
			}
			more := memory.Get(length)[:length]
			n := copy(more, data)
			if _, err := fl.segments.readAt(ctx, pos+int64(n), more[n:]); err != nil {
				return nil, 0, err
			}
			data = more
			continue
		}
		var b *logpb.Batch
		if ok {
			b, ok = f.batch(data)
		}
		if !ok {
			break
		}
		data, pos = data[f.size():], f.after().pos
		if storage.Compare(f.end(), fl.state.readableStart().end) <= 0 {
			continue // see placeAfter
		}
		batches = append(batches, b)
		size += f.eventBytes()
		if f.count > 0 {
			last = f.after()
			if f.size() >= largeFrame {
				fl.notePlace(last.end.Offset, last.pos)
			}
		}
	}
	if last.pos > 0 {
		fl.notePlace(last.end.Offset, last.pos)
	}
	return batches, pos, nil
}

// outline returns the batches from an offset on without their events, as long as they have several and are large. It reads
// only their headers. The first begins at the offset.
func (fl *frameList) outline(ctx context.Context, offset uint64, minSize int) (batches []*logpb.Batch, _ error) {
	pos, err := fl.locate(ctx, offset)
	if err != nil {
		return nil, err
	}
	header := make([]byte, frameHeaderSize+binary.MaxVarintLen32)
	for pos < fl.tail.pos && len(batches) < maxOutlined {
		if _, err := fl.segments.readAt(ctx, pos, header); err != nil {
			return nil, err
		}
		f, ok := decodeFrame(header, fl.state.salt, pos)
		if !ok || f.offset > offset || f.count == 1 || f.count > 0 && f.size() < minSize {
			break
		}
		pos = f.after().pos
		if end := f.end().Offset; end > offset {
			b := f.summary()
			b.Offset = offset
			b.Count = uint32(end - offset)
			batches = append(batches, b)
			offset = end
			fl.notePlace(offset, pos)
		}
	}
	return batches, nil
}

// readSize returns how much to read from a pos. While frames are large it asks their headers, because
// the part of a frame that doesn't fit would be read for nothing.
func (fl *frameList) readSize(ctx context.Context, pos int64, maxBytes int) (int64, error) {
	guess := int64(maxBytes + maxBytes/64 + 4*frameHeaderSize)
	if fl.tail.pos-pos <= guess {
		return guess, nil
	}
	header, size := make([]byte, frameHeaderSize+binary.MaxVarintLen32), 0
	for end := pos; ; {
		if _, err := fl.segments.readAt(ctx, end, header); err != nil {
			return 0, err
		}
		f, ok := decodeFrame(header, fl.state.salt, end)
		if !ok || end-pos > guess {
			return max(guess, end-pos), nil
		}
		if plain := frameHeaderSize + int64(f.weight); plain < int64(maxBytes/8) { // the next frames probably shrink as much
			return max(guess*int64(f.size())/plain, end-pos), nil
		}
		size += f.eventBytes()
		if size > maxBytes {
			return cmp.Or(end-pos, int64(f.size())), nil
		}
		end = f.after().pos
	}
}
