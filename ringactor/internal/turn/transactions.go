package turn

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/claims"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/transactions"
)

// This file has a transaction's way forward. decisions.go has its way back.

// leg is the stretch of a transaction's steps that one batch prepares in a row. If the transaction is decided
// within a leg, the keys of that leg are never locked.
type leg struct {
	r       *Request
	hop     *transactions.Hop
	first   int32                  // the index of its first step
	intents []*transactions.Intent // of the steps from there on
	origin  *transactions.Origin   // only if first is 0
}

// transact begins a transaction at its first key.
func (b *Batch) transact(r *Request) (*anypb.Any, *partition.Failed) {
	if !b.hasWork() {
		return nil, needsLevelWork("transactions")
	}
	var t transactions.Transaction
	err := t.UnmarshalVT(r.Message.GetValue())
	if err == nil {
		err = t.Check()
	}
	if err == nil && (t.Steps[0].GetKind() != b.p.Group.Kind || t.Steps[0].GetKey() != r.Key) {
		err = protocol.Invalid("the transaction was not sent to its first key")
	}
	if err != nil {
		r.Final = true
		return nil, protocol.FailedFrom(r.Key, err)
	}
	return b.begin(&leg{r: r, hop: &transactions.Hop{Steps: t.GetSteps()}, origin: &transactions.Origin{}}, nil)
}

// transactTurn makes a transaction of a turn that has passed all checks, because it changes unique values.
func (b *Batch) transactTurn(r *Request, e *changes) (*anypb.Any, *partition.Failed) {
	origin := &transactions.Origin{Answer: transactions.Origin_ANSWER_FIRST, Reminder: r.Delivered, Claim: e.filled}
	if e.deferred {
		origin.Answer = transactions.Origin_ANSWER_NONE
	} else if e.checks {
		origin.Answer = transactions.Origin_ANSWER_LAST
	}
	l := &leg{r: r, hop: &transactions.Hop{Steps: []*transactions.Step{{Kind: b.p.Group.Kind, Key: r.Key}}}, origin: origin}
	if err := b.extend(l, r, e); err != nil {
		return nil, protocol.FailedFrom(r.Key, err)
	}
	return b.begin(l, e.open)
}

// begin runs the first leg, and returns what [Batch.call] does. open is the request that the first turn has deferred, or nil.
func (b *Batch) begin(l *leg, open *replies.OpenRequest) (*anypb.Any, *partition.Failed) {
	r, h := l.r, l.hop
	if b.runLeg(l) {
		b.Decided.count(h)
		if h.GetPhase() == transactions.Abort {
			r.Final = h.GetFinal()
			return nil, h.GetFailed()
		}
		return h.Answer(l.origin.GetAnswer()), nil
	}
	h.Id, r.undecided = transactions.NewID(b.Entry.TimeMs, b.p.Runner.RandomNumber()), true
	if it := r.Pending; it != nil {
		l.origin.Sender = &messages.Pending{Key: r.Key, OtherKind: it.GetOtherKind(), OtherKey: it.GetOtherKey()}
	}
	var answer *anypb.Any
	if r.Caller != nil {
		if open == nil {
			open = b.newOpenRequest(r)
		}
		replies.Table.Put(b.tx, open)
		l.origin.Token, answer, r.deferred = open.Token(), deferredAnswer(open), true
	}
	b.lockLeg(l)
	return answer, nil
}

// runLeg prepares steps for as long as their keys are here and free. If that decides the transaction, it carries
// the decision out for these steps, and returns true. Otherwise it has changed nothing, and the caller must lock the leg.
func (b *Batch) runLeg(l *leg) (decided bool) {
	h, growth := l.hop, b.allowance.growth
	var failed *partition.Failed
	for failed == nil && h.IsUnderWay() && (h.GetAt() == l.first || b.isFree(h.Step())) {
		failed = b.prepareStep(l)
	}
	if failed == nil && h.IsUnderWay() {
		if failed = b.checkPassing(h); failed == nil {
			return false
		}
	}
	if failed != nil {
		b.allowance.growth = growth
		h.Abort(failed, h.GetFinal())
		return true
	}
	h.Phase = transactions.Commit
	for i, intent := range l.intents {
		b.commitStep(h.Steps[int(l.first)+i], intent)
	}
	return true
}

