package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// maxReaders limits the reads that wait in one partition.
	maxReaders = 16384
	// One job serves so many readers, or fewer once their pages have so many bytes. Writes wait meanwhile.
	jobReaders, jobPageBytes = 256, 1 << 20
)

// reads is the part of a leader that serves readers. They see only what is below the watermark, because the next
// leader may lack the rest.
type reads struct {
	l *leader
	// queued has the readers that wait for the storage, and parked those that wait at the end of the log. The running
	// job works on the first of the queue.
	queued, parked []*reader
}

type reader struct {
	caller *actor.PID
	from   topic.Position
	// fromStart means that the reader takes the oldest event, wherever that is by now.
	fromStart bool
	// isChecked means that from is known to lie in this log.
	isChecked bool
	maxBytes  int
	// since is when it has entered its list.
	since time.Duration
}

func (rs *reads) admit(ctx actor.Context, m *logpb.Read) {
	if len(rs.queued)+len(rs.parked) >= maxReaders {
		rs.l.node.refusals.Add(1)
		ctx.Respond(failure(partition.CodeBusy, "too many readers are waiting"))
		return
	}
	rs.place(ctx, &reader{caller: ctx.Sender(), from: m.From.Position(), fromStart: m.From == nil, maxBytes: int(min(m.MaxBytes, storage.MaxBytes))})
}

// place answers a reader, or puts it into one of the two lists.
func (rs *reads) place(ctx actor.Context, r *reader) {
	l := rs.l
	r.since = l.env.Boot()
	switch refusal := rs.check(r); {
	case refusal != nil:
		ctx.Send(r.caller, refusal)
	case !r.isChecked || r.from.Offset < l.high:
		rs.queued = append(rs.queued, r)
	case l.isolated || l.superseded || l.resigned: // the log may go on elsewhere
		ctx.Send(r.caller, cutOff())
	default:
		r.fromStart, rs.parked = false, append(rs.parked, r)
	}
}

// check returns the answer for a reader whose position isn't in the log, as far as that shows without the storage.
func (rs *reads) check(r *reader) proto.Message {
	l := rs.l
	switch {
	case r.fromStart:
		r.from, r.isChecked = l.disk.start, true
	case r.from.Epoch > l.epoch:
		return failure(partition.CodeNoLeader, "the cursor comes from a later leader than the one that this node knows")
	case r.from.Offset < l.disk.start.Offset:
		return l.lost(l.disk.start, "the events before offset %d have been removed", l.disk.start.Offset)
	case r.from.Epoch != 0 && r.from.Epoch != l.epoch && r.from.Offset > 0:
	case r.from.Offset > l.tail.Offset:
		return l.lost(l.committed(), "the log ends at offset %d", l.high)
	default:
		r.isChecked = true
	}
	return nil
}

func (l *leader) lost(next topic.Position, why string, offset uint64) *logpb.Answer {
	answer := l.answer()
	answer.At, answer.Lost = logpb.MarkOf(next), fmt.Sprintf(why, offset)
	return answer
}

// findCursor returns nil if the log contains a position. Otherwise a loss was accepted, and it returns the latest
// position at which the log can have parted from the one that the cursor was made in.
func findCursor(ctx context.Context, log storage.Log, at topic.Position) (*topic.Position, error) {
	own, err := log.EpochEnd(ctx, at.Epoch)
	if err != nil || own.Epoch == at.Epoch && own.Offset >= at.Offset {
		return nil, err
	}
	own.Offset = min(own.Offset, at.Offset)
	return &own, nil
}

func (l *leader) parted(at topic.Position) *logpb.Answer {
	return l.lost(at, "a loss of events was accepted, and the log has gone on differently from offset %d", at.Offset)
}

// errand is the part of a job that is for one reader.
type errand struct {
	reader
	parted *topic.Position
	page   []*logpb.Batch
}

func (rs *reads) nextJob(ctx actor.Context) *job {
	var errands []errand
	for len(errands) < min(len(rs.queued), jobReaders) {
		i, r := len(errands), rs.queued[len(errands)]
		refusal := rs.check(r) // the start may have moved
		if rs.l.env.Boot()-r.since > logpb.MaxPark {
			rs.l.node.refusals.Add(1)
			refusal = failure(partition.CodeBusy, "too many readers are waiting")
		}
		if refusal == nil {
			errands = append(errands, errand{reader: *r})
			continue
		}
		ctx.Send(r.caller, refusal)
		copy(rs.queued[1:], rs.queued[:i])
		rs.queued[0], rs.queued = nil, rs.queued[1:]
	}
	if len(errands) == 0 {
		return nil
	}
	return rs.serve(errands)
}

