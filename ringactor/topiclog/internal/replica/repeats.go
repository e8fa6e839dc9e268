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
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// A leader first asks the log's table of writers whether an append is a repeat. If that can't tell, or the storage has
// none, the leader searches the log backwards, for writertable.Window.

// maxQuestions limits the appends that one search is for.
const maxQuestions = 256

// batchOverhead estimates the memory that a batch takes beside its events.
const batchOverhead = 128

// recall looks up the appends that have arrived since its last call, or returns the job that loads the table for that.
// It is called only between two jobs, when the table contains all batches that were placed.
func (ws *writes) recall(ctx actor.Context) *job {
	l, first := ws.l, len(ws.queued)
	if first == 0 || !l.disk.isFiles {
		return nil
	}
	for first > 0 && !ws.queued[first-1].isRecalled {
		first--
	}
	table := l.disk.Writers.Table
	if table == nil && slices.ContainsFunc(ws.queued[first:], needsTable) {
		return l.mending.job(&l.node.reading, nil, func(ctx context.Context, log segments.Log) error { return log.LoadWriters(ctx) })
	}
	for _, w := range ws.queued[first:] {
		w.isRecalled = true
		if needsTable(w) {
			ws.lookUp(ctx, table, w)
		}
	}
	if slices.ContainsFunc(ws.queued[first:], isSettled) {
		ws.dequeueSettled(ctx)
	}
	return nil
}

func needsTable(w *write) bool { return w.Stamped || !w.isNew }

func (ws *writes) lookUp(ctx actor.Context, table *writertable.Table, w *write) {
	if last, known := table.Last(w.Batch.Writer); known && w.Stamped {
		ws.writers.advance(ws.l.node, stamp{w.Batch.Writer, last}, w.since)
	}
	if w.isNew {
		return
	}
	switch verdict, found := table.Find(w.question()); {
	case verdict == writertable.Stored:
		ws.placeRepeat(ctx, w, found.At, found.End())
	case verdict == writertable.Absent:
		w.isNew = true
	case w.Stamped && ws.l.tableRepair.isPending():
		ws.answer(ctx, w, failure(partition.CodeUnavailable, "its leader can't look for an earlier attempt until it has fetched the table of writers"))
	case verdict == writertable.Stranger: // the cache may know a writer that the table has evicted
		highest, known := ws.writers.highest[w.Batch.Writer]
		w.isNew = !known || highest < w.Batch.Sequence
	case verdict == writertable.Overtaken:
		w.isOvertaken = true
	}
}

func (w *write) question() writertable.Question {
	return writertable.Question{
		Writer: w.Batch.Writer, Sequence: w.Batch.Sequence, Rises: w.Stamped,
		HasFloor: w.Floor != nil, Floor: w.Floor.Position(), EndsAtFloor: !w.Stamped || w.OnlyCall && w.Follows == nil,
	}
}

// placeRepeat lets an append wait for the watermark to pass its earlier attempt.
func (ws *writes) placeRepeat(ctx actor.Context, w *write, at, end topic.Position) {
	if w.exceeds(uint32(end.Offset - at.Offset)) {
		ws.refuseStamp(ctx, w)
		return
	}
	ws.l.node.repeats.Add(1)
	w.isRepeat = true
	w.stored = &logpb.Batch{Epoch: at.Epoch, Offset: at.Offset, Count: uint32(end.Offset - at.Offset)}
	ws.placed = append(ws.placed, w)
}

// exceeds reports whether an append of numbered events has more of them than an earlier one that ends with the same number.
// It then begins earlier, and acknowledging it as a repeat would lose its first events.
func (w *write) exceeds(count uint32) bool { return w.First != 0 && w.Batch.Count > count }

func isSettled(w *write) bool { return isAnswered(w) || w.isRepeat }

func (ws *writes) dequeueSettled(ctx actor.Context) {
	ws.queued = slices.DeleteFunc(ws.queued, isSettled)
	ws.acknowledge(ctx)
}

// mayBeRepeat reports whether only a search can tell that the log lacks an append.
func (ws *writes) mayBeRepeat(w *write) bool {
	if w.isNew || !w.Stamped {
		return !w.isNew
	}
	if highest, known := ws.writers.highest[w.Batch.Writer]; known {
		return w.Batch.Sequence <= highest
	}
	return !ws.writers.complete || w.Floor != nil || w.isOvertaken
}

