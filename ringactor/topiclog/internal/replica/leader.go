package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// maxLag is how long writes wait for a follower before it is reported as lagging.
	maxLag = 4 * time.Second
	// maxWait is how long a request waits for the followers. A leader whose watermark has stood still for as long takes no more.
	maxWait = 10 * time.Second
	// topic.Watermark has no timer of its own. The leader checks it every quickCheck while writes wait, and every
	// slowCheck while only a follower is missing from the in-sync set.
	quickCheck, slowCheck = 500 * time.Millisecond, 5 * time.Second
	// quietAfter is how long after the last append all replicas store the safe offset. Until then it travels with the batches.
	// Telling it costs nearly as much as an append, so partitions with one append in a second shouldn't pay for that each time.
	quietAfter = 2 * time.Second
)

// leader is a replica's role during one epoch. Its parts have their own files, and take turns at the storage.
//
// It begins by appending a marker, which is a batch of its epoch without events. Only when the required followers have
// synced that does it know the high watermark, much as a Raft leader must commit an entry of its own term. From then on
// safe = highWatermark <= tail.Offset, and the watermark never falls.
type leader struct {
	*replica
	epoch     uint64
	minimum   int
	watermark *topic.Watermark
	// highWatermark is the offset below which all required replicas have synced the log. It is valid only with
	// hasHighWatermark, and always lies at the end of a batch of this epoch.
	highWatermark    uint64
	hasHighWatermark bool
	// tail is where the log ends once the running job has ended. It is in an earlier epoch until the first job begins.
	tail topic.Position
	// marker is the batch without events with which the epoch begins, and beforeMarker where the log ended before it.
	marker       *logpb.Batch
	beforeMarker topic.Position
	// hasReachedArchive means that the log is known not to end before its archive.
	hasReachedArchive bool
	// unstored has batches that were sent to the followers, but for which the disk had no room. They are tried again at storeAt.
	unstored []*logpb.Batch
	storeAt  time.Duration
	// atDisk is how long its own disk took for the last batches.
	atDisk time.Duration

	// movedAt is when the watermark last rose or had nothing to wait for. checkWatermarkAt is when to check it again,
	// and watchUntil how long to go on with that for the sake of followers outside the in-sync set.
	movedAt, checkWatermarkAt, watchUntil time.Duration

	// resigning means that the controller wants another leader, so no more appends are taken. resigned follows once all
	// that have offsets are answered.
	resigning, resigned bool
	// isolated means that another replica has probably taken over, and superseded that one certainly has.
	isolated, superseded bool

	writes        writes
	admission     admission
	feeds         feeds
	confirmations confirmations
	retention     retention
	exports       exports
	cleaning      *cleaning
	turn          int
}

func lead(ctx actor.Context, r *replica, epoch uint64) *leader {
	l := &leader{replica: r, epoch: epoch, movedAt: r.env.Boot()}
	l.watermark = topic.NewWatermark(inSyncPolicy{r.Replica, &l.feeds}, epoch, maxLag)
	l.writes.l, l.feeds.l, l.confirmations.l, l.retention.l = l, l, l, l
	l.exports.l = l
	l.cleaning = startCleaning(ctx, l)
	l.admission.start(ctx, l)
	l.onChange(ctx)
	return l
}

func (l *leader) receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *topic.Changed:
		l.isolated = m.Isolated
		l.onChange(ctx)
	case *topic.Resign:
		l.resigning = true
		l.onChange(ctx)
	case *exchange.Received:
		l.release(ctx, m)
		if m.Note.Epoch > l.epoch {
			l.superseded = true
			l.dismiss(ctx)
		} else if m.Note.Epoch == l.epoch && m.Note.Report != nil {
			l.feeds.onReport(ctx, m.From.Node, m.Note.Report)
		}
	case *exchange.Granted:
		l.feeds.onGranted(ctx, m)
	case *exchange.Lost:
		l.feeds.onLost(ctx, m.Node)
	}
}

