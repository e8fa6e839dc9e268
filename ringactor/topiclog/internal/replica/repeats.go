package replica

import (
	"context"
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/segments"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// The log itself is the memory of past appends: a leader reads it backwards when an append may be a repeat. So a
// follower keeps nothing for the time when it leads, and an election reads nothing.
const (
	// A leader looks back for segments.Window. Each batch counts batchOverhead more than its events take on the disk.
	batchOverhead = 128
	// maxQuestions limits the appends that one search is for.
	maxQuestions = 256
)

// mayBeRepeat reports whether only a search can tell that the log lacks an append.
func (ws *writes) mayBeRepeat(w *write) bool {
	if w.isNew || !w.Stamped {
		return !w.isNew
	}
	if highest, known := ws.writers.highest[w.Batch.Writer]; known {
		return w.Batch.Sequence <= highest
	}
	return !ws.writers.complete || w.Floor != nil
}

// question asks whether the log contains an append. If neither found nor absent is set, the search couldn't tell.
type question struct {
	write *write // only the actor may use it
	stamp
	// rises means that the writer's sequences do, and endsAtFloor that nothing before floor is of interest.
	rises, endsAtFloor bool
	floor              topic.Position

	found  *summary
	absent bool
	// kept counts the writer's batches among the stamps of removed events.
	kept int
}

// summary is a batch without its events.
type summary struct {
	stamp
	at, end topic.Position
	size    int
}

// summaryOf doesn't count the lengths of the events, of which each takes up to three bytes.
func summaryOf(b *logpb.Batch) summary {
	return summary{stampOf(b), b.Begin(), b.End(), batchOverhead + max(len(b.Events)-3*int(b.Count), len(b.Events)/4)}
}

// see reports whether a batch ends the search for the question. The batches come newest first.
func (q *question) see(b *summary, isRemoved bool) bool {
	if b.stamp == q.stamp {
		q.found = b
		return true
	}
	q.absent = q.rises && b.writer == q.writer && b.sequence < q.sequence || q.endsAtFloor && storage.Compare(b.end, q.floor) <= 0
	if isRemoved && b.writer == q.writer {
		q.kept++
	}
	return q.absent || q.kept == segments.StampsPerWriter
}

// search returns the job that looks for all queued appends that may be repeats.
func (ws *writes) search() *job {
	var questions []*question
	for _, w := range ws.queued {
		if ws.mayBeRepeat(w) && len(questions) < maxQuestions {
			questions = append(questions, &question{
				write: w, stamp: stampOf(w.Batch), rises: w.Stamped, endsAtFloor: !w.Stamped || w.OnlyCall && w.Follows == nil, floor: w.Floor.Position(),
			})
		}
	}
	s := &search{open: slices.Clone(questions)}
	if slices.ContainsFunc(questions, func(q *question) bool { return q.rises }) {
		s.highest = map[uint64]uint64{}
	}
	return &job{
		pool: &ws.l.node.reading, work: s.run,
		then:    func(ctx actor.Context) { ws.settle(ctx, s, questions) },
		damaged: func(ctx actor.Context, _ *logpb.Gap) { ws.settle(ctx, s, questions) },
	}
}

func (ws *writes) settle(ctx actor.Context, s *search, questions []*question) {
	l, now := ws.l, ws.l.env.Boot()
	if s.highest != nil {
		// Reading backwards, a search has met each writer's highest sequence first, so even a part of it is right.
		ws.writers.complete = ws.writers.complete || s.sawWindow
		for _, writer := range slices.Sorted(maps.Keys(s.highest)) {
			ws.writers.advance(l.node, stamp{writer, s.highest[writer]}, now)
		}
	}
	for _, q := range questions {
		if sequence, met := s.highest[q.writer]; met { // the table may have overflowed meanwhile
			ws.writers.advance(l.node, stamp{q.writer, sequence}, now)
		}
		w := q.write
		highest, known := ws.writers.highest[q.writer]
		switch isOvertaken := q.rises && known && highest >= q.sequence; {
		case isAnswered(w):
		case q.found != nil:
			l.node.repeats.Add(1)
			at := q.found.at
			w.isRepeat, w.stored = true, &logpb.Batch{Epoch: at.Epoch, Offset: at.Offset, Count: uint32(q.found.end.Offset - at.Offset)}
			ws.placed = append(ws.placed, w)
		case isOvertaken && q.absent && highest > q.sequence:
			ws.refuseStamp(ctx, w)
		case s.gap != nil && !l.mending.isLost(s.gap) && (!q.absent || q.rises && !q.endsAtFloor && !known):
			ws.answer(ctx, w, failure(partition.CodeUnavailable, "its leader can't look for an earlier attempt until it has mended a gap"))
		case !isOvertaken && (q.absent || q.rises && w.Floor == nil && s.sawWindow):
			w.isNew = true
		case s.gap != nil:
			ws.answer(ctx, w, because(logpb.ReasonForgotten, partition.CodeUnknownOutcome, "an earlier attempt may lie in a part of the log that is damaged"))
		default:
			ws.answer(ctx, w, because(logpb.ReasonForgotten, partition.CodeUnknownOutcome, "an earlier attempt may be stored further back than its leader looks"))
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
	// sawWindow means that it has come to the end of the window, or of all that the log remembers.
	sawWindow bool
	// gap is where it had to stop, or nil.
	gap *logpb.Gap
}

func (s *search) run(ctx context.Context, log packedLog) error {
	start, end := log.Bounds()
	left := segments.Window
	for high, step := end.Offset, uint64(16); high > start.Offset; {
		span, err := readSpan(ctx, log, high-min(step, high-start.Offset), high)
		if err != nil {
			return err
		}
		if step = nextStep(step, span.size); span.size > largeSpan {
			continue
		}
		for i := len(span.batches) - 1; i >= 0; i-- {
			b := &span.batches[i]
			if s.see(b, false); len(s.open) == 0 {
				return nil
			}
			if left -= b.size; left <= 0 {
				s.endAt(b.end)
				return nil
			}
		}
		if high, s.gap = span.low, span.gap; s.gap != nil {
			s.endAt(s.gap.To.Position())
			return nil
		}
	}
	stamps, err := log.Stamps(ctx)
	if err != nil {
		return err
	}
	for _, b := range stamps.GetBatches() {
		s.see(new(summaryOf(b)), true)
	}
	if stamps != nil {
		start = stamps.Since.Position()
	}
	s.endAt(start)
	return nil
}

// endAt ends a search that has seen all batches after a position.
func (s *search) endAt(reached topic.Position) {
	s.sawWindow = s.gap == nil
	for _, q := range s.open {
		q.absent = storage.Compare(reached, q.floor) <= 0
	}
}

func (s *search) see(b *summary, isRemoved bool) {
	if _, met := s.highest[b.writer]; !met && s.highest != nil {
		s.highest[b.writer] = b.sequence
	}
	s.open = slices.DeleteFunc(s.open, func(q *question) bool { return q.see(b, isRemoved) })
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

// span is a part of a log from the offset low on. If it contains a gap whose loss isn't accepted, it has only the
// batches after the last such gap. It is incomplete if its size exceeds largeSpan.
type span struct {
	batches []summary
	low     uint64
	size    int
	gap     *logpb.Gap
}

// readSpan reads the batches that contain the events from low up to high.
func readSpan(ctx context.Context, log packedLog, low, high uint64) (span, error) {
	s := span{low: low}
	for low < high && s.size <= largeSpan {
		before := low
		batches, err := log.ReadPacked(ctx, low, smallSpan)
		if gap := segments.GapOf(err); gap != nil {
			if _, low = gap.Offsets(); !gap.Accepted {
				s.batches, s.gap = nil, gap
			}
		} else if err != nil {
			return s, err
		}
		for _, b := range batches {
			if b.Count > 0 && low < high {
				sum := summaryOf(b)
				s.batches, s.size, s.low, low = append(s.batches, sum), s.size+sum.size, min(s.low, b.Offset), sum.end.Offset
			}
		}
		if low <= before {
			return s, noEventAt(before)
		}
	}
	return s, nil
}
