package records

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// A request begins no further step once it has worked so long, has looked at so many bytes, or has so many gaps to
	// report.
	maxWork, maxScannedBytes, maxSkipped = time.Second, 256 << 20, 64
	// firstFetchBytes is small, because a read without a search needs only a few records of each partition.
	firstFetchBytes = 64 << 10
	// A log can only be read forward, so a backward read takes it in windows. Each window begins and ends within a batch,
	// which is then unpacked twice. So a window should be as large as the largest batch.
	windowBytes = 16 << 20
	// eventBytes is added to each event, so that windows of empty events have a limit too.
	eventBytes = 16
	// maxGrowth is the factor by which a window or a fetch may be larger than the one before.
	maxGrowth = 8
	// maxSpan limits the offsets in a window, of which a compacted log may have no records at all.
	maxSpan = 1 << 40
	// minRest keeps a search from setting a timer for each small page.
	minRest = 2 * time.Millisecond
)

// scan is the work of one request.
type scan struct {
	logs    Logs
	topic   Topic
	cursor  *cursor
	filter  *filter
	isWhole bool
	merge   *merge
	// stopsAtOpen is the query's StopAtOpen.
	stopsAtOpen bool
	// passesFaults lets a partition that fails wait at its place, so that a follower goes on with the others.
	passesFaults bool

	// held is nil unless this is a bulk read.
	held heldPages
	// fetchBytes is the size of the next fetch.
	fetchBytes int
	// rested is when a search last ended a pause.
	rested time.Time

	scannedBytes int64
	skipped      []client.SkippedRecords
}

// run reads until the page is full, the cursor is at its end, or the request has done its share of the work.
func (s *scan) run(ctx context.Context, work time.Duration) error {
	began := time.Now()
	s.rested = began
	s.cursor.span = cmp.Or(s.cursor.span, uint64(s.merge.limit))
	s.fetchBytes = firstFetchBytes
	if s.held != nil {
		s.fetchBytes = s.bulkFetchBytes()
	}
	step := s.stepForward
	if s.cursor.isBackward {
		step = s.stepBackward
	}
	for p := s.cursor.next(); p != nil && p.rank < s.merge.cutoff; p = s.cursor.next() {
		if err := step(ctx, p); err != nil {
			return err
		}
		if time.Since(began) >= work || s.scannedBytes >= maxScannedBytes || len(s.skipped) >= maxSkipped {
			break
		}
	}
	return nil
}

// fetch returns a part's events from a place on. The page's Next is after the gap if the place is at one.
func (s *scan) fetch(ctx context.Context, p *part, at topiclog.Cursor) (*page, error) {
	if err := s.rest(ctx); err != nil {
		return nil, err
	}
	found, runs, err := s.logs.Inspect(ctx, s.topic.Name, p.partition, at, s.fetchBytes)
	if !s.cursor.isBackward && divergence(err, at) != nil {
		return nil, err
	}
	why := ""
	if lost, ok := errors.AsType[*topiclog.LostError](err); ok && lost.Next.TopicID == s.topic.ID {
		found.Next, why = lost.Next, lost.Why
	} else if gap, ok := errors.AsType[*topiclog.GapError](err); ok {
		found.Next, why = gap.Next, "they are damaged in all copies"
	} else if err != nil {
		return nil, err
	}
	if why != "" {
		to := found.Next.Offset
		if to <= at.Offset || s.cursor.isBackward && to > p.to {
			to = p.to
		}
		s.skip(client.SkippedRecords{Partition: p.partition, From: at.Offset, To: to, Why: why})
	}
	count := len(found.Events)
	found.Events = slices.DeleteFunc(found.Events, func(e topiclog.Event) bool { return e.Offset >= p.to })
	return &page{Page: found, runs: runs, hasRecords: s.topic.HasRecords, isClipped: len(found.Events) < count}, nil
}

// rest makes a search pause for as long as it has worked. So it takes at most half of a processor, and half of the time
// of a partition, whose appends wait while it serves a page.
func (s *scan) rest(ctx context.Context) error {
	worked := time.Since(s.rested)
	if s.filter == nil || worked < minRest {
		return ctx.Err()
	}
	err := live.Sleep(ctx, nil, min(worked, maxWork))
	s.rested = time.Now()
	return err
}

// skip notes a gap, and joins it with those that it touches.
func (s *scan) skip(gap client.SkippedRecords) {
	for i := range s.skipped {
		known := &s.skipped[i]
		if !known.Replaced && known.Partition == gap.Partition && known.From <= gap.To && gap.From <= known.To {
			known.From = min(known.From, gap.From)
			known.To = max(known.To, gap.To)
			return
		}
	}
	s.skipped = append(s.skipped, gap)
}

// look counts an event as scanned, and reports whether it matches.
func (s *scan) look(in *page, e *topiclog.Event) bool {
	s.scannedBytes += int64(sizeOf(e))
	return s.filter.keeps(e, in.isTombstone(e))
}

func (s *scan) matchOf(p *part, in *page, e *topiclog.Event) *match {
	record, weight := in.show(e, s.isWhole)
	return &match{record: record, weight: weight, part: p, epoch: e.Next.Epoch}
}

// pass moves a part's rank on to that of a record. The rank never falls, even if a new leader's clock was behind.
func (s *scan) pass(p *part, stored time.Time) {
	p.rank = max(p.rank, s.cursor.rankOf(stored.UnixMilli()))
}

func (s *scan) growFetches() {
	if s.held == nil {
		s.fetchBytes = min(maxGrowth*s.fetchBytes, storage.MaxBytes)
	}
}

