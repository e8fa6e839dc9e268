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

// maxReaders limits the reads that wait in one partition.
const maxReaders = 16384

// reads is the part of a leader that serves readers. They see only what is below the watermark, because the next
// leader may lack the rest.
type reads struct {
	l *leader
	// queued has the readers that wait for the storage, and parked those that wait at the end of the log.
	queued, parked []*reader
	serving        *reader
}

type reader struct {
	caller *actor.PID
	from   topic.Position
	// fromStart means that the reader takes the oldest event, wherever that is by now.
	fromStart bool
	// isChecked means that from is known to lie in this log.
	isChecked bool
	maxBytes  int
	parkedAt  time.Duration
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
	switch refusal := rs.check(r); {
	case refusal != nil:
		ctx.Send(r.caller, refusal)
	case !r.isChecked || r.from.Offset < l.high:
		rs.queued = append(rs.queued, r)
	case l.isolated || l.superseded || l.resigned: // the log may go on elsewhere
		ctx.Send(r.caller, cutOff())
	default:
		r.fromStart, r.parkedAt, rs.parked = false, l.env.Boot(), append(rs.parked, r)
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

func (rs *reads) nextJob(ctx actor.Context) *job {
	for len(rs.queued) > 0 {
		r := rs.queued[0]
		rs.queued[0], rs.queued = nil, rs.queued[1:]
		if refusal := rs.check(r); refusal != nil { // the start may have moved
			ctx.Send(r.caller, refusal)
			continue
		}
		return rs.serve(r)
	}
	return nil
}

func (rs *reads) serve(r *reader) *job {
	var parted *topic.Position
	var page []*logpb.Batch
	l, high, asked := rs.l, rs.l.high, *r
	rs.serving = r
	return &job{
		pool: &l.node.reading,
		work: func(ctx context.Context, log storage.Log) (err error) {
			if !asked.isChecked {
				parted, err = findCursor(ctx, log, asked.from)
			}
			if err != nil || parted != nil || asked.from.Offset >= high {
				return err
			}
			batches, err := log.Read(ctx, asked.from.Offset, asked.maxBytes)
			if page = pageOf(batches, &asked, high); err == nil && len(page) == 0 {
				err = fmt.Errorf("the storage has not returned the event at offset %d", asked.from.Offset)
			}
			return err
		},
		then: func(ctx actor.Context) {
			switch rs.serving, r.isChecked = nil, true; {
			case parted != nil:
				ctx.Send(r.caller, l.parted(*parted))
			case len(page) > 0:
				ctx.Send(r.caller, rs.answer(r, page))
			default:
				rs.place(ctx, r)
			}
		},
		damaged: func(ctx actor.Context) {
			rs.serving = nil
			ctx.Send(r.caller, damagedAt(r.from.Offset))
		},
	}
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
			rs.queued = append(rs.queued, r)
		}
		return true
	})
}

// advance sends the readers that have waited for long an empty page. That is how a leader gets rid of those that have left.
func (rs *reads) advance(ctx actor.Context, now time.Duration) time.Duration {
	for len(rs.parked) > 0 {
		r := rs.parked[0]
		if now < r.parkedAt+logpb.MaxPark {
			return r.parkedAt + logpb.MaxPark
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
	if rs.parked, rs.queued = rs.queued, nil; rs.serving != nil {
		rs.parked = append(rs.parked, rs.serving)
	}
	rs.dismissParked(ctx)
}
