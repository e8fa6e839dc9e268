package coordinator

import (
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// timetable has the times of all leases, and decides what the keeper logs. It reads no clock.
//
// A new keeper can't know when a lease was last kept alive, so it grants the whole time to live
// again, unless the log has a remaining time. That is logged for silent leases only, and has to be
// taken back before another keep-alive is confirmed.
type timetable struct {
	leases map[uint64]*lease
	byDue  priority.Queue[*lease]
	dirty  []*lease // those that may need an entry in the log
}

type lease struct {
	priority.Slot
	id       uint64
	ttl      time.Duration
	heard    time.Duration // the last keep-alive, or when this keeper learned of the lease
	deadline time.Duration
	check    time.Duration // when its time is logged next, or it expires
	// due orders the heap. It may be before check, so that a keep-alive need not touch the heap.
	due time.Duration

	dirty    bool // it is in timetable.dirty
	silent   bool // check has passed since the last keep-alive
	logged   bool // the log may have a remaining time
	expiring bool // its expiry is proposed
}

func (l *lease) Before(other *lease) bool { return l.due < other.due }

func newTimetable() *timetable { return &timetable{leases: map[uint64]*lease{}} }

func milliseconds(ms uint32) time.Duration { return time.Duration(ms) * time.Millisecond }

// add begins to count. Unless a keep-alive comes, the time is logged after at most patience.
func (t *timetable) add(record *metadata.Lease, now, patience time.Duration) {
	l := &lease{id: record.GetId(), ttl: milliseconds(record.GetTtlMs()), heard: now}
	l.deadline = now + l.ttl
	if l.logged = record.GetRemainingMs() != 0; l.logged {
		l.deadline = now + milliseconds(record.GetRemainingMs())
	}
	l.check = min(now+min(l.ttl/2, patience), l.deadline)
	l.due = l.check
	t.leases[l.id] = l
	t.byDue.Push(l)
}

func (t *timetable) remove(id uint64) {
	if l := t.leases[id]; l != nil {
		delete(t.leases, id)
		t.byDue.Remove(l)
	}
}

// extend handles a keep-alive. It returns false if the answer has to wait for the log.
func (t *timetable) extend(l *lease, now time.Duration) bool {
	if l.expiring {
		return false
	}
	l.heard, l.deadline, l.check, l.silent = now, now+l.ttl, now+l.ttl/2, false
	if l.logged {
		t.markDirty(l)
	}
	return !l.logged
}

func (t *timetable) markDirty(l *lease) {
	if !l.dirty {
		l.dirty = true
		t.dirty = append(t.dirty, l)
	}
}

// advance notes the leases that have become silent or have run out. It returns when the next one may.
func (t *timetable) advance(now time.Duration) (next time.Duration, ok bool) {
	for t.byDue.Len() > 0 {
		l := t.byDue.First()
		if l.due > now {
			return l.due, true
		}
		if l.check <= now {
			l.silent = true
			t.markDirty(l)
			// The steps double, so that at least half of the time of a short leadership counts.
			if l.check = now + min(max(now-l.heard, minPatience), l.ttl/4); now < l.deadline {
				l.check = min(l.check, l.deadline)
			}
		}
		l.due = l.check
		t.byDue.Fix(l)
	}
	return 0, false
}

// decide returns what is to be logged next, or nil. No further decision may be made before
// committed is called with it.
func (t *timetable) decide(now time.Duration) *metadata.KeepLeases {
	c := &metadata.KeepLeases{}
	for len(t.dirty) > 0 && len(c.Expired)+len(c.Times) < metadata.MaxKeptLeases {
		l := t.dirty[0]
		t.dirty[0], t.dirty = nil, t.dirty[1:]
		l.dirty = false
		switch {
		case t.leases[l.id] != l || l.expiring:
		case now >= l.deadline:
			l.expiring = true
			c.Expired = append(c.Expired, l.id)
		case l.silent:
			l.logged = true
			remaining := (l.deadline - now + time.Millisecond - 1) / time.Millisecond
			c.Times = append(c.Times, &metadata.LeaseTime{Id: l.id, RemainingMs: uint32(remaining)})
		case l.logged:
			c.Times = append(c.Times, &metadata.LeaseTime{Id: l.id})
		}
	}
	if len(c.Expired)+len(c.Times) == 0 {
		return nil
	}
	return c
}

func (t *timetable) committed(c *metadata.KeepLeases) {
	for _, id := range c.GetExpired() {
		t.remove(id)
	}
	for _, x := range c.GetTimes() {
		if l := t.leases[x.GetId()]; l != nil && x.GetRemainingMs() == 0 {
			l.logged = false
		}
	}
}
