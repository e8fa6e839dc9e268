package leader

import (
	"time"

	"github.com/hupe1980/rivven-cluster/internal/process/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/holds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/requestids"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/sessions"
)

// sessionsClosed is how many sessions one entry closes.
const sessionsClosed = 100

// expiry removes what has had its time: sessions, request ids, holds, events, and the items of cleared
// collections. Only an entry removes anything, and a partition has none while it is idle or refuses all
// requests. So this part mostly asks for one.
type expiry struct {
	*shared
	clock   *clock
	routers *routers

	unused []uint64 // sessions to close with the next entry
	holds  map[uint64]seenHold
}

// seenHold is when a leader has first seen a hold with its number of renewals.
type seenHold struct {
	renewals uint64
	at       time.Duration
}

func (e *expiry) tend() {
	if !e.serving {
		return
	}
	idle := len(e.inFlight) == 0
	if idle && (e.hasOldIDs() || items.Clearing(e.head.Tx())) {
		e.entryNeeded = true
	}
	if len(e.expiredHolds()) > 0 {
		e.entryNeeded = true
	}
}

func (e *expiry) hasOldIDs() bool {
	if e.isOpen() {
		for oldest := range requestids.ByTime(e.head.Tx()) {
			return oldest < e.clock.now().elapsedMs-(requestids.Retention+renewInterval).Milliseconds()
		}
	}
	return false
}

func (e *expiry) checkEvents(nowMs int64) {
	if len(e.inFlight) == 0 && e.p.Settings.Retention().Exceeded(e.head.Tx(), nowMs) {
		e.entryNeeded = true
	}
}

// expiredHolds returns the holds that were not renewed in time, or are of a backup that has been
// restored.
func (e *expiry) expiredHolds() (ids []uint64) {
	if !holds.Any(e.head.Tx()) {
		e.holds = nil
		return nil
	}
	now, seen := e.env.Boot(), map[uint64]seenHold{}
	for h := range holds.All(e.head.Tx()) {
		since := e.holds[h.GetId()]
		if since.renewals != h.GetRenewals() {
			since = seenHold{h.GetRenewals(), now}
		}
		seen[h.GetId()] = since
		if h.GetOrigin() != e.p.Origin || now-since.at >= e.p.Low.Duration(lowered.HoldLifetime, holds.Lifetime) {
			ids = append(ids, h.GetId())
		}
	}
	e.holds = seen
	return ids
}

// tidy begins an entry with the end of expired holds and events.
func (e *expiry) tidy(b *turn.Batch) {
	for _, id := range e.expiredHolds() {
		b.Change(entry.EndHold(id))
	}
	b.DropOldEvents()
}

func (e *expiry) findUnusedSessions() {
	if !e.isOpen() || len(e.unused) > 0 {
		return
	}
	oldest := e.clock.now().elapsedMs - sessions.Lifetime.Milliseconds()
	for session := range sessions.From(e.head.Tx(), 0) {
		if session.GetTimeMs() < oldest && len(e.unused) < sessionsClosed && !e.routers.hasOpen(session.GetNodeId()) {
			e.unused = append(e.unused, session.GetNodeId())
		}
	}
}

func (e *expiry) closeSessions(b *turn.Batch) { b.Entry.Closed, e.unused = e.unused, nil }

func (e *expiry) endTerm() { e.unused, e.holds = nil, nil }