// isHere reports whether the key of a step belongs to this partition. In doubt it says no, and the hop takes the long way.
func (b *Batch) isHere(s *transactions.Step) bool {
	g, share := b.p.Group, b.base.Share
	if s.GetKind() != g.Kind {
		return false
	}
	if share.GetModulus() != 0 {
		return share.Owns(s.GetKey())
	}
	partitions := b.p.Directory().Kind(g.Kind).Partitions
	return partitions != 0 && keymap.PartitionOf(s.GetKey(), partitions) == g.Partition
}

// isFree reports whether a step can have its turn now, without overtaking one that waits for the same key.
func (b *Batch) isFree(s *transactions.Step) bool {
	return b.isHere(s) && !b.mustWait(s.GetKey()) && messages.FirstLockedOut(b.tx, s.GetKey()) == nil
}

// prepareStep runs the turn of the next step.
func (b *Batch) prepareStep(l *leg) *partition.Failed {
	s := l.hop.Step()
	turn := &Request{Key: s.GetKey(), Message: s.GetMessage(), Trace: l.r.Trace, isStep: true}
	failed := b.refusePaused(turn.Key)
	if failed == nil {
		failed = b.stepTurn(l, turn)
	}
	if failed == nil {
		return nil
	}
	l.hop.Final, l.r.Stack = turn.Final, turn.Stack
	if s.IsClaim() {
		return failed
	}
	return protocol.NewFailed(failed.GetCode(), failed.GetReason(), fmt.Sprintf("%s/%s: %s", s.GetKind(), s.GetKey(), failed.GetMessage()))
}

func (b *Batch) stepTurn(l *leg, turn *Request) *partition.Failed {
	if b.p.Settings.StandIn {
		return b.unserved("") // with the reason, the router would keep locking the earlier keys
	}
	e, failed := b.guarded(turn)
	if failed != nil {
		return failed
	}
	e.answer = b.p.Settings.Renames.AnswerTo(turn.Message, orEmpty(e.answer))
	l.hop.AnswerBytes += uint32(len(e.answer.GetTypeUrl()) + len(e.answer.GetValue()))
	err := b.vet(turn, &e)
	if err == nil && l.hop.GetAnswerBytes() > transactions.MaxAnswers {
		err = protocol.TooLarge("the answers of the transaction have more than %d bytes together", transactions.MaxAnswers)
	}
	if err == nil {
		err = b.extend(l, turn, &e)
	}
	if err != nil {
		turn.Final = isRefusal(err)
		return failDerive(turn, err)
	}
	return nil
}

// extend adds a turn to a leg. The limits are the same whether or not its intent is ever stored, so no split changes them.
func (b *Batch) extend(l *leg, turn *Request, e *changes) (err error) {
	h, intent := l.hop, b.intentOf(turn, e)
	size := intent.SizeVT() + turn.Delivered.SizeVT()
	h.IntentBytes += uint32(size)
	if size > transactions.MaxIntent || h.GetIntentBytes() > transactions.MaxIntents {
		return protocol.TooLarge("the turn changes %d bytes, but one that is part of a transaction or changes a unique value may change %d, and all its keys together %d",
			size, transactions.MaxIntent, transactions.MaxIntents)
	}
	if h.Claims, err = claims.Merge(h.GetClaims(), e.claims); err != nil {
		return err
	}
	l.intents = append(l.intents, intent)
	h.Prepared()
	return nil
}

