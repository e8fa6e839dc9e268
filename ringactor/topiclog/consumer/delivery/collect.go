package delivery

import (
	"context"
	"errors"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
)

// finder looks up records in the order of their offsets, and reads their log where it has to.
type finder struct {
	*Dispatcher
	key      topic.Key
	wantsAll bool
	// epoch is that of the queue's cursor, or 0. A record below the cursor with a later epoch has replaced a lost one.
	epoch uint64
	// events has all records from the offset from up to the offset to.
	events   []topiclog.Event
	from, to uint64
}

// find returns the record at an offset. If there is none, it returns why, and up to which offset that holds. wanted is
// the number of records that the caller will ask for next.
func (f *finder) find(ctx context.Context, offset, wanted uint64) (_ *topiclog.Event, why pb.Outcome, until uint64) {
	const (
		postpone, forGood = pb.Outcome_OUTCOME_POSTPONE, ^uint64(0)
		guessedBytes      = 1 << 10
	)
	if offset < f.from || offset >= f.to {
		how := kafkabatch.Reading{MaxBytes: int(min(wanted, 1<<10)) * guessedBytes, WantsAll: f.wantsAll}
		at := topiclog.Cursor{TopicID: f.key.TopicID, Offset: offset}
		page, _, err := topiclog.RawOf(f.logs).Fetch(ctx, f.key.Topic, f.key.Partition, at, how)
		lost, isLost := errors.AsType[*topiclog.LostError](err)
		if isLost && lost.Next.TopicID == f.key.TopicID && lost.Next.Offset > offset {
			if outcome, err := f.outcomeOfLoss(ctx, f.key, offset, lost); err == nil {
				return nil, outcome, lost.Next.Offset
			}
		}
		if err != nil || page.Next.Offset <= offset {
			return nil, postpone, forGood
		}
		f.events, f.from, f.to = page.Events, offset, page.Next.Offset
	}
	switch i := indexOf(f.events, offset); {
	case i == len(f.events):
		return nil, pb.Outcome_OUTCOME_HOLE, f.to
	case f.events[i].Offset > offset:
		return nil, pb.Outcome_OUTCOME_HOLE, f.events[i].Offset
	case f.epoch != 0 && f.events[i].Next.Epoch > f.epoch:
		return nil, postpone, forGood
	default:
		return &f.events[i], 0, offset + 1
	}
}

// collect gets the records that a step has taken. New ones come from the buffer that it has offered, and the others from
// the log. It settles the offsets that it can't deliver.
func (p *poll) collect(ctx context.Context, st *step) {
	q := p.queue
	f := finder{Dispatcher: q.Dispatcher, key: st.Key, wantsAll: p.wantsAll}
	f.epoch = st.answer.GetStatus().GetNext().GetEpoch()
	var acks []*pb.Ack
	// rest is the outcome of all further records, once one of them couldn't be delivered.
	var rest pb.Outcome
	count, bytes := 0, 0
	for _, s := range st.answer.Taken {
		count += int(sizeOf(s))
	}
	st.Records = make([]Record, 0, count)
	for _, s := range st.answer.Taken {
		i := indexOf(st.buffered, s.From)
		for offset := s.From; offset < s.To; {
			var e *topiclog.Event
			why, until := rest, s.To
			switch {
			case rest != 0:
			case i < len(st.buffered) && st.buffered[i].Offset == offset && st.buffered[i].Next.Epoch <= f.epoch:
				e, until = &st.buffered[i], offset+1
				i++
			default:
				e, why, until = f.find(ctx, offset, s.To-offset)
			}
			if e != nil && bytes > 0 && bytes+Size(e) > st.bytes {
				e, why = nil, pb.Outcome_OUTCOME_RETURN
			}
			if why == pb.Outcome_OUTCOME_RETURN || why == pb.Outcome_OUTCOME_POSTPONE {
				rest = why
			}
			until = min(until, s.To)
			if e == nil {
				acks = appendAck(acks, offset, until, why, st.Holder)
			} else {
				st.Records = append(st.Records, Record{e, int(s.Attempts)})
				bytes += Size(e)
			}
			offset = until
		}
	}
	if len(acks) > 0 {
		q.start(requestTimeout, func(ctx context.Context) {
			_ = q.acknowledge(ctx, st.Key, acks...) // otherwise the records return when their locks end
		})
	}
}

// appendAck extends the last acknowledgement if it can.
func appendAck(acks []*pb.Ack, from, to uint64, outcome pb.Outcome, holder uint64) []*pb.Ack {
	if last := len(acks) - 1; last >= 0 && acks[last].To == from && acks[last].Outcome == outcome {
		acks[last].To = to
		return acks
	}
	return append(acks, &pb.Ack{From: from, To: to, Outcome: outcome, Holder: holder})
}
