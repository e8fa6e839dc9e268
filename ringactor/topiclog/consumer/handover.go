package consumer

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/cursorpb"
)

// On a planned move, the old worker finishes its call and releases the claim with a last commit. Its successor waits for that.
// This only avoids repeats: a claim is safe at any time.

const (
	// defaultHandover is how long a call may go on after its partition has moved, before its context ends.
	defaultHandover = 4 * time.Second
	// releaseTimeout limits the last commit, which has no majority if all nodes stop.
	releaseTimeout = 2 * time.Second
)

// These two are a stored format.
const (
	// tokenFormat has the id and the generation of the worker's node, and a random part. Older tokens have only the last.
	tokenFormat = "%d/%d/%s"
	// releasedSequence marks the last commit of a claim.
	releasedSequence = math.MaxUint64
)

func (w *worker) newToken() string {
	table := w.view.Table()
	return fmt.Sprintf(tokenFormat, table.Node, table.State.Node(table.Node).GetGeneration(), w.env.NewID().String())
}

// isHeldElsewhere reports whether another node has the claim, and can be expected to release it.
func (w *worker) isHeldElsewhere(r *cursorpb.Record) bool {
	var id, generation uint64
	if _, err := fmt.Sscanf(r.Token, tokenFormat, &id, &generation, new(string)); err != nil || r.Sequence == releasedSequence {
		return false
	}
	table := w.view.Table()
	holder := table.State.Node(id)
	if id == table.Node || holder.GetState() != metadata.NodeAlive || holder.GetGeneration() > generation {
		return false
	}
	// A killed node leaves the in-sync set long before it is declared dead.
	_, p := w.view.Partition(w.topic, w.partition)
	return slices.Contains(p.GetIsr(), id) || !slices.Contains(p.GetReplicas(), id)
}

// takeOver claims the partition once no other node works on it.
func (w *worker) takeOver() { w.awaitRelease(w.env.Boot()) }

// awaitRelease polls the cursor's record until the previous worker has released it, and then claims it. It waits no longer
// than an orderly handover can take. By default that is 8 s: 4 s for the running call, 2 s for that call to notice that its
// context has ended, and 2 s for the last commit.
func (w *worker) awaitRelease(since time.Duration) {
	w.run(&w.step, 0, func(ctx context.Context) func() {
		r, err := request(ctx, w, w.cursors, w.key, &cursorpb.Read{})
		return func() {
			switch waited := w.env.Boot() - since; {
			case err != nil:
				w.after(&w.step, w.failStore(err), w.confirm)
			case waited-cancelGrace-releaseTimeout < w.handover && w.isHeldElsewhere(r):
				w.after(&w.step, min(10*time.Millisecond+waited/4, retryPause), func() { w.awaitRelease(since) })
			default:
				w.claim(r.Token)
			}
		}
	})
}

// leave begins no further call, and removes the worker once it has handed its partition over.
func (w *worker) leave() {
	if w.isLeaving {
		return
	}
	w.isLeaving = true
	switch w.phase {
	case claiming: // the claim may succeed, and must then be released
		w.after(&w.deadline, releaseTimeout, w.handOver)
	case handling:
		w.commitDeferred()
		w.after(&w.deadline, w.handover, func() {
			w.step.interrupt()
			w.after(&w.deadline, cancelGrace, w.handOver)
		})
	default:
		w.handOver()
	}
}

// handOver stores the cursor and releases the claim. If that fails, the successor claims the partition anyway once its
// wait in awaitRelease is over.
func (w *worker) handOver() {
	last := &cursorpb.Commit{Token: w.token, Sequence: releasedSequence, Progress: proto.CloneOf(w.progress)}
	w.dropClaim()
	if last.Token == "" {
		w.onLeft()
		return
	}
	w.run(&w.deadline, releaseTimeout, func(ctx context.Context) func() {
		if _, err := request(ctx, w, w.cursors, w.key, last); err != nil {
			w.health.failures.Add(1)
		}
		return w.onLeft
	})
}

func (w *worker) onLeft() {
	w.release(w)
	if p := w.state.Partition(w.topic, w.partition); p != nil { // it may have come back meanwhile
		w.place(p)
	}
}

// drain hands over all partitions, because the node is about to stop. The sender gets an answer when that is done.
func (a *agent) drain() {
	a.isDraining = true
	a.drainer = a.ctx.Sender()
	a.watching.stop()
	for _, w := range a.sortedWorkers() {
		w.leave()
	}
	a.answerIfDrained()
}

func (a *agent) answerIfDrained() {
	if a.drainer != nil && len(a.workers) == 0 {
		a.ctx.Send(a.drainer, &router.Drain{})
		a.drainer = nil
	}
}