func (l *leader) onChange(ctx actor.Context) {
	l.checkWatermarkAt, l.watchUntil = 0, max(l.watchUntil, l.env.Boot()+3*slowCheck)
	t, p := l.partitionMetadata()
	l.minimum = int(t.GetMinIsr())
	l.feeds.onChange(ctx, p)
	l.retention.onChange()
	l.cleaning.onChange()
	if l.isolated {
		l.dismiss(ctx)
	}
}

func (l *leader) onRequest(ctx actor.Context, m *logpb.Request) {
	switch _, doubt := l.authority(); {
	case l.superseded || l.resigned || l.isolated:
		ctx.Respond(doubt)
	case m.Append != nil || len(m.Appends) > 0:
		l.writes.admit(ctx, m)
	case m.AcceptGaps:
		l.cleaning.onAcceptance()
		l.mending.acceptAll(ctx, l.answer())
	case m.Trim != nil && l.cleaning.takesTrim(m):
		if doubt != nil {
			ctx.Respond(doubt)
		} else {
			l.cleaning.onTrim(ctx, m.Trim.Position())
		}
	case m.Trim != nil && l.cleaning.refusesTrim(m):
		ctx.Respond(failure(partition.CodeInvalid, "a compacted topic can't be trimmed, because keys would lose their last values: write tombstones instead"))
	case m.Trim != nil && (l.hasHighWatermark || m.Trim.Offset <= l.safe):
		l.retention.admit(ctx, m.Trim.Position())
	case doubt != nil:
		ctx.Respond(doubt)
	case m.Export != nil:
		l.exports.admit(ctx, m)
	case m.WantsUndecided:
		answer := l.answer()
		answer.Undecided = l.transactions.before(ctx, l.highWatermark)
		answer.Undecided.UnknownFrom = max(answer.Undecided.UnknownFrom, l.archivedTo()) // only decided records are archived
		l.confirmations.answer(ctx, ctx.Sender(), answer)
	case m.Hint:
		ctx.Respond(l.answer())
	default:
		l.confirmations.answer(ctx, ctx.Sender(), l.answer())
	}
}

func changing() *partition.Failed { return failure(partition.CodeNoLeader, "its leader is changing") }

func laterCursor() *partition.Failed {
	return failure(partition.CodeNoLeader, "the cursor comes from a later leader than the one that this node knows")
}

func cutOff() *partition.Failed {
	return failure(partition.CodeNoLeader, "its leader is cut off from the other nodes")
}

// committed returns the high watermark as a position.
func (l *leader) committed() topic.Position {
	return topic.Position{Epoch: l.epoch, Offset: l.highWatermark}
}

// answer returns an answer with the log's bounds.
func (l *leader) answer() *logpb.Answer {
	return &logpb.Answer{Start: logpb.MarkOf(l.logStart()), End: logpb.MarkOf(l.committed())}
}

func (l *leader) lost(next topic.Position, why string, offset uint64) *logpb.Answer {
	answer := l.answer()
	answer.At, answer.Lost = logpb.MarkOf(next), fmt.Sprintf(why, offset)
	return answer
}

func (l *leader) beyondEnd() *logpb.Answer {
	return l.lost(l.committed(), "the log ends at offset %d", l.highWatermark)
}

func (l *leader) parted(at topic.Position) *logpb.Answer {
	return l.lost(at, "a loss of events was accepted, and the log has gone on differently from offset %d", at.Offset)
}

// timeMs returns the time for new batches.
func (l *leader) timeMs() int64 { return l.node.view.Time().ForWriting(l.env).UnixMilli() }

func (l *leader) advance(ctx actor.Context, now time.Duration) time.Duration {
	if now >= l.checkWatermarkAt {
		l.checkWatermark(ctx, now)
	}
	if l.resigning && !l.resigned {
		l.writes.refuseAll(ctx, changing())
		if len(l.writes.placed) == 0 {
			l.resigned = true
			l.Resigned()
			l.dismiss(ctx)
		}
	}
	cleanAt := l.cleaning.advance(ctx, now) // before any answer, so that the cleaner finds facts that are as new
	quietAt := l.movedAt + quietAfter
	wakeAt := min(l.feeds.advance(ctx, now, now >= quietAt), l.writes.advance(ctx, now), l.retention.advance(ctx, now), l.confirmations.advance(ctx, now))
	return min(wakeAt, cleanAt, l.admission.advance(ctx, now), l.checkWatermarkAt, ifFuture(quietAt, now), ifFuture(l.storeAt, now))
}

