package replica

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
)

// ReasonStale is the reason for refusing a log entry whose turns ran on another state, or in another Raft term. The
// entry had no effect.
const ReasonStale = "stale"

// Apply returns the state after an entry that was appended to the log in the given term. It is a pure function, so all
// replicas get the same result. On an error it returns the state unchanged. The error is a *consensus.Refusal, or
// consensus.ErrHalt if a patch shows that this state differs from the leader's.
//
// An entry contains the results of turns that ran on one state, so it applies only to that state. It must also have
// been appended in the term in which it was evaluated: a deposed leader may have missed a read that its successor has
// answered since.
func (s State) Apply(term uint64, e *entry.Entry) (State, error) {
	if !s.fits(term, e) {
		return s, &consensus.Refusal{Reason: ReasonStale, Message: fmt.Sprintf("the requests were evaluated on entry %x in term %d, the state is at entry %x in term %d",
			e.GetBase(), e.GetTerm(), s.Last, term)}
	}
	patched, err := s.patched(e)
	if err != nil {
		return s, err
	}
	keystates.SetAll(&s.tables, patched)
	s.Last, s.TimeMs = e.GetId(), max(s.TimeMs, e.GetTimeMs())
	s.Clock, s.Share = cmp.Or(e.GetClock(), s.Clock), cmp.Or(e.GetShare(), s.Share)
	for _, part := range e.GetParts() {
		s.applyRecords(part)
		if len(part.GetItems()) > 0 { // each call also removes cleared items
			items.Apply(&s.tables, part.GetItems())
		}
	}
	s.applyRecords(e)
	items.Apply(&s.tables, e.GetItems())
	replies.ExpireIDs(&s.tables, s.ElapsedMs(), s.Clock != nil)
	return s, nil
}

func (s *State) fits(term uint64, e *entry.Entry) bool {
	return e.GetTerm() == term && e.GetBase() == s.Last
}

// applyRecords applies all changes of an entry or a part, except the changes of items. The order must never change: a
// request id may refer to an answer in the same entry, and cancelling a key's reminders must spare the reminders that
// the same entry adds.
func (s *State) applyRecords(e *entry.Entry) {
	tx := &s.tables
	keystates.SetAll(tx, e.GetKeys())
	for _, node := range e.GetClosed() {
		replies.CloseSession(tx, node)
	}
	for _, a := range e.GetAnswered() {
		replies.AddToSession(tx, a, s.ElapsedMs())
	}
	for _, r := range e.GetIds() {
		replies.RequestIDs.Put(tx, replies.WithAnswer(tx, r))
	}
	for _, r := range e.GetForgotten() {
		replies.ForgetID(tx, r.GetKey(), r.GetId())
	}
	for _, key := range e.GetCancelled() {
		reminders.Cancel(tx, key)
	}
	for _, id := range e.GetRemoved() {
		reminders.Remove(tx, id)
	}
	for _, r := range e.GetAdded() {
		reminders.Table.Put(tx, r)
	}
	for _, c := range e.GetEffects() {
		c.ApplyTo(tx)
	}
	for _, c := range e.GetRecords() {
		tx.Apply(c)
	}
}

// ApplyHold returns the state after a command with which a backup begins, renews or ends a hold on messages. The
// command bypasses the leader's server, so ApplyHold changes State.Last: entries that the server has computed without
// knowing of the command are then refused as stale.
func (s State) ApplyHold(m *backupholds.Hold) (State, *backupholds.Held) {
	held := &backupholds.Held{Lasted: true}
	if m.GetStep() == backupholds.Hold_STEP_END {
		held.Digest = s.Digest()
	}
	if !backupholds.Apply(&s.tables, m) {
		return s, &backupholds.Held{}
	}
	s.Last = xxhash.Sum64(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, s.Last), m.GetId())) | 1
	return s, held
}

// Check refuses a malformed command, without looking at any state.
func Check(command proto.Message) error {
	switch c := command.(type) {
	case *entry.Entry:
		return entry.Check(c)
	case *backupholds.Hold:
		if c.GetId() == 0 || c.GetStep() < backupholds.Hold_STEP_BEGIN || c.GetStep() > backupholds.Hold_STEP_END || consensus.HasUnknownFields(c) {
			return entry.Invalid("the hold has id %x and step %d, or fields that this version doesn't know", c.GetId(), c.GetStep())
		}
		return nil
	}
	return entry.Invalid("%T is not a command of a partition", command)
}
