package watch

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// Cursor is the text of a position among the events of a key or of a kind.
type Cursor string

// Apps store cursors, so their format must stay readable. A cursor is, in base64 for URLs without padding:
//
//	the version, 1 byte
//	the scope, 4 bytes in little endian
//	for each partition, in ascending order: its index as a uvarint, the epoch in 8 bytes, and the
//	number as a uvarint
const (
	cursorVersion = 1
	maxCursor     = 32 << 10
)

var (
	errMalformed = errors.New("the cursor is malformed: pass one on as you got it")
	errScope     = errors.New("the cursor is of another key or kind")
)

// beforeOldest is a special epoch, which means that a partition is read from its oldest event. It can't collide with a
// real epoch, whose id is always odd.
const beforeOldest = 2

// position is a decoded cursor, and is immutable. Each of its places says how far a watcher has read in one partition.
// An initial partition without a place is read from its oldest event. Any other partition without a place was split off
// later, and continues from its parent's place.
type position struct {
	scope  uint32
	places []place
}

type place struct {
	partition uint32
	epoch     uint64
	number    uint64
}

func placeOf(partition uint32, p *events.Position) place {
	return place{partition, p.GetEpoch(), p.GetNumber()}
}

// scopeOf hashes the kind and key that a cursor belongs to, so that parse can refuse the cursor for others. An empty
// key means the whole kind.
func scopeOf(kind, key string) uint32 { return uint32(xxhash.Sum64String(kind+"/"+key) >> 32) }

// CursorAt returns a cursor for a whole kind that is at ends[i] in partitions[i]. partitions must be in ascending order.
func CursorAt(kind string, partitions []uint32, ends []*events.Position) Cursor {
	p := position{scope: scopeOf(kind, "")}
	for i, end := range ends {
		p.places = append(p.places, placeOf(partitions[i], end))
	}
	return p.cursor()
}

// inheriting returns p with a place for a partition that a split has created. Unless p has one already, the partition
// continues from where the watcher was in its nearest ancestor.
func (p position) inheriting(kind keymap.Kind, partition uint32) position {
	for from := partition; ; {
		i, found := p.find(from)
		parent, isChild := kind.Parent(from)
		switch {
		case from == partition && (found || !isChild):
			return p
		case found:
			return p.with(place{partition, p.places[i].epoch, p.places[i].number})
		case !isChild:
			return p.with(place{partition, beforeOldest, 0})
		}
		from = parent
	}
}

// aheadOf reports whether the position names a partition that kind doesn't have. If so, it returns the existing
// partition from which that would have been split off.
func (p position) aheadOf(kind keymap.Kind) (uint32, bool) {
	for _, at := range p.places {
		if index := at.partition; !kind.Has(index) {
			for !kind.Has(index) {
				index, _ = kind.Parent(index)
			}
			return index, true
		}
	}
	return 0, false
}

func (p position) find(partition uint32) (int, bool) {
	return slices.BinarySearchFunc(p.places, partition, func(x place, partition uint32) int { return cmp.Compare(x.partition, partition) })
}

// in returns the position in a partition, nil if that is before its oldest event.
func (p position) in(partition uint32) *events.Position {
	if i, ok := p.find(partition); ok && p.places[i].epoch != beforeOldest {
		return &events.Position{Epoch: p.places[i].epoch, Number: p.places[i].number}
	}
	return nil
}

func (p position) with(at place) position {
	switch i, ok := p.find(at.partition); {
	case !ok:
		p.places = slices.Insert(slices.Clone(p.places), i, at)
	case p.places[i] != at:
		p.places = slices.Clone(p.places)
		p.places[i] = at
	}
	return p
}

// only returns p without the places of all other partitions.
func (p position) only(partition uint32) position {
	if i, ok := p.find(partition); ok {
		return position{p.scope, []place{p.places[i]}}
	}
	return position{scope: p.scope}
}

func (p position) cursor() Cursor {
	b := binary.LittleEndian.AppendUint32([]byte{cursorVersion}, p.scope)
	for _, at := range p.places {
		b = binary.AppendUvarint(b, uint64(at.partition))
		b = binary.LittleEndian.AppendUint64(b, at.epoch)
		b = binary.AppendUvarint(b, at.number)
	}
	return Cursor(base64.RawURLEncoding.EncodeToString(b))
}

// parse reads a cursor for watching a key. A cursor for the whole kind is valid for each of its keys.
func parse(c Cursor, kind, key string) (position, error) {
	p := position{scope: scopeOf(kind, key)}
	if c == "" {
		return p, nil
	}
	if len(c) > maxCursor {
		return p, errMalformed
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(string(c))
	if err != nil || len(b) < 5 || b[0] != cursorVersion {
		return p, errMalformed
	}
	if scope := binary.LittleEndian.Uint32(b[1:]); scope != p.scope && scope != scopeOf(kind, "") {
		return p, errScope
	}
	for b = b[5:]; len(b) > 0; {
		index, n := binary.Uvarint(b)
		if n <= 0 || index > 1<<20 || len(b) < n+8 || len(p.places) > 0 && uint32(index) <= p.places[len(p.places)-1].partition {
			return p, errMalformed
		}
		number, m := binary.Uvarint(b[n+8:])
		if m <= 0 {
			return p, errMalformed
		}
		p.places = append(p.places, place{uint32(index), binary.LittleEndian.Uint64(b[n:]), number})
		b = b[n+8+m:]
	}
	return p, nil
}
