package segments

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// The stored format. The last two characters of a magic are its version. Numbers are little-endian.
const (
	headMagic    = "RVTLOG01"
	segmentMagic = "RVTSEG01"
	brokerMagic  = "events1\n" // of the example broker, whose files are refused

	slotSize          = 512
	headSize          = 2 * slotSize
	segmentHeaderSize = 8 + 5*8 + 4
	frameHeaderSize   = 72
	maxBodySize       = storage.MaxBytes + 3*storage.MaxEvents

	flagCut, flagSettled = 1, 2
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	le         = binary.LittleEndian
)

// cursor is a place between two frames.
type cursor struct {
	// pos counts the bytes of all frames before it, also of those that have been removed from the log's start.
	pos int64
	// end is where the batch before it ends.
	end topic.Position
}

// state is what the head file says about a log.
type state struct {
	id   topic.ID // 0 while the log is being dropped
	salt uint64   // begins each frame
	// The log consists of the segments first to last. Others from low to high are still to be removed.
	low, first, last, high uint64
	base                   int64 // the pos at which segment 0 begins
	start                  cursor
	// The frames before synced are durable. Open verifies those from check on.
	check  cursor
	synced int64
	run    uint32 // at least that of each frame before synced
	// cut means that the bytes after synced are still to be removed.
	cut bool
	// settled means that both slots have been synced, and differ at most in check, synced and run.
	settled bool
}

// encodeRecord returns a magic, some numbers, and their checksum.
func encodeRecord(magic string, fields ...uint64) []byte {
	data := append(make([]byte, 0, len(magic)+8*len(fields)+4), magic...)
	for _, field := range fields {
		data = le.AppendUint64(data, field)
	}
	return le.AppendUint32(data, crc32.Checksum(data, castagnoli))
}

func decodeRecord(data []byte, magic string, fields []uint64) (ok bool) {
	size := len(magic) + 8*len(fields)
	if len(data) < size+4 || string(data[:len(magic)]) != magic || le.Uint32(data[size:]) != crc32.Checksum(data[:size], castagnoli) {
		return false
	}
	for i := range fields {
		fields[i] = le.Uint64(data[len(magic)+8*i:])
	}
	return true
}

func (s *state) encode() []byte {
	var flags uint64
	if s.cut {
		flags |= flagCut
	}
	if s.settled {
		flags |= flagSettled
	}
	return encodeRecord(headMagic, uint64(s.id), s.salt, s.low, s.first, s.last, s.high, uint64(s.base),
		uint64(s.start.pos), s.start.end.Epoch, s.start.end.Offset, uint64(s.check.pos), s.check.end.Epoch, s.check.end.Offset,
		uint64(s.synced), uint64(s.run), flags)
}

func decodeCursor(f []uint64) cursor {
	return cursor{int64(f[0]), topic.Position{Epoch: f[1], Offset: f[2]}}
}

func decodeState(data []byte) (s state, ok bool) {
	var f [16]uint64
	if !decodeRecord(data, headMagic, f[:]) {
		return s, false
	}
	s = state{
		id: topic.ID(f[0]), salt: f[1], low: f[2], first: f[3], last: f[4], high: f[5], base: int64(f[6]),
		start: decodeCursor(f[7:]), check: decodeCursor(f[10:]), synced: int64(f[13]), run: uint32(f[14]),
		cut: f[15]&flagCut != 0, settled: f[15]&flagSettled != 0,
	}
	return s, s.low <= s.high && s.first <= s.last && s.last <= s.high &&
		0 <= s.base && s.base <= s.start.pos && s.start.pos <= s.synced && s.check.pos <= s.synced
}

func encodeSegmentHeader(salt, number uint64, from cursor) []byte {
	return encodeRecord(segmentMagic, salt, number, uint64(from.pos), from.end.Epoch, from.end.Offset)
}

func decodeSegmentHeader(data []byte, salt, number uint64) (from cursor, ok bool) {
	var f [5]uint64
	ok = decodeRecord(data, segmentMagic, f[:]) && f[0] == salt && f[1] == number
	return decodeCursor(f[2:]), ok
}

// frame is the header of a stored batch. Its body has the length of each event as a varint, and then the events.
type frame struct {
	pos                             int64
	bodySum, bodySize, count        uint32
	epoch, offset, writer, sequence uint64
	time                            int64
	// run changes whenever time may have fallen, so the frames of one run can be searched by time.
	run uint32
	// unsynced is how many bytes before the frame weren't synced yet when it was written.
	unsynced uint32
}

