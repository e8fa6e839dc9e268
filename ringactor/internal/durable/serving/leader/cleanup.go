package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
)

// sessionsClosed limits how many unused router sessions one log entry closes.
const sessionsClosed = 100

// cleanup is the part of the server that removes expired sessions, request ids, holds and events, and the items of
// cleared collections. Only a log entry can remove anything, and a partition writes no entries while it is idle or
// refuses all requests. So this part mostly just asks for an entry.
type cleanup struct {
	*shared
	clock   *clock
	routers *routers

	unused []uint64 // sessions to close with the next entry
	holds  map[uint64]seenHold
}

// seenHold records when the leader first saw the latest renewal of a backup's hold on the partition. The hold's
// lifetime counts from then.
type seenHold struct {
	renewals uint64
	at       time.Duration
}

func (c *cleanup) tend() {
	if !c.serving {
		return
	}
	idle := len(c.inFlight) == 0
	if idle && (c.hasOldIDs() || items.Clearing(c.head.Tx())) {
		c.entryNeeded = true
	}
	if len(c.expiredHolds()) > 0 {
		c.entryNeeded = true
	}
}

func (c *cleanup) hasOldIDs() bool {
	if c.isOpen() {
		for oldest := range replies.IDsByTime(c.head.Tx()) {
			return oldest < c.clock.now().elapsedMs-(replies.IDRetention+renewInterval).Milliseconds()
		}
	}
	return false
}

func (c *cleanup) checkEvents(nowMs int64) {
	if len(c.inFlight) == 0 && c.p.Settings.Retention().Exceeded(c.head.Tx(), nowMs) {
		c.entryNeeded = true
	}
}

// expiredHolds returns the ids of the backup holds that were not renewed in time, or came with a restored backup.
func (c *cleanup) expiredHolds() (ids []uint64) {
	if !backupholds.Any(c.head.Tx()) {
		c.holds = nil
		return nil
	}
	now, seen := c.env.Boot(), map[uint64]seenHold{}
	for h := range backupholds.All(c.head.Tx()) {
		since := c.holds[h.GetId()]
		if since.renewals != h.GetRenewals() {
			since = seenHold{h.GetRenewals(), now}
		}
		seen[h.GetId()] = since
		if h.GetOrigin() != c.p.Origin || now-since.at >= c.p.Low.Duration(lowered.HoldLifetime, backupholds.Lifetime) {
			ids = append(ids, h.GetId())
		}
	}
	c.holds = seen
	return ids
}

// tidy adds the removal of expired holds and events to the start of a batch.
func (c *cleanup) tidy(b *turn.Batch) {
	for _, id := range c.expiredHolds() {
		b.Change(entry.EndHold(id))
	}
	b.Events.DropOldEvents()
}

func (c *cleanup) findUnusedSessions() {
	if !c.isOpen() || len(c.unused) > 0 {
		return
	}
	oldest := c.clock.now().elapsedMs - replies.SessionLifetime.Milliseconds()
	for session := range replies.SessionsFrom(c.head.Tx(), 0) {
		if session.GetTimeMs() < oldest && len(c.unused) < sessionsClosed && !c.routers.hasOpen(session.GetNodeId()) {
			c.unused = append(c.unused, session.GetNodeId())
		}
	}
}

func (c *cleanup) closeSessions(b *turn.Batch) { b.Entry.Closed, c.unused = c.unused, nil }

func (c *cleanup) endTerm(actor.Context) { c.unused, c.holds = nil, nil }
