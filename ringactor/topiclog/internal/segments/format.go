package segments

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strconv"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// The stored format. The last two characters of a magic are its version. Numbers are little-endian.
const (
	headMagic      = "RVTLOG01"
	headMagic2     = "RVTLOG02"
	headMagic3     = "RVTLOG03"
	headMagic4     = "RVTLOG04"
	headMagic5     = "RVTLOG05"
	headMagic6     = "RVTLOG06"
	segmentMagic   = "RVTSEG01"
	writersMagic   = "RVTWRT01"
	landmarksMagic = "RVTMRK01"
	timesMagic     = "RVTTIM01"
	undecidedMagic = "RVTTXN01"
	brokerMagic    = "events1\n" // of the example broker, whose files are refused

	// variantAt is the index of the digit by which a head's magic tells its variant.
	variantAt = 6

	slotSize          = 512
	headSize          = 2 * slotSize
	stateSize2        = 8 + 21*8 + 4
	stateSize4        = stateSize2 + 3*8
	stateSize5        = stateSize4 + 2*8
	stateSize6        = stateSize5 + 2*8
	segmentHeaderSize = 8 + 5*8 + 4
	writersHeaderSize = 8 + 3*8 + 4
	stretchSize       = 8 + 5*8 + 4
	frameHeaderSize   = 72

	flagCut, flagSettled, flagJournaled = 1, 2, 4
)

// batchFormat says which batches a log may contain. Each format includes the earlier ones, and a log never goes back.
type batchFormat uint8

const (
	ordinaryBatches batchFormat = iota
	kafkaBatches                // from release 0.11 on; the log may also have a file with its records' times
	largeBatches                // from 0.12 on: more than 1 MiB
	manyEvents                  // from 0.13 on: more than 65,536 events
)

// formatFor returns the format that some batches need because of their size.
func formatFor(batches []*logpb.Batch) batchFormat {
	switch {
	case slices.ContainsFunc(batches, (*logpb.Batch).HasManyEvents):
		return manyEvents
	case slices.ContainsFunc(batches, (*logpb.Batch).IsLarge):
		return largeBatches
	}
	return ordinaryBatches
}

// variant is what a head's magic says beside the version of its fields. A release refuses a variant that it doesn't
// know, and so never passes a record off as a plain event, or takes a newer batch for damage.
type variant struct {
	// hasRecords repeats what the topic's id says.
	hasRecords bool
	batches    batchFormat
}

// variants has each variant at the index of its digit. So a log with records and large batches has RVTLOG32 in place
// of RVTLOG02.
var variants = [...]variant{
	0: {false, ordinaryBatches},
	1: {true, ordinaryBatches},
	2: {true, kafkaBatches},
	3: {true, largeBatches},
	4: {false, largeBatches},
	5: {true, manyEvents},
	6: {false, manyEvents},
}

// magic returns this variant of a head's magic.
func (v variant) magic(plain string) string {
	digit := max(slices.Index(variants[:], v), 0) // only records can be in Kafka's batches
	return plain[:variantAt] + strconv.Itoa(digit) + plain[variantAt+1:]
}

// variantOf returns the first variant for a magic that it doesn't know.
func variantOf(magic []byte) variant {
	if len(magic) <= variantAt || int(magic[variantAt]-'0') >= len(variants) {
		return variant{}
	}
	return variants[magic[variantAt]-'0']
}

// hasTimes reports whether the log notes the times of its records.
func (v variant) hasTimes() bool { return v.hasRecords && v.batches >= kafkaBatches }

// layout says how a frame's body is encoded. It is stored in the highest byte of the number of events.
type layout uint8

