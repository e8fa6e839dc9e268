package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// maxReaders limits the reads that wait in one partition.
	maxReaders = 16384
	// One job serves so many readers, or fewer once their pages have so many bytes. Writes wait meanwhile.
	jobReaders, jobPageBytes = 256, 1 << 20
	// A page up to this size that reaches the end of the log is sent at once. All others take their turns on the link.
	smallPage = 16 << 10
	// While a job has been running for longer, readers who have a choice are sent to another replica.
	slowJob = time.Second
)

// reads is the part of a replica that serves readers. They see only safe events, because the next leader may lack the rest.
//
// Any replica serves the events that it knows to be safe. But only a leader that knows the high watermark lets a reader
// wait, or tells it where the log ends or that its cursor is lost.
type reads struct {
	r *replica
	// queued has the readers that wait for the storage, and parked those that wait at the end of the log.
	queued  []*reader
	parked  priority.Queue[*reader]
	tickets map[uint64]*reader
	// serving has the reads of the running job.
	serving []*reader
	history uint64 // see rest
	// restsUntil is when the replica drops its rests, or 0 if it has none.
	restsUntil time.Duration
}

// query is what a job needs to know of a reader.
type query struct {
	from     topic.Position
	maxBytes int
	// seekMs is nil unless the caller only looks for a leader's time, and skip unless it looks for a producer's.
	seekMs *int64
	skip   *logpb.SkipOlder
	// isChecked means that from is known to lie in this log, and hasCopy that the reader's node has the events too.
	isChecked, hasCopy bool
	// These are the fields of logpb.Read, except for isRemote, which means that the reader is on another node.
	canGrow, keepsKafka, skipsRecords, isRemote bool
}

func (q *query) isSearch() bool { return q.seekMs != nil || q.skip != nil }

// reader is one open request for a page, or for a search by time.
type reader struct {
	exchange.Caller
	query
	request *logpb.Read
	// fromStart means that the reader takes the oldest event, wherever that is by now.
	fromStart bool
	// takesHint means that bounds will do which may be out of date.
	takesHint bool
	gone      bool
	// since is when it has entered the queue, and waitUntil how long it may be parked.
	since, waitUntil time.Duration
	priority.Slot
}

// Before orders the parked readers.
func (r *reader) Before(other *reader) bool { return r.waitUntil < other.waitUntil }

func (rs *reads) admit(ctx actor.Context, m *logpb.Request) {
	if len(rs.queued)+rs.parked.Len() >= maxReaders {
		ctx.Respond(rs.r.node.busy("too many readers are waiting"))
		return
	}
	now, read := rs.r.env.Boot(), m.Read
	if read.GetFromCopy() && rs.r.disk.busy() && now-rs.r.disk.since > slowJob {
		ctx.Respond(failure(partition.CodeUnavailable, "this replica's disk is slow"))
		return
	}
	r := &reader{
		Caller: exchange.CallerOf(ctx, m, now), request: read, fromStart: read.GetFrom() == nil, takesHint: m.Hint,
		query: query{
			from: read.GetFrom().Position(), maxBytes: int(min(read.GetMaxBytes(), logpb.MaxPage)), seekMs: m.SeekMs, skip: m.SkipOlder,
			isChecked: read.GetHigh() != nil, hasCopy: read.GetHasCopy(), canGrow: read.GetCanGrow(), keepsKafka: read.GetKeepsKafka(), isRemote: m.Node != 0,
			skipsRecords: read.GetSkipsRecords(),
		},
		waitUntil: now + min(time.Duration(read.GetWaitMs())*time.Millisecond, logpb.LongPark),
	}
	if r.Ticket != 0 {
		if rs.tickets == nil {
			rs.tickets = map[uint64]*reader{}
		}
		rs.tickets[r.Ticket] = r
	}
	rs.place(ctx, r)
}

func (rs *reads) cancel(ticket uint64) {
	if r := rs.tickets[ticket]; r != nil {
		r.gone = true
		rs.parked.Remove(r)
		delete(rs.tickets, ticket)
	}
}

func (rs *reads) finish(ctx actor.Context, r *reader, answer any) {
	delete(rs.tickets, r.Ticket)
	ctx.Send(r.PID, answer)
}

