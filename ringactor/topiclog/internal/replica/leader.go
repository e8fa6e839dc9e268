package replica

import (
	"context"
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
	// The watermark has no timer. It is looked at often while writes wait, and seldom while only a follower is missing.
	quickLook, slowLook = 500 * time.Millisecond, 5 * time.Second
)

// leader is a replica's role during one epoch. Its four parts have their own files, and take turns at the storage.
type leader struct {
	*replica
	epoch     uint64
	watermark *topic.Watermark
	// high is the high watermark, if it is known. It always lies at the end of a batch of this epoch.
	high  uint64
	known bool
	// tail is where the log ends once the running job has ended. It is in an earlier epoch until the first job begins.
	tail topic.Position
	// marker is the batch without events with which the epoch begins, and beforeMarker where the log ended before it.
	marker       *logpb.Batch
	beforeMarker topic.Position

	// movedAt is when the watermark last rose or had nothing to wait for. lookAt is when to look at it again, and
	// watchUntil how long to go on with that for the sake of followers outside the in-sync set.
	movedAt, lookAt, watchUntil time.Duration

	resigning, resigned bool
	// isolated means that another replica has probably taken over, and superseded that one certainly has.
	isolated, superseded bool

	writes    writes
	feeds     feeds
	reads     reads
	retention retention
	turn      int
}

func lead(ctx actor.Context, r *replica, epoch uint64) *leader {
	l := &leader{replica: r, epoch: epoch, watermark: topic.NewWatermark(r.Replica, epoch, maxLag), movedAt: r.env.Boot()}
	l.writes.l, l.feeds.l, l.reads.l, l.retention.l = l, l, l, l
	l.onChange(ctx)
	return l
}

func (l *leader) receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *logpb.Request:
		l.onRequest(ctx, m)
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
	l.lookAt, l.watchUntil = 0, max(l.watchUntil, l.env.Boot()+3*slowLook)
	l.feeds.onChange(ctx)
	l.retention.onChange()
	if l.isolated {
		l.dismiss(ctx)
	}
}

func (l *leader) onRequest(ctx actor.Context, m *logpb.Request) {
	switch {
	case l.superseded || l.resigned:
		ctx.Respond(failure(partition.CodeNoLeader, "its leader is changing"))
	case m.Append != nil:
		l.writes.admit(ctx, m.Append)
	case !l.known:
		ctx.Respond(failure(partition.CodeUnavailable, "its leader doesn't know the high watermark yet"))
	case m.Read != nil:
		l.reads.admit(ctx, m.Read)
	case l.isolated:
		ctx.Respond(cutOff())
	case m.Trim != nil:
		l.retention.admit(ctx, m.Trim.Position())
	default:
		ctx.Respond(l.answer())
	}
}

func cutOff() *partition.Failed {
	return failure(partition.CodeNoLeader, "its leader is cut off from the other nodes")
}

// committed returns the high watermark as a position.
func (l *leader) committed() topic.Position { return topic.Position{Epoch: l.epoch, Offset: l.high} }

// answer returns an answer with the log's bounds.
func (l *leader) answer() *logpb.Answer {
	return &logpb.Answer{Start: logpb.MarkOf(l.disk.start), End: logpb.MarkOf(l.committed())}
}

func (l *leader) advance(ctx actor.Context) time.Duration {
	now := l.env.Boot()
	if now >= l.lookAt {
		l.look(ctx, now)
	}
	if l.resigning && !l.resigned && l.writes.finish(ctx) {
		l.resigned = true
		l.Resigned()
		l.dismiss(ctx)
	}
	l.feeds.advance(ctx)
	return min(l.lookAt, l.writes.advance(ctx, now), l.reads.advance(ctx, now), l.retention.advance(ctx, now))
}

// look moves the watermark, and answers the requests that have waited for it.
func (l *leader) look(ctx actor.Context, now time.Duration) {
	high, known := l.watermark.Advance(now)
	if known && (!l.known || high > l.high) {
		l.high, l.known, l.movedAt = high, true, now
		l.reads.wake(ctx, l.writes.acknowledge(ctx))
		l.retention.onGrowth()
	}
	switch waits := l.waitsForFollowers(); {
	case waits && now-l.movedAt < maxWait:
		l.lookAt = now + quickLook
	case waits, now < l.watchUntil && l.feeds.anyMissing():
		l.lookAt = now + slowLook
	default:
		l.lookAt = never
	}
}

func (l *leader) waitsForFollowers() bool { return !l.known || l.high < l.tail.Offset }

func (l *leader) nextJob(ctx actor.Context) *job {
	if l.marker == nil {
		l.beforeMarker, l.tail = l.disk.end, l.disk.end
		marker := storage.Batch{Epoch: l.epoch, Offset: l.tail.Offset, Time: l.env.Now().UnixMilli()}
		l.marker = logpb.Pack(&marker)
		return l.append(ctx, []storage.Batch{marker}, []*logpb.Batch{l.marker})
	}
	parts := [...]interface{ nextJob(actor.Context) *job }{&l.writes, &l.feeds, &l.reads, &l.retention}
	for range parts {
		l.turn = (l.turn + 1) % len(parts)
		if j := parts[l.turn].nextJob(ctx); j != nil {
			return j
		}
	}
	return nil
}

// append sends batches to the followers, and returns the job that stores them meanwhile. A follower may so have what
// its leader loses in a crash. That is safe, because the leader's next actor can't lead in the same epoch.
func (l *leader) append(ctx actor.Context, batches []storage.Batch, packed []*logpb.Batch) *job {
	if !l.waitsForFollowers() {
		l.movedAt = l.env.Boot()
	}
	before := l.tail
	l.tail = batches[len(batches)-1].End()
	l.feeds.push(ctx, before, packed)
	return &job{
		pool: &l.node.writing,
		work: func(ctx context.Context, log storage.Log) error { return appendAndSync(ctx, log, batches) },
		then: func(actor.Context) { l.onSynced(l.Self(), l.disk.end) },
	}
}

func (l *leader) onSynced(replica topic.Peer, end topic.Position) {
	l.watermark.Synced(replica, end)
	l.lookAt = 0
}

// dismiss answers the requests that would wait in vain.
func (l *leader) dismiss(ctx actor.Context) {
	l.writes.dismiss(ctx)
	l.reads.dismissParked(ctx)
	l.retention.dismiss(ctx)
}

func (l *leader) end(ctx actor.Context) {
	l.dismiss(ctx)
	l.writes.writers.forget(l.node)
	l.reads.end(ctx)
	l.feeds.end(ctx)
}