func (f *frame) size() int { return frameHeaderSize + int(f.bodySize) }

// eventBytes is at least the size of the frame's events.
func (f *frame) eventBytes() int { return int(f.bodySize - f.count) }

func (f *frame) end() topic.Position {
	return topic.Position{Epoch: f.epoch, Offset: f.offset + uint64(f.count)}
}

func (f *frame) after() cursor { return cursor{f.pos + int64(f.size()), f.end()} }

// syncedBefore returns the pos up to which the frame proves that the log was synced.
func (f *frame) syncedBefore() int64 { return f.pos - int64(f.unsynced) }

// headerSum depends on pos, so a copy of a frame isn't valid in another place, such as within an event.
func headerSum(header []byte, pos int64) uint32 {
	return crc32.Update(uint32(pos)^uint32(pos>>32), castagnoli, header[:frameHeaderSize-4])
}

// appendFrame encodes a batch that will be stored at pos.
func appendFrame(data []byte, b *storage.Batch, salt uint64, pos int64, run, unsynced uint32) []byte {
	at := len(data)
	data = append(data, make([]byte, frameHeaderSize)...)
	for _, event := range b.Events {
		data = binary.AppendUvarint(data, uint64(len(event)))
	}
	for _, event := range b.Events {
		data = append(data, event...)
	}
	header, body := data[at:at+frameHeaderSize], data[at+frameHeaderSize:]
	le.PutUint64(header, salt)
	le.PutUint64(header[8:], b.Epoch)
	le.PutUint64(header[16:], b.Offset)
	le.PutUint64(header[24:], uint64(b.Time))
	le.PutUint64(header[32:], b.Writer)
	le.PutUint64(header[40:], b.Sequence)
	le.PutUint32(header[48:], uint32(len(b.Events)))
	le.PutUint32(header[52:], run)
	le.PutUint32(header[56:], unsynced)
	le.PutUint32(header[60:], uint32(len(body)))
	le.PutUint32(header[64:], crc32.Checksum(body, castagnoli))
	le.PutUint32(header[68:], headerSum(header, pos))
	return data
}

// decodeFrame reads the header with which data begins.
func decodeFrame(data []byte, salt uint64, pos int64) (f frame, ok bool) {
	if len(data) < frameHeaderSize || le.Uint64(data) != salt || le.Uint32(data[68:]) != headerSum(data, pos) {
		return f, false
	}
	f = frame{
		pos: pos, epoch: le.Uint64(data[8:]), offset: le.Uint64(data[16:]), time: int64(le.Uint64(data[24:])),
		writer: le.Uint64(data[32:]), sequence: le.Uint64(data[40:]), count: le.Uint32(data[48:]), run: le.Uint32(data[52:]),
		unsynced: le.Uint32(data[56:]), bodySize: le.Uint32(data[60:]), bodySum: le.Uint32(data[64:]),
	}
	return f, f.count <= storage.MaxEvents && f.count <= f.bodySize && f.bodySize <= maxBodySize
}

// isIntact checks the body of a frame. data has all of the frame's bytes.
func (f *frame) isIntact(data []byte) bool {
	return crc32.Checksum(data[frameHeaderSize:f.size()], castagnoli) == f.bodySum
}

// batch returns the frame's batch, whose events are parts of data.
func (f *frame) batch(data []byte) (b storage.Batch, ok bool) {
	b = storage.Batch{Epoch: f.epoch, Offset: f.offset, Time: f.time, Writer: f.writer, Sequence: f.sequence}
	if !f.isIntact(data) {
		return b, false
	}
	lengths := data[frameHeaderSize:f.size()]
	rest := lengths
	for range f.count {
		_, n := binary.Uvarint(rest)
		if n <= 0 {
			return b, false
		}
		rest = rest[n:]
	}
	if f.count > 0 {
		b.Events = make([][]byte, f.count)
	}
	for i := range b.Events {
		length, n := binary.Uvarint(lengths)
		if length > uint64(len(rest)) {
			return b, false
		}
		b.Events[i], rest, lengths = rest[:length:length], rest[length:], lengths[n:]
	}
	return b, len(rest) == 0
}
