package durable

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

const (
	holdLifetime = 15 * time.Second
	maxHolds     = 64
)

var errHoldsChanged = errors.New("a hold has begun or ended")

// applyHold returns the state after a Hold. The command doesn't come from the server, so it changes
// the id of the last entry: those that were evaluated without it have no effect.
func (s State) applyHold(m *Hold) (State, *Held) {
	next := *s.effectState()
	switch old := next.Hold(m.GetId()); {
	case old == nil && (m.GetStep() != Hold_STEP_BEGIN || next.HoldCount() >= maxHolds):
		return s, &Held{}
	case m.GetStep() == Hold_STEP_END:
		next.Apply(effects.EndHold(m.GetId()))
	default:
		next.PutHold(&effects.Hold{Id: m.GetId(), Origin: effects.Origin(m.GetClusterId(), m.GetGroup()), Renewals: old.GetRenewals() + 1})
	}
	s.effects = &next
	s.last = xxhash.Sum64(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, s.last), m.GetId())) | 1
	return s, &Held{Lasted: true}
}

// seenHold is when a leader has first seen a hold with its number of renewals.
type seenHold struct {
	renewals uint64
	at       time.Duration
}

// followHolds makes the server continue from the replica's state if a Hold has changed that. It
// reports whether it has. While entries are in flight, the group's refusal does the same.
func (s *server) followHolds(ctx actor.Context) bool {
	applied, head := s.cfg.Replica.effects(), s.head.effectState()
	if !s.serving || len(s.inFlight) > 0 || applied.HoldCount()+head.HoldCount() == 0 || applied.SameHolds(head) {
		return false
	}
	s.restart(ctx, errHoldsChanged, 0)
	return true
}

// expiredHolds returns the holds that were not renewed in time, or are of a backup that has been
// restored.
func (s *server) expiredHolds() (ids []uint64) {
	if s.head.effectState().HoldCount() == 0 {
		s.holds = nil
		return nil
	}
	now, seen := s.env.Boot(), map[uint64]seenHold{}
	for h := range s.head.effects.Holds() {
		since := s.holds[h.GetId()]
		if since.renewals != h.GetRenewals() {
			since = seenHold{h.GetRenewals(), now}
		}
		seen[h.GetId()] = since
		if h.GetOrigin() != s.around.origin || now-since.at >= s.around.low.Duration(lowered.HoldLifetime, holdLifetime) {
			ids = append(ids, h.GetId())
		}
	}
	s.holds = seen
	return ids
}
