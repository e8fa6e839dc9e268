package consumer

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/process/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/cursorpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

var (
	// pagePauses follow the failures of the app's function and of reads, and storePauses those of claims and commits.
	pagePauses  = backoff.Policy{Min: 100 * time.Millisecond, Max: 10 * time.Second}
	storePauses = backoff.Policy{Min: 50 * time.Millisecond, Max: 2 * time.Second}
)

const (
	maxErrorRunes = 500
	// cancelGrace is how long a revoked worker waits for the app's function before it calls that function again.
	cancelGrace = 2 * time.Second
)

type phase uint8

const (
	claiming phase = iota
	fetching
	handling
	pausing        // after a failure
	awaitingCommit // so that a successor has to repeat at most two pages
)

// worker consumes one partition. It claims the cursor, and then fetches and handles one page after the other. The commit of
// a page runs while the next page is handled.
type worker struct {
	*agent
	partition uint32
	key       string
	leader    uint64

	phase            phase
	step, committing task

	token    string // empty while it has no claim
	sequence uint64
	at       topiclog.Cursor
	progress *cursorpb.Progress
	isDirty  bool // progress has changed since the last commit began

	calledAt  time.Duration
	isOverdue bool
	calls     atomic.Int32 // of the app's function, including those that were cancelled and haven't returned
	maxEvents int          // 0 unless pages are cut short in search of a poisonous event
	lag       uint64

	pageFailures, storeFailures streak
}

func (w *worker) dropClaim() {
	w.step.stop()
	w.committing.stop()
	w.token, w.phase = "", claiming
}

func (w *worker) claim() {
	w.dropClaim()
	token := w.env.NewID().String()
	w.run(&w.step, 0, func(ctx context.Context) func() {
		r, at, err := w.takeCursor(ctx, token)
		if errors.Is(err, errRevoked) {
			return w.onRevoked
		}
		return func() {
			if err != nil {
				w.after(&w.step, w.failStore(err), w.confirm)
				return
			}
			w.at, w.sequence, w.progress, w.isDirty, w.maxEvents = at, r.Sequence, proto.CloneOf(r.Progress), false, 0
			if w.storeFailures = (streak{}); !w.progress.Failing {
				w.pageFailures = streak{}
			}
			w.token, w.lastRevoked, w.lag = token, "", 0
			w.fetch()
		}
	})
}

// takeCursor runs in a task. It stores where a new consumer begins, so that no successor chooses a later place.
func (w *worker) takeCursor(ctx context.Context, token string) (r *cursorpb.Record, at topiclog.Cursor, err error) {
	if r, err = request(ctx, w, w.cursors, w.key, &cursorpb.Claim{Token: token}); err != nil {
		return nil, at, err
	}
	if text := r.Progress.GetCursor(); text != "" {
		at, err = topiclog.ParseCursor(text)
		return r, at, err
	}
	var start Target
	if t, _ := w.view.Partition(w.topic, 0); w.partition < w.subscription.Partitions && hex.EncodeToString(t.GetId()) == w.subscription.TopicId {
		start = w.start
	}
	if at, err = locate(ctx, w.logs, w.topic, w.partition, start); err == nil {
		r, err = request(ctx, w, w.cursors, w.key, &cursorpb.Commit{Token: token, Sequence: 1, Progress: &cursorpb.Progress{Cursor: at.String()}})
	}
	return r, at, err
}

func (w *worker) onRevoked() {
	w.dropClaim()
	w.awaitCalls(w.env.Boot() + cancelGrace)
}

func (w *worker) awaitCalls(until time.Duration) {
	if w.calls.Load() > 0 && w.env.Boot() < until {
		w.after(&w.step, storePauses.Min, func() { w.awaitCalls(until) })
		return
	}
	w.confirm()
}

// confirm claims the partition again if the metadata's majority still assigns it to this node. Without that question, a node
// whose copy is behind would keep taking the partition from its successor.
func (w *worker) confirm() {
	w.run(&w.step, 0, func(ctx context.Context) func() {
		err := refresh(ctx, w.system, w.topic)
		return func() {
			switch _, p := w.view.Partition(w.topic, w.partition); {
			case err != nil:
				w.after(&w.step, w.failStore(err), w.confirm)
			case w.isMine(p):
				w.claim()
			default:
				w.after(&w.step, retryPause, w.confirm)
			}
		}
	})
}

func (w *worker) fetch() {
	w.reviewSoon()
	if w.isDirty {
		w.phase = awaitingCommit
		return
	}
	w.phase = fetching
	from, size, wait := w.at, min(w.pageBytes, pageBudget/len(w.workers)), time.Duration(math.MaxInt64)
	if w.progress.Failing { // an empty page ends the failure too
		wait = 0
	}
	w.run(&w.step, 0, func(ctx context.Context) func() {
		page, err := w.logs.Fetch(ctx, w.topic, w.partition, from, size, wait)
		if lost, ok := errors.AsType[*topiclog.LostError](err); ok {
			start, end, _ := w.logs.Bounds(ctx, w.topic, w.partition) // only for the metric
			return func() { w.onLost(lost, lagOf(lost.Next, start, end)) }
		}
		return func() { w.onPage(page, err) }
	})
}

