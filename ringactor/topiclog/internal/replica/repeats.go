package replica

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// The log itself is the memory of past appends: a leader reads it backwards when an append may be a repeat. So a
// follower keeps nothing for the time when it leads, and an election reads nothing.
const (
	// searchWindow is how far back a leader looks. Each batch counts batchOverhead more than its events.
	searchWindow, batchOverhead = 32 << 20, 128
	// maxQuestions limits the appends that one search is for.
	maxQuestions = 256

	// maxWriters limits the entries in all of a node's tables of writers, and a table is forgotten after writersIdle
	// without use. Either costs only another search.
	maxWriters, writersIdle = 1 << 18, time.Minute
)

// writers remembers the highest sequence of each writer that stamps its own appends, so that the next needs no search.
type writers struct {
	highest map[uint64]uint64
	// complete means that the table has all such writers within the window.
	complete bool
	usedAt   time.Duration
}

// advance notes a stamp, and reports false if its writer already has one that is at least as high.
func (t *writers) advance(n *node, s stamp, now time.Duration) bool {
	highest, known := t.highest[s.writer]
	if known && highest >= s.sequence {
		return false
	}
	if !known && n.writers.Load() >= maxWriters {
		t.forget(n)
	}
	if t.highest == nil {
		t.highest = map[uint64]uint64{}
	}
	if !known {
		n.writers.Add(1)
	}
	t.highest[s.writer], t.usedAt = s.sequence, now
	return true
}

func (t *writers) forget(n *node) {
	n.writers.Add(-int64(len(t.highest)))
	*t = writers{}
}

// expire forgets an idle table, and returns when it will be idle.
func (t *writers) expire(n *node, now time.Duration) time.Duration {
	if t.highest != nil && now < t.usedAt+writersIdle {
		return t.usedAt + writersIdle
	}
	t.forget(n)
	return never
}

// mayBeRepeat reports whether only a search can tell that the log lacks an append.
func (ws *writes) mayBeRepeat(w *write) bool {
	if w.isNew || !w.Stamped {
		return !w.isNew
	}
	if highest, known := ws.writers.highest[w.batch.Writer]; known {
		return w.batch.Sequence <= highest
	}
	return !ws.writers.complete || w.Floor != nil
}

func outOfOrder() *partition.Failed {
	return failure(partition.CodeInvalid, "its writer has already appended with a higher sequence")
}

// question asks whether the log contains an append. If neither found nor absent is set, the window was too short to tell.
type question struct {
	write *write // only the actor may use it
	stamp
	stamped bool
	floor   topic.Position

	found  *summary
	absent bool
}

// summary is a batch without its events.
type summary struct {
	stamp
	at, end topic.Position
	size    int
}

// see reports whether a batch answers the question. The batches come newest first.
func (q *question) see(b *summary) bool {
	switch {
	case b.stamp == q.stamp:
		q.found = b
	case q.stamped:
		q.absent = b.writer == q.writer && b.sequence < q.sequence
	default:
		q.absent = storage.Compare(b.end, q.floor) <= 0
	}
	return q.found != nil || q.absent
}

// search returns the job that looks for all queued appends that may be repeats.
func (ws *writes) search() *job {
	var questions []*question
	for _, w := range ws.queued {
		if ws.mayBeRepeat(w) && len(questions) < maxQuestions {
			questions = append(questions, &question{write: w, stamp: w.stamp(), stamped: w.Stamped, floor: w.Floor.Position()})
		}
	}
	s := &search{open: slices.Clone(questions)}
	if slices.ContainsFunc(questions, func(q *question) bool { return q.stamped }) {
		s.highest = map[uint64]uint64{}
	}
	settle := func(ctx actor.Context) { ws.settle(ctx, s, questions) }
	return &job{pool: &ws.l.node.reading, work: s.run, then: settle, damaged: settle}
}

