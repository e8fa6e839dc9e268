package turn

import (
	"bytes"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/claims"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/transactions"
)

// Hops go from key to key along the chain, also where a key has nothing to do. So they keep their order, and the
// answer to a question never overtakes a decision. Only a prepare can be refused.

// Decided counts the transactions that have ended at their first key.
type Decided struct{ Committed, Aborted uint64 }

func (d *Decided) count(h *transactions.Hop) {
	if h.GetPhase() == transactions.Commit {
		d.Committed++
	} else {
		d.Aborted++
	}
}

var abortedEarlier = protocol.Failedf(partition.CodeUnavailable, "the transaction was aborted and had no effect, but a repair has lost the reason: try again")

// receiveHop takes a hop from another partition.
func (b *Batch) receiveHop(r *Request, sent *messages.Pending) {
	h := &transactions.Hop{}
	if h.UnmarshalVT(sent.GetMessage().GetValue()) != nil || !h.Valid(b.p.Group.Kind, sent.GetOtherKey()) {
		return // no leader has sent it
	}
	if h.GetPhase() == transactions.Prepare {
		b.receivePrepare(&Request{Trace: actors.ParseTraceContext(sent.GetTrace()), Refusal: r.Refusal}, h)
		return
	}
	b.visitAndSend(h)
}

// turnBack sends a decision to the keys before a step of this partition.
func (b *Batch) turnBack(h *transactions.Hop, at int32) {
	h.At = at - 1
	b.send(h.Steps[at].GetKey(), h)
}

func (b *Batch) visitAndSend(h *transactions.Hop) {
	if from := h.Step().GetKey(); b.visit(h) {
		b.send(from, h)
	}
}

// send takes a hop other than a prepare through the steps of this partition, and posts it to the next one.
func (b *Batch) send(from string, h *transactions.Hop) (number uint64) {
	for h.IsUnderWay() && b.isHere(h.Step()) {
		from = h.Step().GetKey()
		if !b.visit(h) {
			return 0
		}
	}
	if !h.IsUnderWay() {
		return 0
	}
	if phase := h.GetPhase(); phase == transactions.Commit || phase == transactions.Abort {
		transactions.Remember(b.tx, &transactions.Outcome{Id: h.GetId(), Committed: phase == transactions.Commit}, transactions.MaxOutcomes)
	}
	return b.postHop(from, h, &Request{})
}

// postHop adds a hop to the outbox, whatever room that has, and returns its number.
func (b *Batch) postHop(from string, h *transactions.Hop, r *Request) uint64 {
	to := h.Step()
	it := &messages.Pending{
		Place: messages.Outbox, Key: from, OtherKind: to.GetKind(), OtherKey: to.GetKey(), KindId: b.p.Directory().Kind(to.GetKind()).ID,
		Message: consensus.Pack(h), IsHop: true, SinceMs: b.Entry.TimeMs, Trace: string(r.Trace),
	}
	b.addOutgoing(it)
	return it.GetNumber()
}

// lockFor returns the lock that the hop's transaction has on a key, or nil.
func (b *Batch) lockFor(h *transactions.Hop, key string) *transactions.Lock {
	if lock := transactions.LockOf(b.tx, key); bytes.Equal(lock.GetHop().GetId(), h.GetId()) {
		return lock
	}
	return nil
}

// visit does what a hop asks of its step, and moves it on. It returns false if the hop ends here.
func (b *Batch) visit(h *transactions.Hop) bool {
	lock := b.lockFor(h, h.Step().GetKey())
	switch phase := h.GetPhase(); {
	case phase == transactions.Ask && (lock != nil || messages.FirstInInbox(b.tx, waiterOf(h)) != nil):
		return false // this key will send the decision, or ask for it
	case phase == transactions.Ask:
		b.askFurther(h)
		return true
	case lock == nil:
	case phase == transactions.Unknown:
		lock.InDoubt = true
		transactions.Locks.Put(b.tx, lock)
		return false
	default:
		b.settle(lock, h)
	}
	h.At--
	return true
}

// askFurther moves a question past a step that doesn't have the transaction, or answers it.
func (b *Batch) askFurther(h *transactions.Hop) {
	switch {
	case b.recall(h):
		h.At--
	case int(h.GetAt())+1 < len(h.GetSteps()):
		h.At++
	default:
		h.Phase, h.At = transactions.Unknown, h.GetAt()-1
	}
}

