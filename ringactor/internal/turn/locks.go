package turn

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/transactions"
)

// A locked key has no turn, not even one that only reads. Its messages and prepares wait in a lane of the inbox
// that belongs to the key, its reminders are held as in a pause, and the requests of routers wait in the leader's memory.

// askAfter is for how long a key waits for a decision before it asks whether its transaction is still known.
const askAfter = 5 * time.Second

// IsLocked reports whether a transaction has locked a key of this partition.
func (b *Batch) IsLocked(key string) bool {
	return transactions.IsLocked(b.tx, key) && b.base.Share.Owns(key)
}

// LockedFor returns the age of a key's lock.
func (b *Batch) LockedFor(key string) time.Duration {
	return time.Duration(b.Entry.TimeMs-transactions.LockOf(b.tx, key).GetSinceMs()) * time.Millisecond
}

// mustWait is IsLocked just before a turn. A key whose time has come expires first, which locks it if it has unique values.
func (b *Batch) mustWait(key string) bool {
	b.expireIfDue(key)
	return b.IsLocked(key)
}

// refuseLocked returns why a key can't be read or changed now, or nil.
func (b *Batch) refuseLocked(key string) *partition.Failed {
	if !b.IsLocked(key) {
		return nil
	}
	return protocol.NewFailed(partition.CodeUnavailable, protocol.ReasonLocked,
		fmt.Sprintf("key %.100q of kind %q is locked by a transaction that is not decided yet, the request had no effect: try again later", key, b.p.Group.Kind))
}

// NeedsKey reports whether a router's request has to wait while its key is locked.
func NeedsKey(r *Request) bool {
	return r.Caller != nil && !r.OfRuntime && r.Refusal == nil && !protocol.IsAwaitReply(r.Message) && !protocol.IsReport(r.Message)
}

// lockedOut returns the record with which a message waits in the inbox until its key is free.
func (b *Batch) lockedOut(it *messages.Pending) *messages.Pending {
	it = it.Rescheduled(0)
	it.LockedOut = true
	b.touch(it.GetKey())
	return it
}

// touch notes that a key has been unlocked, or that something has begun to wait for it.
func (b *Batch) touch(key string) { b.touched = append(b.touched, key) }

// TakeTouched returns those keys since its last call. The runner must see to it that [Batch.Wake] is called for each
// that has waiters.
func (b *Batch) TakeTouched() []string {
	keys := b.touched
	b.touched = nil
	return keys
}

// HasWaiters reports whether messages, prepares or reminders wait for a key.
func (b *Batch) HasWaiters(key string) bool {
	return b.base.Share.Owns(key) && (messages.FirstLockedOut(b.tx, key) != nil || b.firstHeldReminder(key) != nil)
}

// firstHeldReminder leaves out those of a paused key, which [Batch.Release] looks after.
func (b *Batch) firstHeldReminder(key string) *reminders.Reminder {
	if first := reminders.FirstHeld(b.tx, key); first != nil && !pauses.Holds(b.tx, key) {
		return first
	}
	return nil
}

// Wake gives their turns to those that wait for the key of a job, until one of them locks it again.
func (b *Batch) Wake(r *Request) {
	for step := b.newStep(r); !b.IsLocked(r.Key) && b.HasWaiters(r.Key) && step.goesOn(); {
		if held := b.firstHeldReminder(r.Key); held != nil {
			b.wakeReminder(r, held)
		} else {
			b.RetryInbox(r, messages.FirstLockedOut(b.tx, r.Key).GetNumber())
		}
	}
	b.touch(r.Key)
}

func (b *Batch) wakeReminder(r *Request, held *reminders.Reminder) {
	due := proto.CloneOf(held)
	due.Id.DueMs, due.HeldDueMs = held.GetHeldDueMs(), 0
	b.removeReminders(held.GetId())
	turn := &Request{Key: r.Key, Message: due.GetMessage(), Reminder: due.GetId(), Refusal: r.Refusal}
	b.p.Runner.BeginTurn(turn)
	b.Handled = append(b.Handled, Handled{turn, b.deliverReminder(turn, due)})
}

// resumePrepare is [Batch.attempt] for a prepare that has waited in the inbox.
func (b *Batch) resumePrepare(r *Request, it *messages.Pending) *messages.Pending {
	if b.mustWait(it.GetKey()) {
		return b.lockedOut(it)
	}
	b.continueAt(&Request{Trace: actors.ParseTraceContext(it.GetTrace()), Refusal: r.Refusal}, records.Decode(it.GetMessage().GetValue(), &transactions.Hop{}))
	return nil
}

// hasBegunTransaction reports whether a message has had its turn, which may still commit.
func (b *Batch) hasBegunTransaction(it *messages.Pending) bool {
	sender := transactions.LockOf(b.tx, it.GetKey()).GetOrigin().GetSender()
	return sender != nil && sender.Pair() == it.Pair() && it.GetPlace() == messages.Inbox && !it.GetWaits()
}

// undecided is the answer to an operator who would remove what a transaction may still answer.
func (b *Batch) undecided() error {
	return protocol.Invalid(`its key waits for the decision of a transaction: see "rivven-node kinds locks %s"`, b.p.Group.Kind)
}

// AskAboutLocks lets the keys after one that have waited for long ask their successors. Without a repair that is
// never needed, and it never decides anything by itself. It returns where to go on, or "" at the end.
func (b *Batch) AskAboutLocks(r *Request, after string) string {
	step := b.newStep(r)
	for listed := range transactions.LocksAfter(b.tx, after) {
		if !step.goesOn() {
			return after
		}
		after = listed.GetKey()
		// A hop that is still in the outbox hasn't been lost.
		if listed.GetInDoubt() || b.nowMs()-listed.GetSentMs() < askAfter.Milliseconds() || !b.IsLocked(after) || messages.Get(b.tx, listed.GetSentNumber()) != nil {
			continue
		}
		h := listed.GetHop().ForLock(listed.GetHop().GetAt() + 1)
		h.Phase = transactions.Ask
		number := b.send(after, h)
		if lock := b.lockFor(h, after); lock != nil && number != 0 {
			lock.SentMs, lock.SentNumber = b.nowMs(), number
			transactions.Locks.Put(b.tx, lock)
		}
	}
	return ""
}

// decide ends a transaction that is in doubt. The decision travels to the earlier keys like any other.
func (b *Batch) decide(m *protocol.Decide) error {
	lock := transactions.LockOf(b.tx, m.GetKey())
	switch h := lock.GetHop(); {
	case !b.IsLocked(m.GetKey()) || h.Name() != m.GetTransaction():
		return &partition.Error{Code: partition.CodeNotFound, Message: fmt.Sprintf("key %.100q is not locked by transaction %.100q: it may have ended", m.GetKey(), m.GetTransaction())}
	case !lock.GetInDoubt():
		next := h.Steps[h.GetAt()+1]
		return protocol.Invalid("the transaction is not in doubt at this key, which waits for %s/%s", next.GetKind(), next.GetKey())
	case m.GetCommit():
		h.Phase = transactions.Commit
	default:
		h.Abort(protocol.Failedf(partition.CodeUnavailable, "an operator has aborted the transaction after a repair"), false)
	}
	b.visitAndSend(lock.GetHop())
	return nil
}
