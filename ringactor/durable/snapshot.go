package durable

import (
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

const (
	snapshotMagic = "RVDU"
	// A state without a Clock has format 1, which nodes below feature level 3 read.
	snapshotVersion      = 1
	snapshotVersionClock = 2
	// Format 3 has effects, or reminders with names.
	snapshotVersionEffects = 3
	// Format 4 has items.
	snapshotVersionItems = 4
	// Format 5 has a share.
	snapshotVersionShare = 5
	// Format 6 has streams with a modulus.
	snapshotVersionModuli = 6
	snapshotVersionNewest = snapshotVersionModuli
	// maxRecord allows for a message within a Failure, with its text.
	maxRecord = max(MaxState, MaxMessage) + 64<<10
)

// WriteTo writes the state as a snapshot. Equal states have equal snapshots.
func (s State) WriteTo(w io.Writer) (int64, error) {
	version := uint32(snapshotVersion)
	switch {
	case s.effectState().HasModuli():
		version = snapshotVersionModuli
	case s.share != nil:
		version = snapshotVersionShare
	case s.collections.Totals() != nil:
		version = snapshotVersionItems
	case s.effectState().Counters() != nil || s.named.Len() > 0:
		version = snapshotVersionEffects
	case s.clock != nil:
		version = snapshotVersionClock
	}
	out := records.NewWriter(w, snapshotMagic, version)
	digest := s.keys.Write(out, kindKey)
	digest += s.writeSessions(out)
	digest += s.reminders.Write(out, kindReminder)
	digest += s.ids.Write(out, kindID)
	if sound := s.effectState().Write(out) && s.collections.Write(out) && digest == s.digest; !sound && out.Err() == nil && s.base != nil {
		s.base.Fail(errors.New("its records don't have the digest of the state"))
	}
	return out.Close(s.end())
}

func (s *State) writeSessions(out *records.Writer) (digest uint64) {
	for _, x := range s.sessions.All() {
		out.Write(kindSession, x)
		digest += records.Hash(kindSession, x)
	}
	for _, a := range s.answers.All() {
		out.Write(kindAnswer, a)
		digest += records.Hash(kindAnswer, a)
	}
	return digest
}

func (s State) end() *SnapshotEnd {
	return &SnapshotEnd{
		Last: s.last, TimeMs: s.timeMs, NextReminder: s.nextReminder, Keys: uint64(s.keys.Len()), Sessions: uint64(s.sessions.Len()),
		Answers: uint64(s.answers.Len()), Reminders: uint64(s.reminders.Len()), Ids: uint64(s.ids.Len()), Digest: s.digest,
		Clock: s.clock, Effects: s.effectState().Counters(), Items: s.collections.Totals(), Share: s.share,
	}
}

// ReadState reads a snapshot. It checks the checksum, the counts and the digest. Errors wrap records.ErrInvalid, or are the reader's own.
func ReadState(r io.Reader) (State, error) {
	return readState(r, func(*State) error { return nil })
}

// readState calls added after each record but the last.
func readState(r io.Reader, added func(*State) error) (State, error) {
	in, err := records.NewReader(r, snapshotMagic, snapshotVersionNewest, maxRecord)
	if err != nil {
		return State{}, err
	}
	s := State{effects: &effects.State{}}
	for {
		kind, payload, err := in.Next()
		if err != nil {
			return State{}, err
		}
		switch kind {
		case kindKey:
			err = records.Load(payload, &Key{}, s.putKey)
		case kindSession:
			err = records.Load(payload, &Session{}, s.putSession)
		case kindAnswer:
			err = records.Load(payload, &Answer{}, s.putAnswer)
		case kindReminder:
			err = records.Load(payload, &Reminder{}, s.putReminder)
		case kindID:
			err = records.Load(payload, &RequestID{}, s.putID)
		case kindEnd:
			return s.finish(payload)
		default:
			var known bool
			if known, err = s.collections.Load(kind, payload); !known {
				err = s.effects.Load(kind, payload)
			}
		}
		if err == nil {
			err = added(&s)
		}
		if err != nil {
			return State{}, err
		}
	}
}

// finish compares what was read with the last record.
func (s State) finish(payload []byte) (State, error) {
	end := &SnapshotEnd{}
	if err := proto.Unmarshal(payload, end); err != nil {
		return State{}, fmt.Errorf("%w: the last record: %w", records.ErrInvalid, err)
	}
	s.last, s.timeMs, s.nextReminder = end.GetLast(), end.GetTimeMs(), end.GetNextReminder()
	s.clock, s.share = end.GetClock(), end.GetShare()
	if s.effects.Finish(end.GetEffects()); s.effects.Counters() == nil {
		s.effects = nil
	}
	if got := s.end(); !proto.Equal(got, end) {
		return State{}, fmt.Errorf("%w: it has %v, its last record says %v", records.ErrInvalid, got, end)
	}
	return s, nil
}