// finishConfirmed is for an answer that only the present leader may give.
func (rs *reads) finishConfirmed(ctx actor.Context, l *leader, r *reader, answer *logpb.Answer) {
	delete(rs.tickets, r.Ticket)
	l.confirmations.answer(ctx, r.PID, answer)
}

// authority returns the leader if it can speak for the whole log. Otherwise it returns why nobody here can.
func (rs *reads) authority(r *reader) (*leader, *partition.Failed) {
	if r.request.GetFromCopy() {
		return nil, errNoSafeEvent
	}
	return rs.r.authority()
}

var errNoSafeEvent = failure(partition.CodeUnavailable, "this replica has no committed event at the cursor")

// bounds returns an answer with the bounds within which a reader is served.
func (rs *reads) bounds(r *reader) *logpb.Answer {
	answer := &logpb.Answer{Start: logpb.MarkOf(rs.r.logStart()), At: logpb.MarkOf(r.from)}
	end, high := rs.r.disk.end, r.request.GetHigh()
	switch l, _ := rs.authority(r); {
	case l != nil:
		answer.End = logpb.MarkOf(l.committed())
	case high == nil && r.request.GetFromCopy():
		answer.End, answer.GoesOn = &logpb.Mark{Offset: rs.r.safe}, true
	case high != nil && end.Epoch == high.Epoch && end.Offset >= high.Offset: // so this log is the leader's up to there
		answer.End = high
	}
	return answer
}

// place answers a reader, or lets it wait for the storage or for events.
func (rs *reads) place(ctx actor.Context, r *reader) {
	l, high, ok := rs.check(ctx, r)
	r.since = rs.r.env.Boot()
	switch {
	case !ok:
	case r.isSearch(), !r.isChecked, r.from.Offset < high && !r.hasCopy:
		rs.queued = append(rs.queued, r)
	case r.from.Offset < high:
		answer := rs.bounds(r)
		answer.UseCopy = true
		rs.finish(ctx, r, answer)
	case r.request.GetWaitMs() == 0 && r.takesHint:
		rs.finish(ctx, r, rs.bounds(r))
	case r.request.GetWaitMs() == 0:
		rs.finishConfirmed(ctx, l, r, rs.bounds(r))
	default:
		r.fromStart = false
		rs.parked.Push(r)
	}
}

// check answers a reader whose position isn't in the log, as far as that shows without the storage. Otherwise it returns
// the offset below which the reader may read. l is nil only if there is an event for the reader.
func (rs *reads) check(ctx actor.Context, r *reader) (l *leader, high uint64, ok bool) {
	l, refusal := rs.authority(r)
	start, high := rs.r.logStart(), rs.bounds(r).End.GetOffset()
	if r.fromStart {
		r.from, r.isChecked = start, true
	}
	isBare := r.from.Epoch == 0 || r.from.Offset == 0
	switch {
	case r.gone:
	case l == nil && (r.from.Offset < max(start.Offset, rs.r.archivedTo()) || r.from.Offset >= high || r.from.Epoch > rs.r.disk.end.Epoch):
		rs.finish(ctx, r, refusal)
	case l == nil:
		r.isChecked, ok = r.isChecked || isBare, true
	case r.from.Epoch > l.epoch:
		rs.finish(ctx, r, laterCursor())
	case r.from.Offset < start.Offset:
		rs.finish(ctx, r, l.lost(start, "the events before offset %d have been removed", start.Offset))
	case r.from.Offset < l.archivedTo() && !r.isSearch():
		answer := rs.bounds(r)
		answer.ArchivedTo = l.archivedTo()
		rs.finish(ctx, r, answer)
	case !isBare && r.from.Epoch != l.epoch:
		ok = true
	case r.from.Offset > l.tail.Offset:
		rs.finishConfirmed(ctx, l, r, l.beyondEnd())
	default:
		r.isChecked, ok = true, true
	}
	return l, high, ok
}