func (w *worker) onLost(lost *topiclog.LostError, lag uint64) {
	w.lag = lag
	if !w.skipsLost {
		w.retry(lost.Error(), true)
		return
	}
	skipped := lagOf(w.at, topiclog.Cursor{}, lost.Next)
	w.log.Warn("a consumer skips lost events", zap.Uint32("partition", w.partition), zap.Uint64("events", skipped), zap.String("why", lost.Why))
	w.health.skipped.Add(skipped)
	w.progress.Skipped += skipped
	w.setError(fmt.Sprintf("skipped from offset %d to %d: %s", w.at.Offset, lost.Next.Offset, lost.Why))
	w.moveTo(lost.Next)
}

func (w *worker) onPage(page topiclog.Page, err error) {
	if err != nil {
		w.retry(err.Error(), false)
		return
	}
	if w.lag = lagOf(w.at, page.Start, page.End); len(page.Events) == 0 {
		w.moveTo(page.Next)
		return
	}
	if n := w.maxEvents; n > 0 && n < len(page.Events) {
		page.Events, page.Next = page.Events[:n], page.Events[n-1].Next
	}
	w.phase, w.calledAt, w.isOverdue = handling, w.env.Boot(), false
	w.reviewSoon()
	w.calls.Add(1)
	w.run(&w.step, w.timeout, func(ctx context.Context) func() {
		defer w.calls.Add(-1)
		err := w.call(ctx, page)
		return func() { w.onHandled(page, err) }
	})
}

// call runs the app's function in a task. The test kit sometimes has it repeat a page, as a successor would.
func (w *worker) call(ctx context.Context, page topiclog.Page) (err error) {
	test, who := boundary.TestOf(w.system), boundary.Actor{Kind: w.name, Key: w.key}
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("the function has panicked: %v", reason)
			test.Recovered(who, err.Error())
			w.health.firstPanic.Do(func() { w.log.Error("a consumer has panicked", zap.Error(err), zap.Stack("stack")) })
		}
	}()
	if err = ctx.Err(); err == nil {
		err = w.handle(ctx, w.agent, page)
	}
	if err == nil && test != nil && test.Faults.Draw(boundary.Occasion{Actor: who, What: "a page"}, boundary.LostResult).Sort != "" {
		test.Tell(boundary.Line{Actor: who, IsFault: true}, "the page before offset %d comes again", page.Next.Offset)
		err = w.handle(ctx, w.agent, page)
	}
	if err != nil {
		return errors.New(err.Error()) // the app's method may panic too, so the agent must not call it
	}
	return nil
}

func (w *worker) onHandled(page topiclog.Page, err error) {
	count := len(page.Events)
	if err == nil {
		w.health.handled.Add(uint64(count))
		w.lag = lagOf(page.Next, page.Start, page.End)
		if w.maxEvents *= 2; w.maxEvents > storage.MaxEvents {
			w.maxEvents = 0
		}
		w.moveTo(page.Next)
		return
	}
	if w.pageFailures.count > 0 || w.maxEvents > 0 {
		w.maxEvents = max(count/4, 1)
	}
	where := fmt.Sprint("offset ", w.at.Offset)
	if count > 1 {
		where = fmt.Sprintf("offsets %d to %d", w.at.Offset, page.Next.Offset-1)
	}
	w.retry(where+": "+err.Error(), false)
}

func (w *worker) moveTo(next topiclog.Cursor) {
	w.at, w.pageFailures = next, streak{}
	w.progress.Cursor, w.progress.Failing, w.progress.Lost = next.String(), false, false
	w.commit()
	w.fetch()
}

func (w *worker) retry(why string, isLost bool) {
	w.failPage(why, isLost)
	w.phase = pausing
	w.after(&w.step, pagePauses.At(w.pageFailures.count-1), w.fetch)
}

// failPage stores an error for the operators, unless it only repeats the last one.
func (w *worker) failPage(why string, isLost bool) {
	why = fmt.Sprintf("%.*s", maxErrorRunes, strings.ToValidUTF8(why, "?"))
	w.countFailure(&w.pageFailures, why)
	if !w.progress.Failing || why != w.progress.Error {
		w.progress.Failing, w.progress.Lost = true, isLost
		w.setError(why)
		w.commit()
	}
}

func (w *worker) setError(text string) {
	w.progress.Error, w.progress.ErrorMs = text, w.env.Now().UnixMilli()
}

func (w *worker) failStore(err error) (pause time.Duration) {
	w.countFailure(&w.storeFailures, "its cursor can't be stored: "+err.Error())
	return storePauses.At(w.storeFailures.count - 1)
}

// commit stores the progress now, or after the commit that is under way.
func (w *worker) commit() {
	if w.isDirty = w.committing.runs(); !w.isDirty {
		w.sequence++
		w.send(&cursorpb.Commit{Token: w.token, Sequence: w.sequence, Progress: proto.CloneOf(w.progress)})
	}
}

func (w *worker) send(m *cursorpb.Commit) {
	w.run(&w.committing, 0, func(ctx context.Context) func() {
		switch _, err := request(ctx, w, w.cursors, w.key, m); {
		case errors.Is(err, errRevoked):
			return w.onRevoked
		case err != nil:
			return func() { w.after(&w.committing, w.failStore(err), func() { w.send(m) }) }
		}
		return w.onCommitted
	})
}

func (w *worker) onCommitted() {
	w.storeFailures = streak{}
	if w.isDirty {
		w.commit()
	}
	if w.phase == awaitingCommit {
		w.fetch()
	}
}
