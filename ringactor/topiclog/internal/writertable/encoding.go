package writertable

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// version begins an encoded table, which is stored and also sent to other replicas. All its numbers are varints.
const version = 1

var errMalformed = errors.New("the table of writers is malformed")

// Encode returns the table without its limit and the log's start.
func (t *Table) Encode() []byte {
	var data []byte
	put := func(numbers ...uint64) {
		for _, n := range numbers {
			data = binary.AppendUvarint(data, n)
		}
	}
	var isBest uint64
	if t.isBest {
		isBest = 1
	}
	put(version, isBest, uint64(t.window.weight), uint64(len(t.window.milestones)))
	for _, p := range append([]topic.Position{t.through, t.forgotten, t.unseen}, t.window.milestones...) {
		put(p.Epoch, p.Offset)
	}
	for _, q := range []*queue{&t.lasting, &t.single} {
		put(uint64(q.length))
		for w := q.oldest; w != nil; w = w.newer {
			put(w.id, w.since.Epoch, w.since.Offset, uint64(len(w.stamps)))
			for _, s := range w.stamps {
				put(s.Sequence, s.At.Epoch, s.At.Offset, uint64(s.Events))
			}
		}
	}
	return data
}

// Export encodes the table as it was at a position. It leaves out the oldest writers if it would exceed maxBytes.
func (t *Table) Export(at topic.Position, maxBytes int) ([]byte, error) {
	clone, err := Decode(t.Encode())
	if err != nil {
		return nil, err
	}
	clone.Rewind(at)
	for {
		data, count := clone.Encode(), clone.Count()
		switch {
		case len(data) <= maxBytes || count == Count{}:
			return data, nil
		case count.Single > idleWriters || count.Lasting == 0:
			count.Single /= 2
		default:
			count.Lasting = count.Lasting * 3 / 4
		}
		clone.SetLimit(count)
	}
}

// Decode is the reverse of Encode.
func Decode(data []byte) (*Table, error) {
	d, t := decoder{data: data}, New()
	if d.upTo(version) != version {
		return nil, errMalformed
	}
	t.isBest = d.upTo(1) == 1
	t.window.weight = d.upTo(milestoneWeight)
	milestones := d.upTo(maxMilestones)
	t.through = d.position()
	t.forgotten = d.position()
	t.unseen = d.position()
	for range milestones {
		t.window.milestones = append(t.window.milestones, d.position())
	}
	d.writers(t, &t.lasting, Max.Lasting)
	d.writers(t, &t.single, Max.Single)
	if d.failed || len(d.data) > 0 {
		return nil, errMalformed
	}
	return t, nil
}

// decoder returns 0 for a number that is missing or too large, and notes the failure.
type decoder struct {
	data   []byte
	failed bool
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.data)
	if size <= 0 {
		d.failed = true
		return 0
	}
	d.data = d.data[size:]
	return n
}

func (d *decoder) upTo(limit int) int {
	n := int(min(d.number(), math.MaxInt32))
	if n > limit {
		d.failed = true
		return 0
	}
	return n
}

func (d *decoder) position() topic.Position {
	return topic.Position{Epoch: d.number(), Offset: d.number()}
}

func (d *decoder) writers(t *Table, q *queue, limit int) {
	for range d.upTo(limit) {
		w := &writer{id: d.number(), since: d.position()}
		for range d.upTo(StampsPerWriter) {
			stamp := Stamp{Sequence: d.number(), At: d.position(), Events: uint32(d.upTo(kafkabatch.MaxRecords))}
			w.stamps = append(w.stamps, stamp)
		}
		if d.failed || t.writers[w.id] != nil || isAfter(w.end(), t.through) {
			d.failed = true
			return
		}
		t.writers[w.id] = w
		q.push(w)
	}
}
