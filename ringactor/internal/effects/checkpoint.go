package effects

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/table"
)

// Tables returns what a checkpoint keeps on disk. The ids are a format, and continue those of
// package durable.
func (s *State) Tables() table.Set {
	return table.Set{
		{ID: 32, Table: &s.outbox},
		{ID: 33, Table: &s.items},
		{ID: 34, Table: &s.itemsByKey},
		{ID: 35, Table: &s.schedule},
		{ID: 36, Table: &s.events},
		{ID: 37, Table: &s.eventsByKey},
	}
}

// WriteHead writes all that is not in the tables.
func (s *State) WriteHead(out *records.Writer) {
	writeAll(out, kindEpoch, values(s.epochs.All()))
	writeAll(out, kindStream, values(s.streams.All()))
	writeAll(out, kindHold, s.Holds())
	for kind, count := range s.unbound.All() {
		out.WriteEncoded(kindUnbound, append(records.AppendNumbers(nil, uint64(count)), kind...))
	}
	sums := records.AppendNumbers(nil, s.digest, uint64(s.memory), uint64(s.eventBytes))
	for _, u := range s.usage[Outbox:] {
		sums = records.AppendNumbers(sums, uint64(u.Count), uint64(u.Bytes), uint64(u.Failing))
	}
	out.WriteEncoded(kindSums, sums)
}

// LoadHead adds a record that WriteHead has written. Errors wrap records.ErrInvalid.
func (s *State) LoadHead(kind byte, payload []byte) (err error) {
	switch kind {
	case kindUnbound:
		var count uint64
		payload, err = records.Numbers(payload, &count)
		s.unbound = s.unbound.With(name(payload), int(count))
	case kindSums:
		var memory, eventBytes uint64
		payload, err = records.Numbers(payload, &s.digest, &memory, &eventBytes)
		s.memory, s.eventBytes = int64(memory), int64(eventBytes)
		for place := Outbox; place < places && err == nil; place++ {
			var count, bytes, failing uint64
			payload, err = records.Numbers(payload, &count, &bytes, &failing)
			s.usage[place] = Usage{Count: int(count), Bytes: int(bytes), Failing: int(failing)}
		}
	default:
		err = s.Load(kind, payload)
	}
	return err
}