// checkWatermark raises the high watermark as far as the followers allow, and answers the requests that have waited for
// it.
func (l *leader) checkWatermark(ctx actor.Context, now time.Duration) {
	high, known := l.watermark.Advance(now)
	if known && (!l.hasHighWatermark || high > l.highWatermark) {
		l.highWatermark, l.safe, l.hasHighWatermark, l.movedAt = high, high, true, now
		l.reads.wake(ctx, l.writes.acknowledge(ctx), high)
		l.retention.onGrowth()
	}
	hasSidelined := l.feeds.sidelineSlowDisks(ctx)
	switch waits := l.waitsForFollowers(); {
	case waits && now-l.movedAt < maxWait:
		l.checkWatermarkAt = now + quickCheck
	case waits, hasSidelined, now < l.watchUntil && l.feeds.anyMissing():
		l.checkWatermarkAt = now + slowCheck
	default:
		l.checkWatermarkAt = never
	}
}

func (l *leader) waitsForFollowers() bool {
	return !l.hasHighWatermark || l.highWatermark < l.tail.Offset
}

func (l *leader) isStuck(now time.Duration) bool {
	return l.waitsForFollowers() && now-l.movedAt > maxWait
}

func (l *leader) nextJob(ctx actor.Context) *job {
	if j := l.reachArchive(); j != nil {
		return j
	}
	if l.marker == nil {
		l.beforeMarker, l.tail = l.disk.end, l.disk.end
		l.marker = &logpb.Batch{Epoch: l.epoch, Offset: l.tail.Offset, Time: l.timeMs()}
		return l.append(ctx, []*logpb.Batch{l.marker})
	}
	if l.unstored != nil && l.env.Boot() >= l.storeAt {
		return l.store(l.unstored, 0)
	}
	j := nextInTurn(ctx, &l.turn, &l.writes, &l.feeds, &l.retention, &l.exports)
	if j == nil && l.env.Boot() >= l.movedAt+quietAfter {
		return l.saveSafe()
	}
	return j
}

// append sends batches to the followers, and returns the job that stores them meanwhile. A follower may so have what
// its leader loses in a crash. That is safe, because the leader's next actor can't lead in the same epoch.
func (l *leader) append(ctx actor.Context, batches []*logpb.Batch) *job {
	if !l.waitsForFollowers() {
		l.movedAt = l.env.Boot()
	}
	before := l.tail
	l.tail = batches[len(batches)-1].End()
	l.feeds.push(ctx, before, batches)
	return l.store(batches, roomFor(batches...))
}

func (l *leader) store(batches []*logpb.Batch, granted int) *job {
	began := l.env.Boot()
	return &job{
		pool: l.poolForAppend(granted), granted: granted,
		work: func(ctx context.Context, log packedLog) error { return l.appendAndSync(ctx, log, batches) },
		then: func(actor.Context) {
			l.unstored, l.atDisk = nil, l.env.Boot()-began
			l.onSynced(l.Self(), l.disk.end)
		},
		full: func(ctx actor.Context) {
			l.unstored, l.storeAt = batches, l.env.Boot()+roomPause
			l.writes.refuseAll(ctx, l.writes.noRoom())
		},
		damaged: func(ctx actor.Context, _ *logpb.Gap) { l.fail(ctx, storage.ErrDamaged) },
	}
}

func (l *leader) onSynced(replica topic.Peer, end topic.Position) {
	l.watermark.Synced(replica, end)
	l.checkWatermarkAt = 0
}

// dismiss answers the requests that would wait in vain.
func (l *leader) dismiss(ctx actor.Context) {
	l.writes.dismiss(ctx)
	l.admission.leave(0)
	l.reads.dismissParked(ctx)
	l.retention.dismiss(ctx)
	l.exports.dismiss(ctx)
	l.confirmations.dismiss(ctx)
}

func (l *leader) end(ctx actor.Context) {
	l.dismiss(ctx)
	l.writes.writers.forget(l.node)
	l.feeds.end(ctx)
	l.cleaning.end(ctx)
}
