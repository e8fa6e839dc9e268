package worlds_test

import (
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

// This file has what the runs of TestWorkflows act on: a payment service outside of the cluster, and a durable
// kind of books. Both check what they see as it happens.

// entry names the effect of an operation, or of its compensation.
type entry struct {
	Run    string
	Number int
	Undo   bool
}

type entryBook struct {
	Entries []entry
	Notes   string
}

type payment struct {
	Entry       entry
	Manner      manner
	BeganMs     int64 // tells apart two starts of a run, the first of which a backup lacks
	MaxAttempts int   `json:",omitempty"` // of the step's own policy
}

// manner is how the service treats a payment.
type manner string

const (
	prompt        manner = "prompt"
	deaf          manner = "deaf"     // it is slow, and the attempt ignores its context
	garbling      manner = "garbling" // it takes effect, but returns errors until an operator retries the run
	hanging       manner = "hanging"  // its first attempt stops making progress
	declining     manner = "declining"
	decliningOnce manner = "declining once" // only under its first idempotency key
)

const (
	paymentAttempts       = 5
	paymentAttemptTimeout = 3 * time.Second
)

var (
	chargeCard = ringactor.DefineActivity[payment, int]("Charge")
	refundCard = ringactor.DefineActivity[payment, int]("Refund")
	quotePrice = ringactor.DefineActivity[int, int]("Quote")

	errGarbled = errors.New("400 Bad Request")
)

// paymentKey is what the service remembers under an idempotency key.
type paymentKey struct {
	payment
	step           string // its number in the run
	era            int    // in which it was last used
	attempts       int    // the highest number of one
	paid, declined bool
}

func (f *flows) activities() []ringactor.KindOption {
	backoff, timeout := ringactor.Backoff(10*time.Millisecond, time.Second), ringactor.AttemptTimeout(paymentAttemptTimeout)
	quote := func(ctx context.Context, _ string, n int) (int, error) {
		return n, testkit.Sleep(ctx, f.upTo(200*time.Millisecond))
	}
	all := []ringactor.KindOption{
		chargeCard.Implement(f.pay, backoff, timeout, ringactor.MaxAttempts(paymentAttempts)),
		refundCard.Implement(f.pay, backoff, timeout),
		quotePrice.Implement(quote, backoff, timeout),
	}
	if f.extended {
		all = append(all, announceStop.Implement(f.noticeStop, backoff, timeout))
	}
	return all
}

// pay is one attempt of a charge or a refund.
func (f *flows) pay(ctx context.Context, id string, p payment) (int, error) {
	r, began := f.runNamed(p.Entry.Run), f.Now()
	key := f.keyOf(r, id, p, ringactor.ActivityOf(ctx))
	if p.Entry.Undo {
		r.noticeEffect(p.Entry)
	}
	f.aimAt(r)
	if p.Manner == hanging && key.attempts == 1 {
		return 0, f.hang(ctx, r)
	}
	takes := f.upTo(200 * time.Millisecond)
	if p.Manner == deaf && !key.paid {
		ctx, takes = context.WithoutCancel(ctx), 500*time.Millisecond+f.upTo(1500*time.Millisecond)
	}
	if err := testkit.Sleep(ctx, takes); err != nil {
		return 0, err
	}
	switch {
	case key.paid || key.declined:
	case p.Manner == prompt && f.rand.IntN(8) == 0:
		return 0, errors.New("the service is down")
	case p.Manner == declining || p.Manner == decliningOnce && key == r.keys[p.Entry][0]:
		key.declined = true
	default:
		key.paid = true
		if f.Now()-began < paymentAttemptTimeout { // or its process was paused
			f.checkNotOvertaken(r, p.Entry)
		}
		r.noticeEffect(p.Entry)
	}
	switch {
	case key.declined:
		return 0, ringactor.Refuse("declined", "the bank says no")
	case p.Manner == garbling && !r.hasSuffered(doRetry), f.rand.IntN(8) == 0:
		return 0, errGarbled
	}
	return p.Entry.Number, nil
}

// keyOf returns the record of an idempotency key. A payment may get a new key only if its earlier ones were
// declined, or if the run went back to a backup and reached the payment in another way.
func (f *flows) keyOf(r *flowRun, id string, p payment, attempt ringactor.Attempt) *paymentKey {
	key := f.payments[id]
	if key == nil {
		key = &paymentKey{payment: p, step: path.Base(attempt.Name)}
		for _, old := range r.keys[p.Entry] {
			sameStep := old.era == f.era || old.payment == p && old.step == key.step && !f.mayHaveRestarted(r)
			f.Require(flowsOnce, old.declined || !sameStep, "%+v is repeated under a new id in era %d: %v", *old, f.era, r)
		}
		f.payments[id], r.keys[p.Entry] = key, append(r.keys[p.Entry], key)
	}
	f.Require(flowsNewWork, key.Entry == p.Entry, "%+v has the id of %+v: %v", p, *key, r)
	f.Require(flowsOptions, p.MaxAttempts == 0 || attempt.Number <= p.MaxAttempts, "%+v has attempt %d: %v", p, attempt.Number, r)
	f.Sometimes("workflows: a backup repeats a payment", key.paid && key.era < f.era)
	key.era, key.attempts = f.era, max(key.attempts, attempt.Number)
	return key
}

// mayHaveRestarted covers the starts that BeganMs can't tell apart, because the time of turns stands still
// after a clock has been ahead.
func (f *flows) mayHaveRestarted(r *flowRun) bool {
	return f.jumps && (r.parent != nil || r.startLost)
}

func (f *flows) defineBooks() {
	f.books = ringactor.Define[entryBook]("book")
	f.write = ringactor.Handle(f.books, "Write", func(t *ringactor.Turn, b *entryBook, e entry) ([]entry, error) {
		if e == (entry{}) {
			return b.Entries, nil
		}
		r := f.runNamed(e.Run)
		f.Require(flowsOnce, !slices.Contains(b.Entries, e) || f.hasLostRuns(), "%+v is written twice: %v", e, r)
		isFirstTurn := !slices.Contains(r.effects, e) // one that wasn't committed runs again
		mayBeForgotten := f.lost != nil || r.action == doDrop && r.disturbed
		if isFirstTurn && !mayBeForgotten {
			f.checkNotOvertaken(r, e)
		}
		r.noticeEffect(e)
		b.Entries, b.Notes = append(b.Entries, e), load.Ballast(t.Key())
		return nil, nil
	})
}

// checkNotOvertaken is called when an operation takes effect. Neither its run nor the parent may have begun
// to compensate.
func (f *flows) checkNotOvertaken(r *flowRun, e entry) {
	if e.Undo {
		return
	}
	f.Require(flowsOvertake, !r.compensates(e.Number), "%+v takes effect after %+v: %v", e, r.effects, r)
	f.Require(flowsStopped, !slices.Contains(r.stopped, e), "%+v takes effect after AwaitStop has returned: %v", e, r)
	if r.followsParent() && f.lost == nil {
		f.Require(flowsOvertake, !r.root.compensates(r.startAt), "%+v takes effect after its parent's %+v: %v", e, r.root.effects, r.root)
	}
}

// mayLoseCalls reports whether a run may have been told that the outcome of a call or a child will never be known.
func (f *flows) mayLoseCalls(r *flowRun) bool { return f.lost != nil || r.hasSuffered(doDrop, doPurge) }

// hasLostRuns reports whether a repair has taken runs back in time, which then repeat their calls.
func (f *flows) hasLostRuns() bool {
	return slices.Contains(f.lost, f.app.main.Name) || slices.Contains(f.lost, f.app.part.Name)
}

func (r *flowRun) noticeEffect(e entry) {
	if !slices.Contains(r.effects, e) {
		r.effects = append(r.effects, e)
	}
}

// compensates reports whether a compensation has begun in the leg of an operation.
func (r *flowRun) compensates(number int) bool {
	return slices.ContainsFunc(r.effects, func(e entry) bool { return e.Undo && r.legOf(e.Number) == r.legOf(number) })
}

func (r *flowRun) hasKey(e entry, matches func(*paymentKey) bool) bool {
	return slices.ContainsFunc(r.keys[e], matches)
}

func (k *paymentKey) isPaid() bool     { return k.paid }
func (k *paymentKey) isDeclined() bool { return k.declined }