const (
	lengthsFirst layout = iota // the length of each event as a varint, and then the events; the only layout of version 1
	asSent                     // the field events of a logpb.Batch
	compressed                 // the same field, of a compressed batch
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

// isKnownHeadMagic reports whether this program can read a head with that magic.
func isKnownHeadMagic(magic string) bool {
	variant := variantOf([]byte(magic))
	known := []string{headMagic, headMagic2, headMagic3, headMagic4, headMagic5, headMagic6}
	return slices.ContainsFunc(known, func(plain string) bool { return magic == variant.magic(plain) })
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
	if s.journaled {
		flags |= flagJournaled
	}
	fields := []uint64{uint64(s.id), s.salt, s.low, s.first, s.last, s.high, uint64(s.base),
		uint64(s.start.pos), s.start.end.Epoch, s.start.end.Offset, uint64(s.check.pos), s.check.end.Epoch, s.check.end.Offset,
		uint64(s.synced), uint64(s.run), flags}
	if !s.isVersion2() {
		return encodeRecord(s.magic(headMagic), fields...)
	}
	fields = append(fields, s.saves, s.safe, uint64(s.memo.at), uint64(s.memo.size), uint64(s.memo.sum))
	magic := headMagic2
	switch {
	case s.isMarked():
		magic = headMagic6
		fields = append(fields, s.trimmed.fields()...)
		fields = append(fields, s.floor.Epoch, s.floor.Offset, s.mark.id, s.mark.number)
	case s.floor.Offset > 0:
		magic = headMagic5
		fields = append(fields, s.trimmed.fields()...)
		fields = append(fields, s.floor.Epoch, s.floor.Offset)
	case s.lingers():
		magic = headMagic4
		fields = append(fields, s.trimmed.fields()...)
	case s.isVersion3:
		magic = headMagic3
	}
	return s.appendLandmarks(encodeRecord(s.magic(magic), fields...))
}

func (c cursor) fields() []uint64 { return []uint64{uint64(c.pos), c.end.Epoch, c.end.Offset} }

func decodeCursor(f []uint64) cursor {
	return cursor{int64(f[0]), topic.Position{Epoch: f[1], Offset: f[2]}}
}

func decodeState(data []byte) (s state, ok bool) {
	var f [28]uint64
	isVersion3, size := false, stateSize2
	s.variant = variantOf(data)
	switch {
	case decodeRecord(data, s.magic(headMagic6), f[:]):
		size = stateSize6
	case decodeRecord(data, s.magic(headMagic5), f[:26]):
		isVersion3, size = f[15]&flagJournaled != 0, stateSize5
	case decodeRecord(data, s.magic(headMagic4), f[:24]):
		isVersion3, size = f[15]&flagJournaled != 0, stateSize4
	case decodeRecord(data, s.magic(headMagic3), f[:21]):
		isVersion3 = true
	case !decodeRecord(data, s.magic(headMagic), f[:16]) && !decodeRecord(data, s.magic(headMagic2), f[:21]):
		return state{}, false
	}
	s = state{
		id: topic.ID(f[0]), salt: f[1], low: f[2], first: f[3], last: f[4], high: f[5], base: int64(f[6]),
		start: decodeCursor(f[7:]), check: decodeCursor(f[10:]), synced: int64(f[13]), run: uint32(f[14]),
		cut: f[15]&flagCut != 0, settled: f[15]&flagSettled != 0, journaled: f[15]&flagJournaled != 0,
		isVersion3: isVersion3, saves: f[16], safe: f[17], memo: extent{int64(f[18]), int64(f[19]), uint32(f[20])},
		trimmed: decodeCursor(f[21:]), floor: topic.Position{Epoch: f[24], Offset: f[25]}, variant: s.variant,
		mark: rosterMark{f[26], f[27]},
	}
	if s.isVersion2() {
		s.landmarks = decodeLandmarks(data, size)
	}
	if size == stateSize6 && (!s.isVersion2() || !s.isMarked() || s.journaled) {
		return s, false
	}
	if size == stateSize5 && (!s.isVersion2() || s.floor.Offset == 0) {
		return s, false
	}
	if (size == stateSize4 || s.lingers()) && (!s.isVersion2() || s.trimmed.pos <= s.start.pos || s.trimmed.pos > s.synced) {
		return s, false
	}
	return s, s.low <= s.high && s.first <= s.last && s.last <= s.high && f[18] <= 4*maxMemo && f[19] <= maxMemo &&
		0 <= s.base && s.base <= s.start.pos && s.start.pos <= s.synced && s.check.pos <= s.synced
}

func encodeSegmentHeader(salt, number uint64, from cursor) []byte {
	return encodeRecord(segmentMagic, salt, number, uint64(from.pos), from.end.Epoch, from.end.Offset)
}

// segmentHeader begins each segment but the first. The position in from only guides searches, because it is a guess
// if a gap precedes the segment.
type segmentHeader struct {
	salt, number uint64
	from         cursor
}

func decodeSegmentHeader(data []byte) (h segmentHeader, ok bool) {
	var f [5]uint64
	ok = decodeRecord(data, segmentMagic, f[:])
	return segmentHeader{f[0], f[1], decodeCursor(f[2:])}, ok
}

// frame is the header of a stored batch.
type frame struct {
	pos                             int64
	bodySum, bodySize, count        uint32
	epoch, offset, writer, sequence uint64
	time                            int64
	// run changes whenever time may have fallen, so the frames of one run can be searched by time.
	run uint32
	// unsynced is how many bytes before the frame weren't synced yet when it was written.
	unsynced uint32
	layout   layout
	// weight is the size of the body without compression, if its first bytes were read.
	weight uint32
}

func (f *frame) size() int { return frameHeaderSize + int(f.bodySize) }

// eventBytes is at least the size of the frame's events.
func (f *frame) eventBytes() int { return int(f.weight) - int(f.count) }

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
func (s *state) appendFrame(data []byte, b *logpb.Batch, pos int64, run, unsynced uint32) []byte {
	at, how := len(data), asSent
	switch {
	case b.Compressed:
		how = compressed
	case !s.isVersion2(): // a log is upgraded before it gets events, so this body is empty
		how = lengthsFirst
	}
	data = append(data, make([]byte, frameHeaderSize)...)
	data = append(data, b.Events...)
	header, body := data[at:at+frameHeaderSize], data[at+frameHeaderSize:]
	le.PutUint64(header, s.salt)
	le.PutUint64(header[8:], b.Epoch)
	le.PutUint64(header[16:], b.Offset)
	le.PutUint64(header[24:], uint64(b.Time))
	le.PutUint64(header[32:], b.Writer)
	le.PutUint64(header[40:], b.Sequence)
	le.PutUint32(header[48:], b.Count|uint32(how)<<24)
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
		writer: le.Uint64(data[32:]), sequence: le.Uint64(data[40:]), count: le.Uint32(data[48:]) & (1<<24 - 1), run: le.Uint32(data[52:]),
		unsynced: le.Uint32(data[56:]), bodySize: le.Uint32(data[60:]), bodySum: le.Uint32(data[64:]), layout: layout(data[51]),
	}
	f.weight = f.bodySize
	if f.layout == compressed {
		size, _ := binary.Uvarint(data[frameHeaderSize:])
		f.weight = max(f.bodySize, f.count, uint32(min(size, logpb.MaxBody)))
	}
	isInLimits := f.count <= kafkabatch.MaxRecords && f.count <= f.weight && f.bodySize <= kafkabatch.MaxStored
	return f, f.layout <= compressed && isInLimits
}

