package replica

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

const (
	// maxWriters limits the entries in all of a node's caches of sequences, and a cache is forgotten after writersIdle
	// without use. Either costs only another search of the log or its table.
	maxWriters, writersIdle = 1 << 18, time.Minute
	// A cache with less than fewWriters is kept in any case, so that one partition doesn't make all others search.
	fewWriters = 64
	// maxHeld limits the appends of a partition that wait for their predecessors.
	maxHeld = 1024
	// maxRepeated limits the writers whose repeats a leader tells apart.
	maxRepeated = 1024
)

// writers is a leader's cache of the highest sequence of each writer that stamps its own appends. Unlike the log's table
// of writers, it includes the batches that are still being stored, and what searches have found.
type writers struct {
	highest map[uint64]uint64
	// complete means that the cache has all such writers within the window.
	complete bool
	usedAt   time.Duration
}

// advance notes a stamp that the log contains.
func (t *writers) advance(n *node, s stamp, now time.Duration) {
	highest, known := t.highest[s.writer]
	if t.highest == nil {
		t.highest = map[uint64]uint64{}
	}
	if !known {
		n.writers.Add(1)
	}
	t.highest[s.writer], t.usedAt = max(highest, s.sequence), now
}

func (t *writers) forget(n *node) {
	n.writers.Add(-int64(len(t.highest)))
	*t = writers{}
}

// expireWriters empties a cache that is idle or too large, and returns when it will be idle. The writers of open appends
// stay, because those appends may already have been looked up.
func (ws *writes) expireWriters(now time.Duration) time.Duration {
	cache, n := &ws.writers, ws.l.node
	isTooLarge := n.writers.Load() > maxWriters && len(cache.highest) >= fewWriters+2*len(ws.open)
	if cache.highest != nil && (isTooLarge || now >= cache.usedAt+writersIdle) {
		before := cache.highest
		cache.forget(n)
		for _, w := range slices.Concat(ws.queued, ws.held, ws.placed) {
			if highest, known := before[w.Batch.Writer]; known {
				cache.advance(n, stamp{w.Batch.Writer, highest}, now)
			}
		}
	}
	if cache.highest == nil {
		return never
	}
	return cache.usedAt + writersIdle
}

// repeated remembers the highest sequence that each writer has repeated in this epoch. A repeat that is relayed can
// overtake its first attempt, which then needs a search too.
type repeated struct {
	highest map[uint64]uint64
	// forgotten is the highest sequence of the writers that didn't fit.
	forgotten uint64
}

// isFirstAttempt notes a repeat, and reports whether no other attempt at an append can have been stored.
func (r *repeated) isFirstAttempt(m *logpb.Append) bool {
	s := stampOf(m.Batch)
	highest, known := r.highest[s.writer]
	switch {
	case m.Stamped && !m.OnlyCall:
	case !m.Repeat: // a client that names no floor never uses a relay
		return m.Floor == nil || s.sequence > max(highest, r.forgotten)
	case !known && len(r.highest) >= maxRepeated:
		r.forgotten = max(r.forgotten, s.sequence)
	case r.highest == nil:
		r.highest = map[uint64]uint64{s.writer: s.sequence}
	default:
		r.highest[s.writer] = max(highest, s.sequence)
	}
	return false
}

// isNextOfWriter reports whether a stamped append that isn't in the log may be stored now. If not, it holds or refuses
// it.
//
// Say that the writer's last sequence is 7. An append with the sequence 8 that must follow 7 is stored. One with 9 that
// must follow 8 has overtaken its predecessor, and is held until that arrives. One with 6 is refused, and so is one
// that must follow 5. An append that names no predecessor only needs a sequence above 7.
func (ws *writes) isNextOfWriter(ctx actor.Context, w *write) bool {
	highest, known := ws.writers.highest[w.Batch.Writer]
	switch {
	case known && (highest >= cmp.Or(w.First, w.Batch.Sequence) || w.Follows != nil && highest > *w.Follows):
		ws.refuseStamp(ctx, w)
	case w.Follows == nil, known && highest == *w.Follows:
		return true
	case len(ws.held) >= maxHeld:
		ws.answer(ctx, w, ws.l.node.busy("too many appends are waiting for earlier ones of their writers"))
	default:
		ws.held, ws.writers.usedAt = append(ws.held, w), ws.l.env.Boot()
	}
	return false
}

// release returns the held appends that needn't wait any longer, now that a writer has reached a sequence.
func (ws *writes) release(reached stamp) (released []*write) {
	ws.held = slices.DeleteFunc(ws.held, func(w *write) bool {
		isDue := w.Batch.Writer == reached.writer && *w.Follows <= reached.sequence
		if isDue {
			released = append(released, w)
		}
		return isDue
	})
	return released
}

// expireHeld refuses the appends whose predecessors haven't arrived in time, and returns when the next is due.
func (ws *writes) expireHeld(ctx actor.Context, now time.Duration) time.Duration {
	wakeAt := never
	for _, w := range ws.held {
		until := w.since + min(time.Duration(w.HoldMs)*time.Millisecond, maxWait)
		if before := ws.open[stamp{w.Batch.Writer, *w.Follows}]; before != nil && before.stored == nil {
			until = w.since + maxWait // it has arrived, and waits its turn
		}
		if now >= until {
			ws.refuseStamp(ctx, w)
		}
		wakeAt = min(wakeAt, max(until, now))
	}
	ws.held = slices.DeleteFunc(ws.held, isAnswered)
	return wakeAt
}

// noteLast adds the writer's last sequence to the outcomes of an append that wasn't stored.
func (ws *writes) noteLast(w *write) {
	highest, known := ws.writers.highest[w.Batch.Writer]
	for _, c := range w.callers {
		if known && c.outcome != nil {
			c.outcome.Last = &highest
		}
	}
}

// refuseStamp tells a writer that its sequence doesn't fit. A deposed leader couldn't know that.
func (ws *writes) refuseStamp(ctx actor.Context, w *write) {
	refusal := failure(partition.CodeInvalid, "its writer has already appended with a higher sequence")
	switch highest, known := ws.writers.highest[w.Batch.Writer]; {
	case w.Follows == nil && w.First != 0:
		refusal = because(logpb.ReasonOutOfSequence, partition.CodeInvalid, fmt.Sprintf("the append begins at sequence %d, but its writer's last is %d", w.First, highest))
	case w.Follows == nil:
	case known:
		refusal = because(logpb.ReasonOutOfSequence, partition.CodeInvalid, fmt.Sprintf("the append must follow sequence %d, but its writer's last is %d", *w.Follows, highest))
	default:
		refusal = because(logpb.ReasonUnknownWriter, partition.CodeInvalid, fmt.Sprintf("the append must follow sequence %d, but the log remembers no append of its writer", *w.Follows))
	}
	callers := ws.close(w)
	ws.l.confirmations.await(ctx, func(ctx actor.Context, instead *partition.Failed) {
		for _, c := range callers {
			ws.tell(ctx, c, nil, cmp.Or(instead, refusal))
		}
	})
}