func (rs *reads) nextJob(ctx actor.Context) *job {
	var all []errand
	for ; len(rs.queued) > 0 && len(all) < jobReaders; rs.queued[0], rs.queued = nil, rs.queued[1:] {
		r := rs.queued[0]
		if now := rs.r.env.Boot(); !r.gone && now > min(r.since+logpb.MaxPark, r.Deadline) {
			rs.finish(ctx, r, rs.r.node.busy("too many readers are waiting"))
		} else if _, high, ok := rs.check(ctx, r); ok { // the start may have moved
			all, rs.serving = append(all, errand{query: r.query, high: high}), append(rs.serving, r)
		}
	}
	if len(all) == 0 {
		return nil
	}
	rs.restsUntil = rs.r.env.Boot() + restsIdle
	es := &errands{all: all, rests: &rs.r.node.rests, history: rs.history}
	return &job{
		pool: &rs.r.node.reading, work: es.run,
		then:    func(ctx actor.Context) { rs.onServed(ctx, es, false, nil) },
		damaged: func(ctx actor.Context, gap *logpb.Gap) { rs.onServed(ctx, es, true, gap) },
	}
}

func (rs *reads) onServed(ctx actor.Context, es *errands, isDamaged bool, gap *logpb.Gap) {
	if es.history != rs.history { // the role has ended, and they were sent away
		rs.r.node.rests.drop(es.history)
		return
	}
	served := rs.serving
	rs.serving = nil
	for i := range es.done {
		rs.onErrand(ctx, served[i], &es.all[i])
	}
	rest := served[es.done:]
	if isDamaged {
		rs.onDamage(ctx, rest[0], gap)
		rest = rest[1:]
	}
	rs.queued = slices.Insert(rs.queued, 0, rest...)
}

func (rs *reads) onErrand(ctx actor.Context, r *reader, e *errand) {
	switch l, refusal := rs.authority(r); {
	case r.gone:
	case l == nil && (len(e.page) == 0 || !r.request.GetFromCopy()):
		rs.finish(ctx, r, refusal)
	case len(e.page) > 0:
		rs.sendPage(ctx, e.page, e.memory, r)
	case e.mustGrow:
		rs.finish(ctx, r, rs.bounds(r))
	case e.parted != nil:
		rs.finishConfirmed(ctx, l, r, l.parted(*e.parted))
	case r.skip != nil:
		answer := rs.bounds(r)
		answer.At = &logpb.Mark{Offset: min(e.from.Offset, l.highWatermark)}
		answer.Peak = e.peak
		rs.finish(ctx, r, answer)
	case r.seekMs != nil:
		r.from = e.from
		if start := l.logStart(); r.from.Offset < start.Offset {
			r.from = start
		}
		if r.from.Offset >= l.highWatermark {
			r.from = l.committed()
		}
		answer := rs.bounds(r)
		if r.from.Offset <= l.archivedTo() {
			answer.ArchivedTo = l.archivedTo()
		}
		rs.finishConfirmed(ctx, l, r, answer)
	default:
		r.isChecked = true
		rs.place(ctx, r)
	}
}

// onDamage tells a reader where it can go on only once no other replica can fill the gap. gap is nil for an own storage.
func (rs *reads) onDamage(ctx actor.Context, r *reader, gap *logpb.Gap) {
	l, refusal := rs.authority(r)
	if l == nil || gap == nil {
		rs.finish(ctx, r, cmp.Or(refusal, damagedAt(r.from.Offset)))
		return
	}
	from, to := gap.Offsets()
	next := topic.Position{Epoch: gap.Next.Position().Epoch, Offset: to}
	switch {
	case to > l.highWatermark, !rs.r.mending.isLost(gap) && !gap.Accepted:
		rs.finish(ctx, r, unmended(from, to))
	case gap.Accepted && r.fromStart:
		r.from, r.fromStart = next, false
		rs.place(ctx, r)
	case gap.Accepted:
		rs.finishConfirmed(ctx, l, r, l.lost(next, "the next %d of its events were damaged in all copies, and their loss was accepted", to-max(from, r.from.Offset)))
	default:
		answer := l.answer()
		answer.At, answer.Gap = logpb.MarkOf(next), &logpb.Gap{From: gap.From, To: gap.To}
		rs.finishConfirmed(ctx, l, r, answer)
	}
}

func unmended(from, to uint64) *partition.Failed {
	return failure(partition.CodeUnavailable, fmt.Sprintf("its leader's copy is damaged from offset %d up to %d, and hasn't been repaired yet", from, to))
}

func damagedAt(offset uint64) *partition.Failed {
	return because(logpb.ReasonDamaged, partition.CodeUnavailable, fmt.Sprintf("its only complete copy is damaged at or near offset %d", offset))
}

