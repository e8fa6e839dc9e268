package durable

import (
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

const (
	snapshotMagic = "RVDU"
	// A state without a Clock has format 1, which nodes below feature level 3 read.
	snapshotVersion      = 1
	snapshotVersionClock = 2
	maxRecord            = max(MaxState, MaxMessage) + 8<<10
)

// WriteTo writes the state as a snapshot. Equal states have equal snapshots.
func (s State) WriteTo(w io.Writer) (int64, error) {
	version := uint32(snapshotVersion)
	if s.clock != nil {
		version = snapshotVersionClock
	}
	out := records.NewWriter(w, snapshotMagic, version)
	for _, k := range s.keys.All() {
		out.Write(kindKey, k)
	}
	for _, x := range s.sessions.All() {
		out.Write(kindSession, x)
	}
	for _, a := range s.answers.All() {
		out.Write(kindAnswer, a)
	}
	for _, r := range s.reminders.All() {
		out.Write(kindReminder, r)
	}
	for _, r := range s.ids.All() {
		out.Write(kindID, r)
	}
	return out.Close(s.end())
}

func (s State) end() *SnapshotEnd {
	return &SnapshotEnd{
		Last: s.last, TimeMs: s.timeMs, NextReminder: s.nextReminder, Keys: uint64(s.keys.Len()), Sessions: uint64(s.sessions.Len()),
		Answers: uint64(s.answers.Len()), Reminders: uint64(s.reminders.Len()), Ids: uint64(s.ids.Len()), Digest: s.digest,
		Clock: s.clock,
	}
}

// ReadState reads a snapshot. It checks the checksum, the counts and the digest. Errors wrap records.ErrInvalid, or are the reader's own.
func ReadState(r io.Reader) (State, error) {
	in, err := records.NewReader(r, snapshotMagic, snapshotVersionClock, maxRecord)
	if err != nil {
		return State{}, err
	}
	var s State
	for {
		kind, payload, err := in.Next()
		if err != nil {
			return State{}, err
		}
		switch kind {
		case kindKey:
			err = load(payload, &Key{}, s.putKey)
		case kindSession:
			err = load(payload, &Session{}, s.putSession)
		case kindAnswer:
			err = load(payload, &Answer{}, s.putAnswer)
		case kindReminder:
			err = load(payload, &Reminder{}, s.putReminder)
		case kindID:
			err = load(payload, &RequestID{}, s.putID)
		case kindEnd:
			return s.finish(payload)
		default:
			err = fmt.Errorf("%w: a record has the unknown kind %d", records.ErrInvalid, kind)
		}
		if err != nil {
			return State{}, err
		}
	}
}

func load[T proto.Message](payload []byte, m T, put func(T)) error {
	if err := proto.Unmarshal(payload, m); err != nil {
		return fmt.Errorf("%w: a record can't be decoded: %w", records.ErrInvalid, err)
	}
	put(m)
	return nil
}

// finish compares what was read with the last record.
func (s State) finish(payload []byte) (State, error) {
	end := &SnapshotEnd{}
	if err := proto.Unmarshal(payload, end); err != nil {
		return State{}, fmt.Errorf("%w: the last record: %w", records.ErrInvalid, err)
	}
	s.last, s.timeMs, s.nextReminder = end.GetLast(), end.GetTimeMs(), end.GetNextReminder()
	s.clock = end.GetClock()
	if got := s.end(); !proto.Equal(got, end) {
		return State{}, fmt.Errorf("%w: it has %v, its last record says %v", records.ErrInvalid, got, end)
	}
	return s, nil
}
