package keystates

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// Only the leader searches for differences, so none of this is a stored format.
const (
	// minPatched is the size from which a state is worth comparing.
	minPatched = 1 << 10
	// minMatch is the shortest range that a patch copies. Shorter ones are often just the names of fields.
	minMatch = 128
	// The old state is indexed by at most maxAnchors evenly spaced samples of anchorBytes each.
	anchorBytes = 32
	maxAnchors  = 1 << 10
	slotBits    = 12
	// pieceBytes is the most that a piece takes beside its literal.
	pieceBytes = 16
)

// Diff returns a patch that turns the old state of a key into its next one. It returns nil if the states are small, or
// if the patch wouldn't save about half. The patch shares memory with next. The time is linear in the states' sizes.
func Diff(key string, old, next []byte) *Patch {
	if min(len(old), len(next)) < minPatched {
		return nil
	}
	d := differ{old: old, next: next, stride: max(anchorBytes, len(old)/maxAnchors+1)}
	d.index()
	var pieces []*Patch_Piece
	for room := len(next) / 2; d.done < len(next); {
		m := d.search(d.done + room)
		if room -= m.at - d.done + pieceBytes; room < 0 {
			return nil
		}
		pieces = append(pieces, &Patch_Piece{Literal: next[d.done:m.at], Offset: uint32(m.from), Length: uint32(m.length)})
		d.done = m.at + m.length
	}
	return &Patch{Key: key, OldHash: xxhash.Sum64(old), Pieces: pieces}
}

// differ finds the ranges of next that also occur in old, from left to right.
type differ struct {
	old, next []byte
	done      int // the bytes of next that the pieces so far cover
	stride    int // the distance between two anchors
	// anchors maps the hash of an anchor to its number, counted from 1. Of several with one hash, it keeps the first.
	anchors [1 << slotBits]uint16
}

// match says that next[at:] and old[from:] begin with the same length bytes.
type match struct{ at, from, length int }

func (d *differ) slotOf(data []byte) *uint16 {
	const multiplier = 0x9e3779b97f4a7c15 // any large odd number; xxhash would take most of a probe's time
	le, sample := binary.LittleEndian, data[:anchorBytes]
	hash := (le.Uint64(sample) + 3*le.Uint64(sample[8:]) + 5*le.Uint64(sample[16:]) + 7*le.Uint64(sample[24:])) * multiplier
	return &d.anchors[hash>>(64-slotBits)]
}

func (d *differ) index() {
	for i := (len(d.old) - anchorBytes) / d.stride; i >= 0; i-- {
		*d.slotOf(d.old[i*d.stride:]) = uint16(i + 1)
	}
}

// search returns the next match, or an empty one at the end of the state. It gives up after the first probes past limit.
//
// An unchanged range contains an anchor in each stride, so a few strides of probes are enough to recognize it. Between
// such runs of probes, the search skips as far as it has already come, which makes a complete rewrite cheap to reject.
func (d *differ) search(limit int) match {
	last, run := len(d.next)-anchorBytes, 2*d.stride+anchorBytes
	for at := d.done; at <= last; at += min(at-d.done, max(last-at, 0)/2) {
		isFinal := at > limit
		for end := min(at+run, last+1); at < end; at++ {
			if anchor := int(*d.slotOf(d.next[at:])); anchor != 0 {
				m := d.extend(at, (anchor-1)*d.stride)
				if m.length >= minMatch {
					return m
				}
				at = max(at, m.at+m.length-anchorBytes) // further probes within this range would only find it again
			}
		}
		if isFinal {
			break
		}
	}
	return match{at: len(d.next)}
}

// extend returns the longest match around a position in each state.
func (d *differ) extend(at, from int) match {
	m := match{at, from, commonPrefix(d.next[at:], d.old[from:])}
	for m.at > d.done && m.from > 0 && d.next[m.at-1] == d.old[m.from-1] {
		m = match{m.at - 1, m.from - 1, m.length + 1}
	}
	return m
}

func commonPrefix(a, b []byte) int {
	const block = 128
	n, most := 0, min(len(a), len(b))
	for n+block <= most && string(a[n:n+block]) == string(b[n:n+block]) {
		n += block
	}
	for n < most && a[n] == b[n] {
		n++
	}
	return n
}
