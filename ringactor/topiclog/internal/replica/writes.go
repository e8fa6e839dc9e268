package replica

import (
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
	// A node refuses appends beyond maxWaitingBytes. The last quarter of that is kept for partitions that have
	// less than smallShare waiting, so that one flooded partition doesn't stop the others.
	maxWaitingBytes, smallShare = 64 << 20, 1 << 20
	// maxUncommitted limits the batches above the high watermark. Further appends wait in the queue.
	maxUncommitted = 6 << 20
	// writeOverhead and eventOverhead estimate the memory that a request and each of its events take beside their bytes.
	writeOverhead, eventOverhead = 512, 24
)

// writes is the part of a leader that takes appends, and answers them once the watermark has passed them.
type writes struct {
	l *leader
	// queued has the appends without a place in the log, and placed those that wait for the watermark.
	queued, placed []*write
	// open has both, so that a repeat joins the append that it repeats.
	open                    map[stamp]*write
	bytes, uncommittedBytes int
	writers                 writers
}

// stamp identifies an append.
type stamp struct{ writer, sequence uint64 }

type write struct {
	*logpb.Append
	batch   storage.Batch
	callers []*actor.PID
	size    int
	since   time.Duration
	// isNew means that the log doesn't contain the batch. isRepeat means that it did when the request came.
	isNew, isRepeat bool
	// at is where its first event is, and end the offset that the watermark must reach.
	at  topic.Position
	end uint64
}

func (w *write) stamp() stamp { return stamp{w.batch.Writer, w.batch.Sequence} }

func (ws *writes) admit(ctx actor.Context, m *logpb.Append) {
	batch, err := m.Batch.Unpack()
	if err != nil || len(batch.Events) == 0 {
		ctx.Respond(failure(partition.CodeInvalid, "the batch is empty or malformed"))
		return
	}
	w := &write{Append: m, batch: batch, callers: []*actor.PID{ctx.Sender()}, since: ws.l.env.Boot(), isNew: !m.Repeat && !m.Stamped}
	first, size := ws.open[w.stamp()], writeOverhead
	if first == nil {
		size += len(m.Batch.Events) + eventOverhead*len(batch.Events)
	}
	if refusal := ws.refusal(w, size); refusal != nil {
		ctx.Respond(refusal)
		return
	}
	ws.count(size)
	if first != nil {
		ws.l.node.repeats.Add(1)
		first.callers, first.size = append(first.callers, ctx.Sender()), first.size+size
		return
	}
	if ws.open == nil {
		ws.open = map[stamp]*write{}
	}
	w.size, ws.open[w.stamp()], ws.queued = size, w, append(ws.queued, w)
}

func (ws *writes) refusal(w *write, size int) *partition.Failed {
	l := ws.l
	_, enough := l.Required()
	switch total := int(l.node.waitingBytes.Load()) + size; {
	case w.Epoch != l.epoch || l.resigning:
		return failure(partition.CodeNoLeader, "its leader is changing")
	case l.isolated:
		return cutOff()
	case !enough:
		return failure(partition.CodeUnavailable, "fewer replicas than the minimum are in sync")
	case l.waitsForFollowers() && w.since-l.movedAt > maxWait:
		return failure(partition.CodeUnavailable, "its replicas have not stored earlier events for "+maxWait.String())
	case total > maxWaitingBytes, total > maxWaitingBytes*3/4 && ws.bytes >= smallShare:
		l.node.refusals.Add(1)
		return failure(partition.CodeBusy, "too many appends are waiting on its leader's node")
	}
	return nil
}

func (ws *writes) count(bytes int) {
	ws.bytes += bytes
	ws.l.node.waiting.Set(float64(ws.l.node.waitingBytes.Add(int64(bytes))))
}

// answer ends an append, which the caller takes out of its list.
func (ws *writes) answer(ctx actor.Context, w *write, answer proto.Message) {
	for _, caller := range w.callers {
		ctx.Send(caller, answer)
	}
	if w.callers = nil; w.end != 0 && !w.isRepeat {
		ws.uncommittedBytes -= len(w.Batch.Events) + writeOverhead
	}
	ws.count(-w.size)
	delete(ws.open, w.stamp())
}

func (ws *writes) answerUnknown(ctx actor.Context, w *write, why string) {
	ws.l.node.unknowns.Add(1)
	ws.answer(ctx, w, failure(partition.CodeUnknownOutcome, why))
}

