package turn

import (
	"math"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// expirer deletes the keys whose time is up. Package indexes knows when that is, and the expirer knows which of a
// key's work has to finish first.
//
// A delay must not change what happens to a key. So after an outage, a pause or a lock, the reminders and messages that
// came in time have their turns before anything else does, and may renew the key. And a key that still waits for a call
// or an activity doesn't expire at all, because the outcome would bring it back with an empty state.
type expirer struct {
	*builder
	writer  *writer
	waiters *waiters

	deadlines indexes.Expiry
	expired   uint64 // counts the keys that this batch has deleted
}

// unfinished is the work that stands between a key whose time is up and its deletion. At most one field is set.
type unfinished struct {
	waiter // a message or a reminder that can have its turn now
	// lasts says that an activity or a call is open, or that the handler keeps failing on something. The key
	// lives on as usual until that has ended.
	lasts bool
}

// expireBefore deletes the key of an input if its time was up before the input came.
func (ex *expirer) expireBefore(r *Request) Verdict {
	overdueMs := ex.overdueMs(r.Key)
	if overdueMs < 0 || ex.cameInTime(r.Pending, overdueMs) || r.Delivered != nil && ex.lateMs(r.Delivered.GetId()) >= overdueMs {
		return Verdict{}
	}
	switch work := ex.unfinishedOf(r.Key, overdueMs); {
	case work.lasts:
		return Verdict{}
	case work.exists():
		ex.waiters.touch(r.Key)
		return Verdict{Condition: gate.CatchingUp}
	}
	return ex.expire(r.Key)
}

// overdueMs returns for how long a key's time has been up. It is negative unless the key may expire now.
func (ex *expirer) overdueMs(key string) int64 {
	if ex.p.Settings.ExpireAfter == 0 || !ex.Gate().Admits(key, gate.Expiry) {
		return -1
	}
	return ex.deadlines.OverdueMs(key)
}

// firstOverdue returns the next message or reminder that came before a key's expiry, if the key's time is now up. It
// must have its turn before anything else may see the key.
func (ex *expirer) firstOverdue(key string) waiter {
	if overdueMs := ex.overdueMs(key); overdueMs >= 0 {
		return ex.unfinishedOf(key, overdueMs).waiter
	}
	return waiter{}
}

func (ex *expirer) unfinishedOf(key string, overdueMs int64) unfinished {
	for range messages.AwaitedBy(ex.tx, key) {
		return unfinished{lasts: true}
	}
	for it := range messages.KeptFor(ex.tx, key) {
		switch {
		case it.GetPlace() == messages.Activities:
			return unfinished{lasts: true}
		case !ex.cameInTime(it, overdueMs):
		case it.GetFailures() > 0 || it.GetNeedsRoom() || it.GetWaits():
			return unfinished{lasts: true}
		default:
			return unfinished{waiter: waiter{message: it}}
		}
	}
	var work unfinished
	for id := range reminders.OfKey(ex.tx, key, nil) {
		r := reminders.Get(ex.tx, id)
		if r.GetFailures() > 0 {
			return unfinished{lasts: true}
		}
		if lateMs := ex.lateMs(unheld(r).GetId()); lateMs >= overdueMs {
			work.reminder, overdueMs = r, lateMs+1
		}
	}
	return work
}

// cameInTime reports whether a message, which may be nil, was sent before its key's time was up, and so must find the
// key's state. The outcome of the key's own call or activity always counts as in time.
func (ex *expirer) cameInTime(it *messages.Pending, overdueMs int64) bool {
	if it.GetPlace() != messages.Inbox || isWaitingPrepare(it) {
		return false
	}
	return it.IsAnswer() || !it.IsFromKey() || it.GetSinceMs() < ex.Entry.Clock.GetWallMs()-overdueMs
}

// lateMs returns for how long a reminder has been due.
func (ex *expirer) lateMs(id *reminders.ReminderID) int64 {
	nowMs := ex.Entry.Clock.GetWallMs()
	if id.GetRelative() {
		nowMs = ex.clockMs()
	}
	return nowMs - max(id.GetDueMs(), math.MinInt64/2)
}

// expire deletes a key whose time is up. A key with unique values is locked until the transaction that releases them has
// committed.
func (ex *expirer) expire(key string) Verdict {
	if ex.isUsed(key) {
		res := ex.writer.deleteKey(&Request{Key: key})
		if res.failed != nil {
			return Verdict{gate.PutOff, protocol.Failedf(partition.CodeUnavailable, "key %.100q has expired, but can't be deleted yet: %s", key, res.failed.GetMessage())}
		}
		ex.expired++
		if res.undecided {
			return Verdict{Condition: gate.Locked}
		}
	}
	indexes.Stamps.Delete(ex.tx, key)
	return Verdict{}
}

func (s *Survey) deadlines() indexes.Expiry {
	return indexes.Expiry{Tx: s.Tx, ExpireAfter: s.Partition.Settings.ExpireAfter, ClockMs: s.clockMs()}
}

// expireKeys is the job that deletes the keys whose time is up, and that no input has reached since.
type expireKeys struct {
	indexes.ExpiryWalk
	// last is the id of the last log entry when this pass over the expired keys began. The keys that the pass couldn't
	// delete need no further look until there is another entry, unless a deletion has failed.
	last   uint64
	failed bool
}

func (at expireKeys) Due(s *Survey) time.Duration {
	if s.Partition.Settings.ExpireAfter == 0 || !s.gate().Admits("", gate.Expiry) {
		return Never
	}
	dueMs := s.deadlines().NextMs(at.ExpiryWalk)
	if at.failed || at.last != s.Last {
		dueMs = min(dueMs, at.AgainMs())
	}
	return dueAt(dueMs, s.clockMs())
}

func (at expireKeys) Step(b *Batch, r *Request) (Progress, Rest) {
	if at.AgainMs() == indexes.Never {
		at = expireKeys{last: b.base.Last}
	}
	at.ExpiryWalk = b.expirer.deadlines.Expire(at.ExpiryWalk, b.newStep(r).goesOn, func(key string) {
		v := b.path.enter(&Request{Key: key}, gate.Expiry)
		if v.Condition == gate.Moved {
			indexes.Stamps.Delete(b.tx, key)
		}
		at.failed = at.failed || v.Why != nil
	})
	if b.expirer.deadlines.NextMs(at.ExpiryWalk) > b.clockMs() {
		return at, Rest{Gather: expiryGather}
	}
	return at, Rest{}
}
