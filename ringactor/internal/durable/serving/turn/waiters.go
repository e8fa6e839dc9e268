package turn

import (
	"cmp"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// waiters lets work wait in line at a key that is locked, or that must handle overdue work before it may expire.
// Messages and steps of transactions wait in the inbox, in a queue for that key. Reminders are held as in a pause, and
// the requests of routers wait in the leader's memory.
type waiters struct {
	*builder
	expirer *expirer
	inbox   *inbox
	due     *dueReminders

	touched []string // see TakeTouched
}

// waiter is a reminder or a record of the inbox that waits for its turn. The zero value is none.
type waiter struct {
	reminder *reminders.Reminder
	message  *messages.Pending
}

func (w waiter) exists() bool { return w != waiter{} }

// IsCatchingUp reports whether a key's time is up, but messages or reminders from before its expiry still need their
// turns. [waiters.Wake] runs those.
func (ws *waiters) IsCatchingUp(key string) bool { return ws.expirer.firstOverdue(key).exists() }

// LockedFor returns a lower bound for the age of a key's lock. The time of turns isn't enough for that, because it
// stands still after the clocks have been set back.
func (ws *waiters) LockedFor(key string) time.Duration {
	lock := transactions.LockOf(ws.tx, key)
	return time.Duration(max(ws.Entry.TimeMs-lock.GetSinceMs(), ws.nowMs()-lock.GetSentMs())) * time.Millisecond
}

// NeedsKey reports whether a router's request has to wait while its key is locked.
func NeedsKey(r *Request) bool {
	return r.Caller != nil && !r.OfRuntime && r.Refusal == nil && !protocol.IsAwaitReply(r.Message) && !protocol.IsReport(r.Message)
}

// lockedOut returns the record with which a message waits in the inbox until its key is free.
func (ws *waiters) lockedOut(it *messages.Pending) *messages.Pending {
	it = it.Rescheduled(0)
	it.LockedOut = true
	ws.touch(it.GetKey())
	return it
}

// touch notes that a key has been unlocked, or that something has begun to wait for it.
func (ws *waiters) touch(key string) { ws.touched = append(ws.touched, key) }

// TakeTouched returns the keys that have been unlocked or have got waiters since its last call. The runner must call
// [waiters.Wake] for each of them that has waiters.
func (ws *waiters) TakeTouched() []string {
	keys := ws.touched
	ws.touched = nil
	return keys
}

// HasWaiters reports whether messages, prepares or reminders wait for a key.
func (ws *waiters) HasWaiters(key string) bool { return ws.firstWaiter(key).exists() }

// firstWaiter returns the reminder or message that is next in line at a key. It leaves out the reminders of a paused
// key, which the job [release] looks after.
func (ws *waiters) firstWaiter(key string) waiter {
	switch ws.Gate().Judge(key, gate.Turn) {
	case gate.Moved:
		return waiter{}
	case gate.Open, gate.Locked:
		if first := cmp.Or(ws.expirer.firstOverdue(key), waiter{reminder: reminders.FirstHeld(ws.tx, key)}); first.exists() {
			return first
		}
	}
	return waiter{message: messages.FirstLockedOut(ws.tx, key)}
}

// Wake gives turns to the reminders, messages and prepares that wait for r.Key, until one of them locks the key again.
func (ws *waiters) Wake(r *Request) {
	for step := ws.newStep(r); !ws.Gate().IsLocked(r.Key) && step.goesOn(); {
		first := ws.firstWaiter(r.Key)
		if !first.exists() {
			break
		}
		if first.reminder != nil {
			ws.due.offer(first.reminder, r.Refusal)
		} else {
			ws.inbox.RetryInbox(r, first.message.GetNumber())
		}
	}
	ws.touch(r.Key)
}