// checkPassing returns why a prepare can't go on to its next step. Nothing but a lock may hold it up from here on.
func (b *Batch) checkPassing(h *transactions.Hop) *partition.Failed {
	next, directory := h.Step(), b.p.Directory()
	switch kind := next.GetKind(); {
	case transactions.Locks.Len(b.tx) >= transactions.MaxLocks:
		return protocol.FailedFrom("", noRoom("the partition has %d locked keys", transactions.MaxLocks))
	case b.isHere(next):
		if !b.room().inboxTakes() {
			return protocol.FailedFrom("", noRoom("%s/%s is locked, and its partition's inbox is full", kind, next.GetKey()))
		}
	case directory.Kind(kind).ID != 0:
	case directory.Absent(kind, 0) && !next.IsClaim():
		h.Final = true
		return protocol.NewFailed(partition.CodeNotFound, messages.ReasonNoSuchKind, fmt.Sprintf("there is no durable kind %q, the transaction had no effect", kind))
	default:
		return protocol.Failedf(partition.CodeUnavailable, "kind %q is not ready yet, the transaction had no effect: try again", kind)
	}
	return nil
}

// lockLeg locks the keys of a leg, and passes the prepare on.
func (b *Batch) lockLeg(l *leg) {
	h := l.hop
	var number uint64
	if !b.isHere(h.Step()) {
		number = b.postHop(h.Steps[h.GetAt()-1].GetKey(), h, l.r)
	} else {
		b.queuePrepare(h, l.r)
	}
	for i, intent := range l.intents {
		at := l.first + int32(i)
		lock := &transactions.Lock{
			Key: h.Steps[at].GetKey(), Hop: h.ForLock(at), Intent: records.Encode(intent), SinceMs: b.Entry.TimeMs, SentMs: b.nowMs(), SentNumber: number,
		}
		if at == 0 {
			lock.Origin = l.origin
		}
		transactions.Locks.Put(b.tx, lock)
	}
}

// waiterOf returns the record with which a prepare waits in the inbox, without its message. Like the result of
// an activity it has no sender, and so waits for no other message.
func waiterOf(h *transactions.Hop) *messages.Pending {
	return &messages.Pending{Place: messages.Inbox, Key: h.Step().GetKey(), OtherKey: h.Name(), LockedOut: true}
}

func isWaitingPrepare(it *messages.Pending) bool {
	return it.GetPlace() == messages.Inbox && !it.IsFromKey() && transactions.IsHop(it.GetMessage())
}

func (b *Batch) queuePrepare(h *transactions.Hop, r *Request) {
	it := waiterOf(h)
	it.Message, it.SinceMs, it.Trace = consensus.Pack(h), b.Entry.TimeMs, string(r.Trace)
	b.add(it)
	b.touch(it.GetKey())
}

// receivePrepare continues a transaction that comes from another partition.
func (b *Batch) receivePrepare(r *Request, h *transactions.Hop) {
	key := h.Step().GetKey()
	switch {
	case !b.mustWait(key) && messages.FirstLockedOut(b.tx, key) == nil:
		b.continueAt(r, h)
	case b.room().inboxTakes():
		b.queuePrepare(h, r)
	default:
		h.Abort(protocol.FailedFrom("", noRoom("%s/%s is locked, and its partition's inbox is full", b.p.Group.Kind, key)), false)
		b.turnBack(h, h.GetAt())
	}
}

// continueAt runs a later leg, whose first key is free.
func (b *Batch) continueAt(r *Request, h *transactions.Hop) {
	first := h.GetAt()
	if b.recall(h) { // a repair has brought the prepare back, and its turns must not take effect twice
		b.turnBack(h, first)
		return
	}
	// A leg has no place where a suspect turn could be tried alone, so the guards see it as one input.
	turn := &Request{Key: h.Step().GetKey(), Message: consensus.Pack(&transactions.Transaction{Steps: h.Steps[first:]}), Trace: r.Trace}
	b.p.Runner.BeginTurn(turn)
	l := &leg{r: turn, hop: h, first: first}
	switch failed := cmp.Or(r.Refusal, b.screen(turn)); {
	case failed != nil:
		h.Abort(failed, turn.Final)
	case !b.runLeg(l):
		b.lockLeg(l)
	}
	turn.Final, turn.Pending = h.GetFailed().GetCode() != partition.CodePanicked, &messages.Pending{SinceMs: b.Entry.TimeMs}
	b.Handled = append(b.Handled, Handled{turn, h.GetFailed()})
	if h.GetPhase() != transactions.Prepare {
		b.turnBack(h, first)
	}
}