// sendPage answers readers on one node that have asked for the same. A page for a single reader may come with its memory.
func (rs *reads) sendPage(ctx actor.Context, page []*logpb.Batch, memory buffers.Set, readers ...*reader) {
	answer, size := rs.bounds(readers[0]), sizeOf(page)
	answer.Batches = page
	assertPage(ctx, answer)
	for _, b := range page { // without compression, as appends are counted
		rs.r.health.state.ReadBytes += uint64(b.Weight() * len(readers))
	}
	reply := exchange.Reply{Port: rs.r.port, Answer: answer, Fresh: page[len(page)-1].End().Offset == answer.End.GetOffset()}
	reply.Memory = memory
	for _, r := range readers {
		switch {
		case memory != nil && !r.isRemote && r.PID.Address == ctx.Self().Address: // a relay asks like a local reader
			rs.finish(ctx, r, &logpb.Page{Answer: answer, Memory: memory})
		case r.Node == 0 || reply.Fresh && size*len(readers) <= smallPage:
			rs.finish(ctx, r, answer)
		default:
			delete(rs.tickets, r.Ticket)
			reply.To = append(reply.To, r.Caller)
		}
	}
	if len(reply.To) > 0 {
		ctx.Send(rs.r.node.exchange, new(reply))
	}
}

// wake gives the parked readers the batches that the watermark has just passed, which are still in memory.
func (rs *reads) wake(ctx actor.Context, passed []*logpb.Batch, high uint64) {
	woken := slices.DeleteFunc(slices.Clone(rs.parked.All()), func(r *reader) bool { return r.from.Offset >= high })
	order := func(a, b *reader) int {
		return cmp.Or(storage.Compare(a.from, b.from), cmp.Compare(a.maxBytes, b.maxBytes), cmp.Compare(a.Node, b.Node))
	}
	slices.SortFunc(woken, order)
	if i := slices.IndexFunc(passed, isHeavy); i >= 0 { // a job reads those, so that cutting them doesn't hold up the actor
		passed = passed[:i]
	}
	for len(woken) > 0 {
		var same []*reader
		first := woken[0]
		page, _, err := pageOf(passed, first.query, high)
		isLarge := sizeOf(page) > smallPage
		for ; len(woken) > 0 && order(first, woken[0]) == 0 && first.keepsKafka == woken[0].keepsKafka; woken = woken[1:] {
			r := woken[0]
			rs.parked.Remove(r)
			switch {
			case errors.Is(err, errMustGrow) && r.canGrow && !r.hasCopy:
				rs.finish(ctx, r, rs.bounds(r))
			case len(page) == 0, r.hasCopy && (isLarge || r.request.GetPrefersCopy()):
				rs.place(ctx, r)
			default:
				same = append(same, r)
			}
		}
		if len(same) > 0 {
			rs.sendPage(ctx, page, nil, same...)
		}
	}
}

// advance sends an empty page to the readers that have waited long enough, and frees the rests that nobody has come for.
func (rs *reads) advance(ctx actor.Context, now time.Duration) time.Duration {
	if now >= rs.restsUntil {
		rs.dropRests()
	}
	wakeAt := ifFuture(rs.restsUntil, now)
	for rs.parked.Len() > 0 {
		r := rs.parked.First()
		if now < r.waitUntil {
			return min(wakeAt, r.waitUntil)
		}
		rs.parked.Remove(r)
		rs.finish(ctx, r, rs.bounds(r))
	}
	return wakeAt
}

func (rs *reads) dropRests() {
	if rs.restsUntil != 0 {
		rs.r.node.rests.drop(rs.history)
		rs.restsUntil = 0
	}
}

func (rs *reads) dismissParked(ctx actor.Context) {
	for rs.parked.Len() > 0 {
		r := rs.parked.First()
		rs.parked.Remove(r)
		rs.finish(ctx, r, changing())
	}
}

// restart sends all readers away, because the role has ended or the log was truncated.
func (rs *reads) restart(ctx actor.Context) {
	for _, r := range slices.Concat(rs.serving, rs.queued) {
		rs.finish(ctx, r, changing())
	}
	rs.dropRests()
	rs.serving, rs.queued, rs.history = nil, nil, rs.r.node.histories.Add(1)
}
