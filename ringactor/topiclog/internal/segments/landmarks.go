package segments

import (
	"cmp"
	"context"
	"encoding/binary"
	"hash/crc32"
	"slices"
)

// maxEpochEnds limits the elections that a log remembers. If their numbers are huge, a slot has room for fewer.
const maxEpochEnds = 24

// landmarksHeaderSize covers their magic and their length.
const landmarksHeaderSize = 8 + 2

// landmarks are places that a log is sure of, even if the frames around them are lost. Without them, a gap that spans
// an election would hide which of a former leader's batches belong to the log, so that copy couldn't fill it.
//
// Say that epoch 1 ends at offset 50 in this log, and that the offsets 40 to 59 are lost. The leader of epoch 1 has its
// own events up to 55, of which the last five were never acknowledged. The landmark at 50 lets this log ask that copy
// for 40 to 49 alone.
//
// They follow the state in its slot, so they cost no write, and change in one step with the log's bounds. A log works
// without them, and learns them again from the frames that it verifies.
type landmarks struct {
	// isStartExact means that the first batch belongs at the start's pos. A start that was moved into a gap keeps its old pos.
	isStartExact bool
	// epochEnds has the places at which the latest epochs with events have ended, in order.
	epochEnds []cursor
}

// noteFrame learns from a frame of an epoch that directly follows a place.
func (hd *head) noteFrame(before cursor, epoch uint64) {
	m := &hd.landmarks
	switch {
	case before == hd.start && !m.isStartExact:
		m.isStartExact = true
	case epoch > before.end.Epoch && before.end.Offset > hd.start.end.Offset:
		i, isKnown := slices.BinarySearchFunc(m.epochEnds, before, func(a, b cursor) int { return cmp.Compare(a.end.Offset, b.end.Offset) })
		switch {
		case !isKnown && (i > 0 || len(m.epochEnds) < maxEpochEnds):
			m.epochEnds = slices.Insert(m.epochEnds, i, before)
			m.epochEnds = m.epochEnds[max(0, len(m.epochEnds)-maxEpochEnds):]
		case isKnown && before.pos < m.epochEnds[i].pos: // the epoch that was noted first had no events
			m.epochEnds[i] = before
		default:
			return
		}
		hd.hasNewEpochEnd = true
	default:
		return
	}
	hd.unsealed = hd.unsealed || hd.isVersion2()
}

// syncLandmarks follows a seal. It makes that durable if it is the first with the end of an epoch, because nothing could
// tell that place if a power failure took the seal, and damage the frames.
func (hd *head) syncLandmarks(ctx context.Context) error {
	s := &hd.state
	if !hd.hasNewEpochEnd || !s.isVersion2() || len(s.epochEnds) == 0 {
		return nil
	}
	if s.epochEnds[len(s.epochEnds)-1].pos >= s.synced { // the seal has left it out
		return nil
	}
	hd.hasNewEpochEnd = false
	return hd.files.Sync(ctx, hd.files.stateName())
}

// cutLandmarks forgets the epochs that no longer end within the log. One that ends at the tail may go on.
func (s *state) cutLandmarks(tail cursor) {
	s.epochEnds = slices.DeleteFunc(s.epochEnds, func(c cursor) bool {
		return c.end.Offset <= s.start.end.Offset || c.pos >= tail.pos
	})
}

// landmarksSum also covers the state, so that a torn write can't pair it with older landmarks.
func landmarksSum(slot []byte, stateSize int) uint32 {
	return crc32.Update(le.Uint32(slot[stateSize-4:]), castagnoli, slot[stateSize:])
}

// appendLandmarks adds the synced landmarks to an encoded state of version 2, the latest first.
func (s *state) appendLandmarks(slot []byte) []byte {
	body, stateSize := []byte{0}, len(slot)
	if s.isStartExact {
		body[0] = 1
	}
	for _, c := range slices.Backward(s.epochEnds) {
		longer := body
		for _, field := range c.fields() {
			longer = binary.AppendUvarint(longer, field)
		}
		if c.pos < s.synced && stateSize+landmarksHeaderSize+len(longer)+4 <= slotSize {
			body = longer
		}
	}
	slot = append(slot, landmarksMagic...)
	slot = le.AppendUint16(slot, uint16(len(body)))
	slot = append(slot, body...)
	return le.AppendUint32(slot, landmarksSum(slot, stateSize))
}

// decodeLandmarks returns none unless they are intact.
func decodeLandmarks(slot []byte, stateSize int) landmarks {
	landmarksBodyAt := stateSize + landmarksHeaderSize
	if len(slot) < landmarksBodyAt || string(slot[stateSize:][:len(landmarksMagic)]) != landmarksMagic {
		return landmarks{}
	}
	end := landmarksBodyAt + int(le.Uint16(slot[landmarksBodyAt-2:]))
	if end == landmarksBodyAt || end+4 > len(slot) || le.Uint32(slot[end:]) != landmarksSum(slot[:end], stateSize) {
		return landmarks{}
	}
	m := landmarks{isStartExact: slot[landmarksBodyAt] == 1}
	for body := slot[landmarksBodyAt+1 : end]; len(body) > 0; {
		var fields [3]uint64
		for i := range fields {
			field, n := binary.Uvarint(body)
			if n <= 0 {
				return landmarks{}
			}
			fields[i], body = field, body[n:]
		}
		m.epochEnds = append(m.epochEnds, decodeCursor(fields[:]))
	}
	slices.Reverse(m.epochEnds)
	return m
}
