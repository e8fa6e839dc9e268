package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/segments"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// maxExports limits the reads of backups that wait in one partition.
const maxExports = 32

// exports is the part of a leader that serves backups. They get what a new follower gets, and not a reader's pages, which
// lack the batches that begin epochs. It keeps nothing between two requests, so no trim waits for a backup, unless that asks the cleaner to.
type exports struct {
	l *leader
	// waiting begins with the request of the running job, if there is one.
	waiting []*export
}

// export is a backup's request for the stored batches between two positions.
type export struct {
	exchange.Caller
	after, through topic.Position
}

func (es *exports) admit(ctx actor.Context, m *logpb.Request) {
	l, through := es.l, m.Export.Through.Position()
	switch {
	case !l.disk.isFiles:
		ctx.Respond(because(logpb.ReasonOwnStorage, partition.CodeInvalid, "it is in a storage of the app's own"))
	case m.Export.Through == nil:
		l.cleaning.keepStart(time.Duration(m.Export.KeepStartMs) * time.Millisecond)
		answer := es.bounds()
		answer.Bytes = l.disk.Bytes
		answer.UnarchivedBytes = l.retention.tier.report.PendingBytes
		l.confirmations.answer(ctx, ctx.Sender(), answer)
	case storage.Compare(through, l.committed()) > 0:
		ctx.Respond(changing())
	case len(es.waiting) >= maxExports:
		ctx.Respond(l.node.busy("too many backups are reading"))
	default:
		es.waiting = append(es.waiting, &export{exchange.CallerOf(ctx, m, l.env.Boot()), m.Export.After.Position(), through})
	}
}

// bounds returns an answer whose start is that of the stored batches.
func (es *exports) bounds() *logpb.Answer {
	answer := es.l.answer()
	answer.Start = logpb.MarkOf(es.l.disk.start)
	answer.Floor = es.l.disk.Floor.Offset
	return answer
}

func (es *exports) nextJob(actor.Context) *job {
	l := es.l
	es.waiting = slices.DeleteFunc(es.waiting, func(e *export) bool { return l.env.Boot() > e.Deadline })
	if len(es.waiting) == 0 {
		return nil
	}
	e, answer, gaps := es.waiting[0], es.bounds(), l.disk.Gaps
	return &job{
		pool: &l.node.reading,
		work: func(ctx context.Context, log packedLog) error { return e.read(ctx, log, gaps, answer) },
		then: func(ctx actor.Context) {
			if es.remove(e) {
				es.send(ctx, e, answer)
			}
		},
		damaged: func(ctx actor.Context, gap *logpb.Gap) {
			if es.remove(e) {
				ctx.Send(e.PID, es.refusalAt(gap))
			}
		},
	}
}

// remove reports false if the request was dismissed during its job.
func (es *exports) remove(e *export) bool {
	i := slices.Index(es.waiting, e)
	if i >= 0 {
		es.waiting = slices.Delete(es.waiting, i, i+1)
	}
	return i >= 0
}

// read adds the batches to an answer that has the log's bounds. It begins at the start if the log can't continue what the
// backup has: the retention has passed that, or an accepted loss has taken its end.
func (e *export) read(ctx context.Context, log packedLog, gaps []*logpb.Gap, answer *logpb.Answer) error {
	start := answer.Start.Position()
	if storage.Compare(e.after, start) <= 0 {
		return e.readFrom(ctx, log, start, gaps, answer)
	}
	_, contains, err := epochEnd(ctx, log, e.after)
	if contains {
		err = e.readFrom(ctx, log, e.after, gaps, answer)
	}
	if !contains && err == nil || segments.GapOf(err).GetAccepted() {
		return e.readFrom(ctx, log, start, gaps, answer)
	}
	return err
}

// readFrom passes only accepted gaps. Any other may still be mended, and the backup would then lack its events for good.
func (e *export) readFrom(ctx context.Context, log packedLog, from topic.Position, gaps []*logpb.Gap, answer *logpb.Answer) error {
	answer.At = logpb.MarkOf(from)
	if storage.Compare(from, e.through) >= 0 {
		return nil
	}
	from, skip := passGaps(gaps, from, (*logpb.Gap).GetAccepted)
	batches, err := readAfter(ctx, log, from, skip, orderBytes)
	if errors.Is(err, errEndsInGap) {
		return nil
	}
	for _, b := range batches {
		if storage.Compare(b.End(), answer.End.Position()) > 0 {
			break
		}
		answer.Batches = append(answer.Batches, b)
		if storage.Compare(b.End(), e.through) >= 0 {
			break
		}
	}
	return err
}

// send lets the answer take its turn on the link as a page of old events does, after the live writes.
func (es *exports) send(ctx actor.Context, e *export, answer *logpb.Answer) {
	switch {
	case len(answer.Batches) == 0 && storage.Compare(answer.At.Position(), e.through) < 0:
		ctx.Send(e.PID, because(logpb.ReasonDamaged, partition.CodeUnavailable, "it ends in an accepted gap, until another event is appended"))
	case e.Node == 0:
		ctx.Send(e.PID, answer)
	default:
		ctx.Send(es.l.node.exchange, &exchange.Reply{Port: es.l.port, Answer: answer, To: []exchange.Caller{e.Caller}})
	}
}

func (es *exports) refusalAt(gap *logpb.Gap) *partition.Failed {
	from, to := gap.Offsets()
	if gap != nil && es.l.mending.isLost(gap) {
		return because(logpb.ReasonDamaged, partition.CodeUnavailable, fmt.Sprintf("all copies are damaged from offset %d up to %d, and the loss isn't accepted", from, to))
	}
	return unmended(from, to)
}

func (es *exports) dismiss(ctx actor.Context) {
	for _, e := range es.waiting {
		ctx.Send(e.PID, changing())
	}
	es.waiting = nil
}