func (rs *reads) serve(errands []errand) *job {
	l, high, done := rs.l, rs.l.high, 0
	finish := func(ctx actor.Context) {
		for _, e := range errands[:done] {
			switch r := rs.takeFirst(); {
			case e.parted != nil:
				ctx.Send(r.caller, l.parted(*e.parted))
			case len(e.page) > 0:
				ctx.Send(r.caller, rs.answer(r, e.page))
			default:
				r.isChecked = true
				rs.place(ctx, r)
			}
		}
	}
	return &job{
		pool: &l.node.reading,
		work: func(ctx context.Context, log storage.Log) (err error) {
			var last []storage.Batch
			for size := 0; done < len(errands) && size < jobPageBytes; done++ {
				if last, err = errands[done].run(ctx, log, high, last); err != nil {
					return err
				}
				for _, b := range errands[done].page {
					size += len(b.Events)
				}
			}
			return nil
		},
		then: finish,
		damaged: func(ctx actor.Context) {
			finish(ctx)
			r := rs.takeFirst()
			ctx.Send(r.caller, damagedAt(r.from.Offset))
		},
	}
}

func (rs *reads) takeFirst() (r *reader) {
	r, rs.queued[0] = rs.queued[0], nil
	rs.queued = rs.queued[1:]
	return r
}

// run returns the batches that were read last, in which the next reader may find its events too.
func (e *errand) run(ctx context.Context, log storage.Log, high uint64, last []storage.Batch) (_ []storage.Batch, err error) {
	if !e.isChecked {
		e.parted, err = findCursor(ctx, log, e.from)
	}
	if err != nil || e.parted != nil || e.from.Offset >= high {
		return last, err
	}
	if e.page = pageOf(last, &e.reader, high); len(e.page) > 0 {
		return last, nil
	}
	last, err = log.Read(ctx, e.from.Offset, e.maxBytes)
	if e.page = pageOf(last, &e.reader, high); err == nil && len(e.page) == 0 {
		err = fmt.Errorf("the storage has not returned the event at offset %d", e.from.Offset)
	}
	return last, err
}

func damagedAt(offset uint64) *partition.Failed {
	refusal := failure(partition.CodeUnavailable, fmt.Sprintf("its only complete copy is damaged at or near offset %d", offset))
	refusal.Reason = logpb.ReasonDamaged
	return refusal
}

func (rs *reads) answer(r *reader, page []*logpb.Batch) *logpb.Answer {
	answer := rs.l.answer()
	answer.At, answer.Batches = logpb.MarkOf(r.from), page
	return answer
}

// pageOf returns the events from a reader's position on, as far as they are consecutive and below high.
func pageOf(batches []storage.Batch, r *reader, high uint64) (page []*logpb.Batch) {
	next, room := r.from.Offset, r.maxBytes
	for _, b := range batches {
		if b.End().Offset <= next {
			continue
		}
		if b.Offset > next || b.End().Offset > high {
			break
		}
		rest, count := b.Events[next-b.Offset:], 0
		for room -= batchOverhead; count < len(rest) && (room >= len(rest[count]) || count+len(page) == 0); count++ {
			room -= len(rest[count]) + 1
		}
		if count > 0 {
			page = append(page, logpb.Pack(&storage.Batch{Epoch: b.Epoch, Offset: next, Time: b.Time, Events: rest[:count]}))
		}
		if next += uint64(count); count < len(rest) {
			break
		}
	}
	return page
}

// wake gives the parked readers the batches that the watermark has just passed, which are still in memory.
func (rs *reads) wake(ctx actor.Context, passed []storage.Batch) {
	var last *reader
	var answer *logpb.Answer
	rs.parked = slices.DeleteFunc(rs.parked, func(r *reader) bool {
		if r.from.Offset >= rs.l.high {
			return false
		}
		if last == nil || last.from != r.from || last.maxBytes != r.maxBytes {
			last, answer = r, rs.answer(r, pageOf(passed, r, rs.l.high))
		}
		if len(answer.Batches) > 0 {
			ctx.Send(r.caller, answer)
		} else {
			r.since, rs.queued = rs.l.env.Boot(), append(rs.queued, r)
		}
		return true
	})
}

// advance sends the readers that have waited for long an empty page. That is how a leader gets rid of those that have left.
func (rs *reads) advance(ctx actor.Context, now time.Duration) time.Duration {
	for len(rs.parked) > 0 {
		r := rs.parked[0]
		if now < r.since+logpb.MaxPark {
			return r.since + logpb.MaxPark
		}
		ctx.Send(r.caller, rs.answer(r, nil))
		rs.parked[0], rs.parked = nil, rs.parked[1:]
	}
	return never
}

func (rs *reads) dismissParked(ctx actor.Context) {
	for _, r := range rs.parked {
		ctx.Send(r.caller, failure(partition.CodeNoLeader, "its leader is changing"))
	}
	rs.parked = nil
}

func (rs *reads) end(ctx actor.Context) {
	rs.parked, rs.queued = rs.queued, nil
	rs.dismissParked(ctx)
}