// isIntact checks the body of a frame. data has all of the frame's bytes.
func (f *frame) isIntact(data []byte) bool {
	return crc32.Checksum(data[frameHeaderSize:f.size()], castagnoli) == f.bodySum
}

// summary returns the frame's batch without its events.
func (f *frame) summary() *logpb.Batch {
	return &logpb.Batch{Epoch: f.epoch, Offset: f.offset, Time: f.time, Writer: f.writer, Sequence: f.sequence, Count: f.count}
}

// batch returns the frame's batch, which may keep data.
func (f *frame) batch(data []byte) (_ *logpb.Batch, ok bool) {
	if !f.isIntact(data) {
		return nil, false
	}
	b := f.summary()
	b.Events, b.Compressed = data[frameHeaderSize:f.size():f.size()], f.layout == compressed
	if f.layout != lengthsFirst {
		return b, true
	}
	lengths, rest := b.Events, b.Events
	for range f.count {
		_, n := binary.Uvarint(rest)
		if n <= 0 {
			return nil, false
		}
		rest = rest[n:]
	}
	b.Events = make([]byte, 0, f.bodySize)
	for range f.count {
		length, n := binary.Uvarint(lengths)
		if length > uint64(len(rest)) {
			return nil, false
		}
		b.Events, rest, lengths = append(binary.AppendUvarint(b.Events, length), rest[:length]...), rest[length:], lengths[n:]
	}
	return b, len(rest) == 0
}

// before returns the place before the frame. Each epoch begins with a batch without events, and before such a batch
// the epoch is only an upper bound.
func (f *frame) before() cursor {
	at := cursor{f.pos, topic.Position{Epoch: f.epoch, Offset: f.offset}}
	if f.count == 0 {
		at.end.Epoch--
	}
	return at
}

// FrameSize returns the room that a batch takes on the disk.
func FrameSize(b *logpb.Batch) int { return frameHeaderSize + len(b.Events) }