// recall turns a hop into the decision of its transaction, if the partition remembers one.
func (b *Batch) recall(h *transactions.Hop) bool {
	known := transactions.OutcomeOf(b.tx, h.GetId())
	if known == nil {
		return false
	}
	h.Abort(abortedEarlier, false)
	if known.GetCommitted() {
		h.Phase, h.Failed = transactions.Commit, nil
	}
	return true
}

// settle carries a decision out at a locked key.
func (b *Batch) settle(lock *transactions.Lock, h *transactions.Hop) {
	key := lock.GetKey()
	transactions.Locks.Delete(b.tx, key)
	if h.GetPhase() == transactions.Commit {
		b.commitStep(h.Step(), lock.DecodeIntent())
	}
	if h.GetAt() == 0 {
		b.Decided.count(h)
		b.conclude(key, lock.GetOrigin(), h)
	}
	b.touch(key)
}

// conclude gives the outcome to the request, message or reminder that began a transaction.
func (b *Batch) conclude(key string, origin *transactions.Origin, h *transactions.Hop) {
	failed, answer := h.GetFailed(), h.Answer(origin.GetAnswer())
	deferred := failed == nil && origin.GetAnswer() == transactions.Origin_ANSWER_NONE
	if open := replies.ByToken(b.tx, key, origin.GetToken()); open != nil && !deferred {
		if failed != nil {
			answer = consensus.Pack(&protocol.Aborted{Failed: failed})
		}
		b.endRequest(open, answer, nil)
	}
	if origin.GetSender() != nil {
		if it := messages.FirstInInbox(b.tx, origin.GetSender()); it != nil {
			turn := &Request{Key: key, Message: it.GetMessage(), Pending: it, Trace: actors.ParseTraceContext(it.GetTrace()), Final: h.GetFinal(), deferred: deferred}
			if again := b.afterAttempt(turn, answer, failed); again != nil {
				b.Change(entry.Put(again))
			} else {
				b.dequeue(it)
			}
		}
	}
	if due := origin.GetReminder(); due != nil && failed != nil {
		b.remindAgain(due, failed)
		b.Handled = append(b.Handled, Handled{&Request{Key: key, Message: due.GetMessage(), Delivered: due}, failed})
	}
	if claim := origin.GetClaim(); claim != nil && failed.GetReason() == claims.Reason(claim.GetIndex()) {
		b.noteConflict(claim, "another key has the same value")
	}
}

// abortWaiting aborts the transaction of a prepare that is removed from the inbox without its turn.
func (b *Batch) abortWaiting(it *messages.Pending, reason, text string) {
	h := records.Decode(it.GetMessage().GetValue(), &transactions.Hop{})
	h.Abort(protocol.NewFailed(partition.CodeRefused, reason, b.p.Group.Kind+"/"+it.GetKey()+": "+text), true)
	b.turnBack(h, h.GetAt())
}

// skipDeleted sends a hop past a key whose kind is deleted. A prepare may have arrived there and gone on, so it
// becomes a question, unless nothing outside of that kind can have committed.
func (b *Batch) skipDeleted(it *messages.Pending, text string) {
	h := records.Decode(it.GetMessage().GetValue(), &transactions.Hop{})
	isElsewhere := func(s *transactions.Step) bool { return s.GetKind() != it.GetOtherKind() }
	switch phase := h.GetPhase(); {
	case phase != transactions.Prepare && phase != transactions.Ask:
		h.At--
	case phase == transactions.Prepare && b.lockFor(h, it.GetKey()) == nil:
		return // it has arrived, and is decided
	case phase == transactions.Prepare && len(h.GetClaims()) == 0 && !slices.ContainsFunc(h.Steps[h.GetAt():], isElsewhere):
		h.Abort(protocol.NewFailed(partition.CodeNotFound, messages.ReasonNoSuchKind, text), true)
		h.At--
	default:
		h = h.ForLock(h.GetAt())
		h.Phase = transactions.Ask
		b.askFurther(h)
	}
	b.send(it.GetKey(), h)
}