func isAnswered(w *write) bool { return w.callers == nil }

// nextJob stores the appends that have arrived during the previous job with one sync, unless the first may be a repeat.
func (ws *writes) nextJob(ctx actor.Context) *job {
	var batches []storage.Batch
	var packed []*logpb.Batch
	l, taken, size := ws.l, 0, 0
	next := topic.Position{Epoch: l.epoch, Offset: l.tail.Offset}
	for ; taken < len(ws.queued) && size < orderBytes && ws.uncommittedBytes < maxUncommitted; taken++ {
		w := ws.queued[taken]
		if ws.mayBeRepeat(w) {
			break
		}
		if w.Stamped && !ws.writers.advance(l.node, w.stamp(), w.since) {
			ws.answer(ctx, w, outOfOrder())
			continue
		}
		b := &w.batch
		b.Epoch, b.Offset, b.Time = next.Epoch, next.Offset, l.env.Now().UnixMilli()
		w.at, w.end, next = next, b.End().Offset, b.End()
		batches, ws.placed = append(batches, *b), append(ws.placed, w)
		packed = append(packed, &logpb.Batch{Epoch: b.Epoch, Offset: b.Offset, Time: b.Time, Writer: b.Writer, Sequence: b.Sequence, Count: w.Batch.Count, Events: w.Batch.Events})
		size += len(w.Batch.Events) + writeOverhead
		ws.uncommittedBytes += len(w.Batch.Events) + writeOverhead
		l.node.appendedBytes.Add(uint64(len(w.Batch.Events)))
	}
	ws.queued = slices.Delete(ws.queued, 0, taken)
	switch {
	case len(batches) > 0:
		return l.append(ctx, batches, packed)
	case len(ws.queued) > 0 && ws.mayBeRepeat(ws.queued[0]):
		return ws.search()
	}
	return nil
}

// acknowledge answers the appends below the watermark, and returns the batches that it has just passed.
func (ws *writes) acknowledge(ctx actor.Context) (passed []storage.Batch) {
	l := ws.l
	var bounds *logpb.Answer
	for _, w := range ws.placed {
		if !l.known || w.end > l.high {
			continue
		}
		if bounds == nil {
			bounds = l.answer()
		}
		if !w.isRepeat && len(l.reads.parked) > 0 {
			passed = append(passed, w.batch)
		}
		ws.answer(ctx, w, &logpb.Answer{Start: bounds.Start, End: bounds.End, At: logpb.MarkOf(w.at)})
	}
	ws.placed = slices.DeleteFunc(ws.placed, isAnswered)
	return passed
}

// advance ends the appends that have waited too long, so that a stuck partition doesn't keep the node's memory.
func (ws *writes) advance(ctx actor.Context, now time.Duration) (wakeAt time.Duration) {
	for len(ws.placed) > 0 && now >= ws.placed[0].since+maxWait {
		ws.answerUnknown(ctx, ws.placed[0], "its replicas have not all stored the events within "+maxWait.String())
		ws.placed[0], ws.placed = nil, ws.placed[1:]
	}
	for len(ws.queued) > 0 && now >= ws.queued[0].since+maxWait {
		ws.answer(ctx, ws.queued[0], failure(partition.CodeUnavailable, "earlier appends have kept its leader busy for "+maxWait.String()))
		ws.queued[0], ws.queued = nil, ws.queued[1:]
	}
	wakeAt = ws.writers.expire(ws.l.node, now)
	for _, list := range [...][]*write{ws.placed, ws.queued} {
		if len(list) > 0 {
			wakeAt = min(wakeAt, list[0].since+maxWait)
		}
	}
	return wakeAt
}

// finish sends the queued appends to the next leader, and reports whether no other is open.
func (ws *writes) finish(ctx actor.Context) bool {
	for _, w := range ws.queued {
		ws.answer(ctx, w, failure(partition.CodeNoLeader, "its leader is changing"))
	}
	ws.queued = nil
	return len(ws.placed) == 0
}

// dismiss answers all appends. The next leader may or may not have those that were placed.
func (ws *writes) dismiss(ctx actor.Context) {
	ws.finish(ctx)
	for _, w := range ws.placed {
		ws.answerUnknown(ctx, w, "its leader has changed, and the events may be stored")
	}
	ws.placed = nil
}
