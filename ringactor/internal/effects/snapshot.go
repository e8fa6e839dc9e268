package effects

import (
	"fmt"
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

// The kinds of records in snapshots and digests. They are a format, and continue those of package
// durable.
const (
	kindEpoch    = 16
	kindItem     = 17
	kindStream   = 18
	kindEvent    = 19
	kindHold     = 20
	kindCounters = 21 // only in digests
	kindUnbound  = 22 // only in the heads of checkpoints
	kindSums     = 23 // the last of the effects in such a head
)

// IsHold reports whether a kind of record is that of holds.
func IsHold(kind byte) bool { return kind == kindHold }

// Counters returns what a snapshot needs beside the records, nil if the state is the zero value.
func (s *State) Counters() *Counters {
	if s.last == 0 && s.memory == 0 {
		return nil
	}
	return &Counters{Last: s.last, LastEvent: s.lastEvent, Dropped: s.dropped, Digest: s.digest}
}

// Digest is a hash of the state, 0 for the zero value.
func (s *State) Digest() uint64 {
	if c := s.Counters(); c != nil {
		return records.Hash(kindCounters, c)
	}
	return 0
}

// Write writes all records, and reports whether they have the state's digest.
func (s *State) Write(out *records.Writer) bool {
	digest := writeAll(out, kindEpoch, values(s.epochs.All()))
	digest += s.outbox.Write(out, kindItem)
	digest += s.items.Write(out, kindItem)
	digest += writeAll(out, kindStream, values(s.streams.All()))
	digest += s.events.Write(out, kindEvent)
	digest += writeAll(out, kindHold, s.Holds())
	return digest == s.digest
}

func writeAll[R records.Record](out *records.Writer, kind byte, all iter.Seq[R]) (digest uint64) {
	for r := range all {
		out.Write(kind, r)
		digest += records.Hash(kind, r)
	}
	return digest
}

// Load adds a record of a snapshot. Errors wrap records.ErrInvalid.
func (s *State) Load(kind byte, payload []byte) error {
	switch kind {
	case kindEpoch:
		return records.Load(payload, &Epoch{}, s.putEpoch)
	case kindItem:
		return records.Load(payload, &Item{}, s.putItem)
	case kindStream:
		return records.Load(payload, &Stream{}, func(x *Stream) { s.Apply(Advance(x)) })
	case kindEvent:
		return records.Load(payload, &Event{}, s.putEvent)
	case kindHold:
		return records.Load(payload, &Hold{}, s.PutHold)
	}
	return fmt.Errorf("%w: a record has the unknown kind %d", records.ErrInvalid, kind)
}

// Finish is called after the last record. The caller compares [State.Counters] afterwards.
func (s *State) Finish(c *Counters) {
	s.last, s.lastEvent, s.dropped = max(s.last, c.GetLast()), max(s.lastEvent, c.GetLastEvent()), c.GetDropped()
}

// HasUnknownFields reports whether the change is of a newer version.
func (x *Change) HasUnknownFields() bool {
	switch c := x.GetChange().(type) {
	case *Change_Begin:
		return len(x.unknownFields) > 0 || hasUnknown(c.Begin)
	case *Change_Put:
		return len(x.unknownFields) > 0 || hasUnknown(c.Put) || hasUnknown(c.Put.GetMessage())
	case *Change_Stream:
		return len(x.unknownFields) > 0 || hasUnknown(c.Stream)
	case *Change_Inherit:
		return len(x.unknownFields) > 0 || hasUnknown(c.Inherit)
	case *Change_Publish:
		return len(x.unknownFields) > 0 || hasUnknown(c.Publish) || hasUnknown(c.Publish.GetMessage())
	}
	return hasUnknown(x)
}

func hasUnknown(m proto.Message) bool { return len(m.ProtoReflect().GetUnknown()) > 0 }