// question asks whether the log contains an append. If neither found nor absent is set, the search couldn't tell.
type question struct {
	write *write // only the actor may use it
	writertable.Question

	found  *summary
	absent bool
	// onlySinceFloor limits absent to the attempts of this call. An earlier call may have stored the same stamp.
	onlySinceFloor bool
	// kept counts the writer's batches among the stamps of removed events.
	kept int
}

// summary is a batch without its events.
type summary struct {
	stamp
	at, end topic.Position
	size    int
}

func summaryOf(b *logpb.Batch) summary {
	return summary{stampOf(b), b.Begin(), b.End(), writertable.Weight(len(b.Events), b.Count)}
}

// see compares the append with the next older batch, and reports whether to stop looking for it. That is so if the
// batch is the append, if it proves that the append was never stored, or if the log has kept no older stamp of the
// writer.
//
// Take a search for the sequence 8 of a writer whose sequences rise. It passes that writer's 9 at offset 130, and stops
// at its 7 at offset 110: the 8 would have to lie between them, so it is absent. A search with EndsAtFloor also stops
// at the first batch that ends at or before its floor.
func (q *question) see(b *summary, isRemoved bool) bool {
	if b.stamp == (stamp{q.Writer, q.Sequence}) {
		q.found = b
		return true
	}
	q.absent = q.Rises && b.writer == q.Writer && b.sequence < q.Sequence || q.EndsAtFloor && storage.Compare(b.end, q.Floor) <= 0
	if isRemoved && b.writer == q.Writer {
		q.kept++
	}
	return q.absent || q.kept == writertable.RemovedPerWriter
}

// search returns the job that looks for all queued appends that may be repeats.
func (ws *writes) search() *job {
	var questions []*question
	for _, w := range ws.queued {
		if ws.mayBeRepeat(w) && len(questions) < maxQuestions {
			questions = append(questions, &question{write: w, Question: w.question()})
		}
	}
	s := &search{open: slices.Clone(questions)}
	if slices.ContainsFunc(questions, func(q *question) bool { return q.Rises }) {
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
		w := q.write
		highest, known := ws.writers.highest[q.Writer]
		switch isOvertaken := w.isOvertaken || q.Rises && known && highest >= q.Sequence; {
		case isAnswered(w):
		case q.found != nil:
			ws.placeRepeat(ctx, w, q.found.at, q.found.end)
		case isOvertaken && q.absent && !q.onlySinceFloor && highest > q.Sequence:
			ws.refuseStamp(ctx, w)
		case s.gap != nil && !l.mending.isLost(s.gap) && (!q.absent || isOvertaken || q.Rises && !q.EndsAtFloor && !known):
			ws.answer(ctx, w, failure(partition.CodeUnavailable, "its leader can't look for an earlier attempt until it has repaired a gap"))
		case !isOvertaken && (q.absent || q.Rises && w.Floor == nil && s.sawWindow):
			w.isNew = true
		case s.gap != nil:
			ws.answer(ctx, w, because(logpb.ReasonForgotten, partition.CodeUnknownOutcome, "an earlier attempt may lie in a part of the log that is damaged"))
		default:
			ws.answer(ctx, w, because(logpb.ReasonForgotten, partition.CodeUnknownOutcome, "an earlier attempt may be stored further back than its leader looks"))
		}
	}
	ws.dequeueSettled(ctx)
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
	left := writertable.Window
	for high, step := end.Offset, uint64(16); high > start.Offset; {
		span, err := readSpan(ctx, log, high-min(step, high-start.Offset), high)
		if err != nil {
			return err
		}
		step = nextStep(step, span.size)
		if span.size > largeSpan {
			continue
		}
		for i := len(span.batches) - 1; i >= 0; i-- {
			b := &span.batches[i]
			s.see(b, false)
			if len(s.open) == 0 {
				return nil
			}
			left -= b.size
			if left <= 0 {
				s.endAt(b.end)
				return nil
			}
		}
		high, s.gap = span.low, span.gap
		if s.gap != nil {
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
		q.absent = storage.Compare(reached, q.Floor) <= 0
		q.onlySinceFloor = !q.EndsAtFloor && reached != topic.Position{}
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
		batches, err := log.ReadPacked(ctx, low, smallSpan, nil)
		if gap := segments.GapOf(err); gap != nil {
			_, low = gap.Offsets()
			if !gap.Accepted {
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
