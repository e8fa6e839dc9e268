package replica

import (
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// WriteTo writes the state as a snapshot. Equal states have equal snapshots.
func (s State) WriteTo(w io.Writer) (int64, error) {
	out := records.NewWriter(w, snapshotMagic, snapshotNewest)
	sound := s.tables.Write(out)
	if base := s.tables.Base(); !sound && out.Err() == nil && base != nil {
		base.Fail(errors.New("its records don't have the digest of the state"))
	}
	return out.Close(s.end())
}

// end returns the last record of a snapshot or of a checkpoint's head. It contains the state's own fields, and the
// counts and digests that a reader checks.
func (s *State) end() *SnapshotEnd {
	tx := &s.tables
	return &SnapshotEnd{
		Last: s.Last, TimeMs: s.TimeMs, Clock: s.Clock, Share: s.Share,
		NextReminder: reminders.Last.Get(tx), Digest: tx.Sum(store.Keys).Digest,
		Keys: uint64(keystates.Table.Len(tx)), Reminders: uint64(reminders.Table.Len(tx)), Ids: uint64(replies.RequestIDs.Len(tx)),
		Sessions: uint64(replies.Sessions.Len(tx)), Answers: uint64(replies.Answers.Len(tx)),
		Effects: s.counters(), Items: items.TotalsOf(tx), Records: tx.Totals(),
	}
}

// ReadState reads a snapshot. It checks the checksum, the counts and the digest. Errors wrap
// records.ErrInvalid, or are the reader's own.
func ReadState(r io.Reader) (State, error) {
	return readSnapshot(r, func(*State) error { return nil })
}

// readSnapshot is like ReadState, but calls added after each record that it has loaded.
func readSnapshot(r io.Reader, added func(*State) error) (State, error) {
	in, err := records.NewReader(r, snapshotMagic, snapshotNewest, store.MaxRecord)
	if err != nil {
		return State{}, err
	}
	return read(in, func(s *State, kind byte, payload []byte) error {
		if err := s.tables.Load(kind, payload); err != nil {
			return err
		}
		return added(s)
	})
}

// read passes the records of a snapshot or of a checkpoint's head to load, and checks the resulting state against the
// counts and digests in the final record.
func read(in *records.Reader, load func(s *State, kind byte, payload []byte) error) (State, error) {
	var s State
	end := &SnapshotEnd{}
	if err := in.Each(end, func(kind byte, payload []byte) error { return load(&s, kind, payload) }); err != nil {
		return State{}, err
	}
	tx, counters := &s.tables, end.GetEffects()
	s.Last, s.TimeMs, s.Clock, s.Share = end.GetLast(), end.GetTimeMs(), end.GetClock(), end.GetShare()
	reminders.Last.Set(tx, end.GetNextReminder())
	epochs.Last.Raise(tx, counters.GetLast())
	events.Last.Raise(tx, counters.GetLastEvent())
	events.Dropped.Set(tx, counters.GetDropped())
	if got := s.end(); !proto.Equal(got, end) {
		return State{}, fmt.Errorf("%w: it has %v, its last record says %v", records.ErrInvalid, got, end)
	}
	return s, nil
}