func (ws *writes) settle(ctx actor.Context, s *search, questions []*question) {
	l := ws.l
	if s.highest != nil {
		// Reading backwards, a search has met each writer's highest sequence first, so even a part of it is right.
		ws.writers.complete = ws.writers.complete || s.sawWindow
		for _, writer := range slices.Sorted(maps.Keys(s.highest)) {
			ws.writers.advance(l.node, stamp{writer, s.highest[writer]}, l.env.Boot())
		}
	}
	for _, q := range questions {
		w := q.write
		highest, known := s.highest[q.writer]
		if remembered, ok := ws.writers.highest[q.writer]; ok {
			highest, known = max(highest, remembered), true
		}
		switch isOvertaken := q.stamped && known && highest >= q.sequence; {
		case isAnswered(w):
		case q.found != nil:
			l.node.repeats.Add(1)
			w.isRepeat, w.at, w.end = true, q.found.at, q.found.end.Offset
			ws.placed = append(ws.placed, w)
		case isOvertaken && q.absent && highest > q.sequence:
			ws.answer(ctx, w, outOfOrder())
		case !isOvertaken && (q.absent || q.stamped && w.Floor == nil && s.sawWindow):
			w.isNew = true
		default:
			ws.l.node.unknowns.Add(1)
			refusal := failure(partition.CodeUnknownOutcome, "an earlier attempt may be stored further back than its leader looks")
			refusal.Reason = logpb.ReasonForgotten
			ws.answer(ctx, w, refusal)
		}
	}
	ws.queued = slices.DeleteFunc(ws.queued, func(w *write) bool { return isAnswered(w) || w.isRepeat })
	ws.acknowledge(ctx)
}

// search reads a log backwards until its questions are answered.
type search struct {
	open []*question
	// highest has the writers that the search has met, unless it is nil.
	highest map[uint64]uint64
	// sawWindow means that it has come to the end of the window, or to the log's start.
	sawWindow bool
}

func (s *search) run(ctx context.Context, log storage.Log) error {
	start, end := log.Bounds()
	reached, left := start, searchWindow
	for high, step := end.Offset, uint64(16); high > start.Offset && left > 0; {
		span, size, err := readSpan(ctx, log, high-min(step, high-start.Offset), high)
		if err != nil {
			return err
		}
		if step = nextStep(step, size); span == nil {
			continue
		}
		for i := len(span) - 1; i >= 0 && left > 0; i-- {
			if s.see(&span[i]); len(s.open) == 0 {
				return nil
			}
			if left -= span[i].size; left <= 0 {
				reached = span[i].end
			}
		}
		high = span[0].at.Offset
	}
	s.sawWindow = true
	for _, q := range s.open {
		q.absent = storage.Compare(reached, q.floor) <= 0
	}
	return nil
}

func (s *search) see(b *summary) {
	if _, met := s.highest[b.writer]; !met && s.highest != nil {
		s.highest[b.writer] = b.sequence
	}
	s.open = slices.DeleteFunc(s.open, func(q *question) bool { return q.see(b) })
}

// A storage reads only forwards, so a search takes the log in spans. It sizes them by the last one, since events differ in size.
const smallSpan, largeSpan = 256 << 10, 4 << 20

func nextStep(events uint64, size int) uint64 {
	switch {
	case size > largeSpan:
		return max(events/8, 1)
	case size < smallSpan:
		return events * 4
	}
	return events
}

// readSpan returns the batches that contain the events from low up to high, or nil if they exceed largeSpan.
func readSpan(ctx context.Context, log storage.Log, low, high uint64) (span []summary, size int, _ error) {
	for low < high {
		batches, err := log.Read(ctx, low, smallSpan)
		if err != nil {
			return nil, 0, err
		}
		before := low
		for i := range batches {
			if b := &batches[i]; len(b.Events) > 0 && low < high {
				s := summary{stamp{b.Writer, b.Sequence}, topic.Position{Epoch: b.Epoch, Offset: b.Offset}, b.End(), batchOverhead}
				for _, event := range b.Events {
					s.size += len(event)
				}
				span, size, low = append(span, s), size+s.size, s.end.Offset
			}
		}
		if low <= before {
			return nil, 0, fmt.Errorf("the storage has returned no event for offset %d, although the log goes on", before)
		}
		if size > largeSpan {
			return nil, size, nil
		}
	}
	return span, size, nil
}
