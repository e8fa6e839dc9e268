package turn

import (
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const purgedText = "an operator has purged the work of the key"

// purge is one bounded step of an operator's removal of pending work from a partition. The keys are paused, so they add
// nothing meanwhile.
//
// A purged key is not told of what it has lost, because a handler that tries again after a Failure would
// start the work again. Its callers do get a Failure or a rejection. A workflow's run gets a turn in which it
// finds its work missing, and parks itself.
type purge struct {
	*step
	op      *operator
	key     string // the key to purge, or "" for all keys
	at      *protocol.Step
	removed []uint32
}

func (op *operator) purge(r *Request, m *protocol.Purge) (*protocol.Stepped, error) {
	key, from := m.GetKey(), m.GetFrom()
	owns := op.base.Share.Owns(key)
	if owns && !pauses.Holds(op.tx, key) {
		return nil, &partition.Error{Code: partition.CodeRefused, Message: "somebody has resumed what was being purged, so the purge has stopped"}
	}
	p := &purge{step: op.newStep(r), op: op, key: key, at: &protocol.Step{Last: epochs.Last.Get(op.tx)}, removed: make([]uint32, len(messages.AllPlaceNames))}
	if from != nil {
		p.at.Stage, p.at.Position, p.at.Last = from.GetStage(), from.GetPosition(), from.GetLast()
		p.at.LeavesLocked = from.GetLeavesLocked()
	}
	// Both halves of a split have the outbox, so a partition may have messages of a key that it doesn't own.
	if locked, err := p.hasLocks(); locked {
		return &protocol.Stepped{Next: p.at, Removed: p.removed}, err
	}
	stages := []func() bool{
		func() bool { return walk(p, messages.OutboxTable, "", p.removeOutgoing) },
		func() bool { return !owns || walk(p, messages.KeptTable, "", p.removeKept) },
		func() bool { return !owns || m.GetKeepReminders() || walk(p, reminders.Table, "", p.removeReminder) },
		func() bool { return !owns || walk(p, messages.AwaitedTable, p.prefix(), p.removeAwaited) },
		func() bool { return !owns || walk(p, replies.Deferred, p.prefix(), p.rejectOpen) },
		p.hasLeft,
	}
	for ; int(p.at.Stage) < len(stages); p.at.Stage, p.at.Position = p.at.Stage+1, nil {
		if !stages[p.at.Stage]() {
			return &protocol.Stepped{Next: p.at, Removed: p.removed}, nil
		}
	}
	return &protocol.Stepped{Removed: p.removed}, nil
}

// hasLocks reports whether the purge has to wait for a transaction, whose commit may add work. Paused keys join no new
// transactions.
func (p *purge) hasLocks() (bool, error) {
	for lock := range transactions.LocksAfter(p.op.tx, "") {
		if p.takes(lock.GetKey()) && lock.GetInDoubt() {
			return true, p.op.undecided()
		}
		if p.takes(lock.GetKey()) {
			return true, nil
		}
	}
	return false, nil
}

// walk visits the records of a table from where the purge last stopped, until visit returns false. It returns false if
// the purge's step has reached its limit first, so that the next step must continue.
func walk[R store.Record](p *purge, t *store.Table[R], prefix string, visit func(R) bool) bool {
	for at, encoded := range t.Rows(p.op.tx).Range(prefix, string(p.at.GetPosition())) {
		if !p.goesOn() {
			p.at.Position = []byte(at)
			return false
		}
		if !visit(t.Decode(encoded)) {
			break
		}
	}
	return true
}

func (p *purge) prefix() string {
	if p.key == "" {
		return ""
	}
	return table.Prefix(p.key).String()
}

// covers reports whether a key of this kind is being purged. The dead letters that report messages lost in a repair have
// no key, and are never purged.
func (p *purge) covers(key string) bool {
	isLeft := p.at.GetLeavesLocked() && transactions.IsLocked(p.op.tx, key)
	return key != "" && (p.key == "" || p.key == key) && !isLeft
}

func (p *purge) takes(key string) bool { return p.covers(key) && p.op.base.Share.Owns(key) }

// coversOther reports whether the key at the other end of a message, its sender or its receiver, is being purged too.
func (p *purge) coversOther(it *messages.Pending) bool {
	return it.GetOtherKind() == p.op.p.Group.Kind && p.covers(it.GetOtherKey())
}

func (p *purge) count(place string) { p.removed[messages.IndexOfPlace(place)]++ }

// spares reports whether a purge keeps a message, because it starts no work and only asks or tells what has become of
// earlier work.
func (p *purge) spares(it *messages.Pending) bool {
	if it.GetPlace() == messages.DeadLetters {
		return false
	}
	return isInquiry(it) || isInquiryReply(it) || p.op.work.isResume(it) || p.op.hasRuns() && isOutcome(it)
}

// removeOutgoing removes a purged key's message from the outbox. It keeps the answers and the messages of transactions
// that other keys are waiting for.
func (p *purge) removeOutgoing(it *messages.Pending) bool {
	if it.GetNumber() > p.at.GetLast() {
		return false
	}
	if p.covers(it.GetKey()) && !it.GetIsHop() && !p.spares(it) && (!it.IsAnswer() || p.coversOther(it)) {
		p.op.Change(entry.Remove(it.GetNumber()))
		if p.takes(it.GetKey()) {
			p.count(messages.Outbox.Name())
		}
	}
	return true
}

// removeKept removes a purged key's incoming message, activity or dead letter. It stops at the records that were added
// after the purge began, or the purge might never end.
func (p *purge) removeKept(it *messages.Pending) bool {
	if it.GetNumber() > p.at.GetLast() {
		return false
	}
	if p.takes(it.GetKey()) && !p.spares(it) {
		p.op.remove(it)
		p.op.work.wakeRun(it.GetKey())
		if isWaitingPrepare(it) {
			p.op.chain.abortWaiting(it, messages.ReasonPurged, purgedText)
		}
		if it.GetCall() && !p.coversOther(it) {
			p.op.outbox.answerCall(it, p.op.refusalOf(it, messages.ReasonPurged, purgedText))
		}
		p.count(it.GetPlace().Name())
	}
	return true
}

func (p *purge) removeReminder(r *reminders.Reminder) bool {
	if p.takes(r.GetKey()) {
		p.op.timers.removeReminders(r.GetId())
		p.op.work.wakeRun(r.GetKey())
		p.count(messages.PlaceReminders)
	}
	return true
}

// removeAwaited gives up a purged key's open call, so that the answer is dropped if it still comes.
func (p *purge) removeAwaited(a *messages.Awaited) bool {
	if p.takes(a.GetKey()) && a.IsCall() && !a.Lingers() {
		p.op.work.giveUpCall(a)
		p.op.work.wakeRun(a.GetKey())
		p.count(messages.PlaceCalls)
	}
	return true
}

func (p *purge) rejectOpen(open *replies.OpenRequest) bool {
	if p.takes(open.GetKey()) {
		p.op.reject(open, messages.ReasonPurged, purgedText)
		p.count(messages.PlaceDeferred)
	}
	return true
}

// hasLeft reports whether nothing that the keys sent before the purge is still on its way. Whatever
// its receivers have sent back is in their outboxes then, where the purge looks next.
func (p *purge) hasLeft() bool {
	if p.hasChanged() || p.op.p.Runner.SendsRemoved() { // a removed message may still be sent until its removal is committed
		return false
	}
	return views.HaveLeft(p.op.tx, p.at, func(it *messages.Pending) bool { return p.covers(it.GetKey()) })
}