// stepForward reads one page of a partition.
func (s *scan) stepForward(ctx context.Context, p *part) error {
	p.waitsFor = noObstacle
	if rest := s.held.restOf(p); rest != nil {
		s.takeForward(p, rest, s.turnOf(p))
		return nil
	}
	fetching := ctx
	if s.passesFaults {
		var cancel context.CancelFunc
		fetching, cancel = context.WithTimeout(ctx, min(boundsTimeout, live.Remaining(ctx, time.Minute)/2))
		defer cancel()
	}
	at := p.place(s.topic)
	in, err := s.fetch(fetching, p, at)
	switch lost := divergence(err, at); {
	case lost != nil:
		s.cursor.total += at.Offset - lost.Next.Offset
		s.skipped = append(s.skipped, p.goBack(lost))
	case err == nil && s.hold(p, in):
		s.takeForward(p, in, s.turnOf(p))
	case err == nil:
		s.takeForward(p, in, math.MaxInt64)
	case s.passesFaults && ctx.Err() == nil:
		p.fault = err
		s.stop(p, noAnswer)
	default:
		return err
	}
	return nil
}

// takeForward moves a part through a page, up to the rank turn.
func (s *scan) takeForward(p *part, in *page, turn int64) {
	began := p.from
	for i := range in.Events {
		e := &in.Events[i]
		if s.cursor.rankOf(e.Time.UnixMilli()) > turn {
			s.pass(p, e.Time)
			return
		}
		isMatch := s.look(in, e)
		if run, found := in.runOf(e); isMatch && s.stopsAtOpen && found && run.IsUndecided() {
			p.moveTo(topiclog.Cursor{Epoch: e.Next.Epoch, Offset: e.Offset})
			s.stop(p, obstacleOfFate[run.Fate])
			return
		}
		p.moveTo(e.Next)
		s.pass(p, e.Time)
		if !isMatch {
			continue
		}
		found := s.matchOf(p, in, e)
		found.rank = p.rank
		if !s.merge.add(found) {
			return
		}
	}
	if in.isClipped || in.Next.Offset <= began { // an accepted loss or a cleaning can move the end of a log back
		s.stop(p, noObstacle)
		return
	}
	p.moveTo(in.Next)
	if p.remaining() > 0 {
		s.growFetches()
	}
}

// stop ends a part where the read stands. A read that follows the log extends it from there.
func (s *scan) stop(p *part, why obstacle) {
	s.cursor.total -= min(p.remaining(), s.cursor.total)
	p.to = p.from
	p.waitsFor = why
}

// window is what a backward read has found between an offset and the end of a part.
type window struct {
	from uint64
	// isOverfull means that older matches were dropped for lack of room, and that from has moved past them.
	isOverfull bool
	// matches are in the order of their offsets.
	matches []*match
	weight  int
	bytes   int
	// oldest is the time of the oldest event that the window has passed for good, or zero.
	oldest time.Time
}

// stepBackward reads the last window of what is left of a partition.
func (s *scan) stepBackward(ctx context.Context, p *part) error {
	w, err := s.readWindow(ctx, p)
	if err != nil {
		return err
	}
	s.resize(p, w)
	for _, found := range slices.Backward(w.matches) {
		p.to = found.record.Offset
		s.pass(p, found.record.Time)
		found.rank = p.rank
		if !s.merge.add(found) {
			return nil
		}
	}
	p.to = w.from
	p.epoch = 0
	if !w.oldest.IsZero() {
		s.pass(p, w.oldest)
	}
	return nil
}

// resize aims at a window that has either a page of matches, or windowBytes.
func (s *scan) resize(p *part, w *window) {
	switch span := p.to - w.from; {
	case w.isOverfull:
		s.cursor.span = span
	case span == s.cursor.span && len(w.matches) < s.merge.limit: // a shorter window has met the start of the log
		growth := min(maxGrowth, windowBytes/float64(w.bytes+1))
		s.cursor.span = min(max(1, uint64(float64(span)*growth)), maxSpan)
	}
}

// readWindow begins again with a shorter window if its records turn out to be much larger than expected.
func (s *scan) readWindow(ctx context.Context, p *part) (*window, error) {
	w := &window{from: p.to - min(s.cursor.span, p.remaining())}
	for at := w.from; at < p.to; {
		if w.bytes > 2*windowBytes {
			s.cursor.span = max(1, (p.to-at)/maxGrowth)
			w = &window{from: p.to - s.cursor.span}
			at = w.from
		}
		in, err := s.fetch(ctx, p, topiclog.Cursor{TopicID: s.topic.ID, Offset: at})
		if err != nil {
			return nil, err
		}
		s.addPage(w, p, in)
		if in.Next.Offset <= at { // an accepted loss or a cleaning can move the end of a log back
			break
		}
		at = in.Next.Offset
		if at < p.to {
			s.growFetches()
		}
	}
	return w, nil
}

// addPage keeps only as many of the window's newest matches as fit into an answer.
func (s *scan) addPage(w *window, p *part, in *page) {
	var kept []*topiclog.Event
	for i := range in.Events {
		e := &in.Events[i]
		w.bytes += eventBytes + sizeOf(e)
		if w.oldest.IsZero() {
			w.oldest = e.Time
		}
		if s.look(in, e) {
			kept = append(kept, e)
		}
	}
	// One more than fits is enough to make the loop below drop all older matches.
	for _, e := range kept[max(0, len(kept)-s.merge.limit-1):] {
		found := s.matchOf(p, in, e)
		w.matches = append(w.matches, found)
		w.weight += found.weight
	}
	dropped := 0
	for left := len(w.matches); left > s.merge.limit || left > 1 && w.weight > maxPageWeight; left-- {
		last := w.matches[dropped]
		w.weight -= last.weight
		w.from = last.record.Offset + 1
		w.oldest = last.record.Time
		w.isOverfull = true
		dropped++
	}
	w.matches = slices.Delete(w.matches, 0, dropped)
}
