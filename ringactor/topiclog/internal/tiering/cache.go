package tiering

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

const (
	// cacheBytes limits all parts. aheadBytes of them may be fetched before a reader asks, and windowBytes for one stream.
	cacheBytes, aheadBytes, windowBytes = 128 << 20, 64 << 20, 32 << 20
	// leastBytes is the least that a part counts, so that small sections don't cause thousands of requests at once.
	leastBytes = 256 << 10
	// So many downloads run at once, and fetching ahead leaves a quarter of them to readers who wait. Others queue.
	maxDownloads, maxAheadDownloads, maxQueued = 64, 48, 16384

	downloadTimeout = 5 * time.Minute
	// A part goes once nobody has wanted it for idleLifetime. An error is the answer for briefLifetime.
	idleLifetime, briefLifetime = 30 * time.Second, 500 * time.Millisecond
	sweepInterval               = 5 * time.Second
)

var errBusy = errors.New("too many readers are waiting for the archive")

// get asks the cache for a part. The answer is a *got.
type get struct {
	archive.Part
	// isHasty answers at once. isBrief keeps the result only as long as an error.
	isHasty, isBrief bool
}

type got struct {
	value any
	err   error
}

// readAhead says that a reader has reached an offset, and may go on up to another.
type readAhead struct {
	reader        archive.Reader
	offset, until uint64
}

type downloaded struct {
	got
	item *item
}

type sweep struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*get) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps events out of protoactor's log. It holds for a downloaded too.
func (*got) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*readAhead) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (sweep) IgnoreDeadLetterLogging() {}

// item is a part in the cache. It is queued, being downloaded, or done.
type item struct {
	archive.Part
	got
	place           *list.Element
	isDone, isBrief bool
	cancel          func()
	waiters         []*actor.PID
	// These are times of Env.Boot.
	startedAt, doneAt, usedAt time.Duration
	// isAhead means that no reader has asked for it yet.
	isAhead bool
	stream  *stream
	// window is how far to fetch ahead once a reader gets to this extent, or 0 if that has been done.
	window int64
}

// A stream is an extent to which a reader has come by itself, and all that is fetched ahead of it, directly or not. The
// streams share aheadBytes, and not the logs: a slow reader, or one that has left, would use up the share of its log,
// and the other readers of that log would then wait for each extent.
type stream struct {
	// ahead counts its items that no reader has asked for yet.
	ahead int64
}

// cache is the actor that downloads parts of archives for all readers of a node, and keeps them for a moment.
//
// It fetches ahead as TCP's slow start does. A reader that comes to an extent by itself causes the next two to be fetched.
// Each extent that was fetched ahead has twice the window of the one that has caused that. So a single lookup costs
// little, and a reader that goes on soon has 32 requests under way.
type cache struct {
	env   actors.Env
	alarm actors.Alarm
	read  actors.Counter
	size  actors.Gauge

	items map[archive.PartID]*item
	// byUse has the items, the least recently used first.
	byUse     list.List
	queue     []*item
	downloads int
	// bytes counts the items that aren't queued, and ahead those that are ahead. streams counts the streams with such items.
	bytes, ahead, streams int64

	// failure is the last error since failingSince, which is 0 after a success.
	failure                error
	failingSince, failedAt time.Duration
	isReported             bool
}

func (c *cache) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		metrics := actors.Of(ctx).Metrics()
		c.env, c.items = actors.EnvOf(ctx), map[archive.PartID]*item{}
		c.read = metrics.Counter("rivven_archive_read_bytes_total", "Bytes of logs that this node has read from the archive.")
		c.size = metrics.Gauge("rivven_archive_cache_bytes", "Memory of the archived events that this node keeps for its readers; at most about 128 MiB.")
		return
	case *actor.Stopping, *actor.Restarting:
		c.stop()
		return
	case *get:
		c.onGet(ctx, m)
	case *readAhead:
		c.readAhead(ctx, m)
	case *downloaded:
		c.onDownloaded(ctx, m)
	case sweep:
		c.alarm.Stop()
		c.sweep(ctx)
	default:
		return
	}
	c.startQueued(ctx)
	c.size.Set(float64(c.bytes))
	if len(c.items) > 0 || c.failingSince != 0 {
		c.alarm.Set(ctx, c.env.Boot()+sweepInterval, sweep{})
	}
}

func (c *cache) stop() {
	c.alarm.Stop()
	for e := c.byUse.Front(); e != nil; e = e.Next() {
		if it := itemAt(e); it.cancel != nil {
			it.cancel()
		}
	}
}

func itemAt(e *list.Element) *item {
	it, _ := e.Value.(*item)
	return it
}

// find returns nil for a part that has to be downloaded.
func (c *cache) find(id archive.PartID) *item {
	it := c.items[id]
	if it != nil && it.isDone && (it.err != nil || it.isBrief) && c.env.Boot()-it.doneAt >= briefLifetime {
		c.remove(it)
		return nil
	}
	return it
}

func (c *cache) add(p archive.Part, s *stream, window int64) *item {
	p.Bytes = max(p.Bytes, leastBytes)
	it := &item{Part: p, stream: s, startedAt: c.env.Boot(), usedAt: c.env.Boot(), window: min(window, windowBytes)}
	it.place = c.byUse.PushBack(it)
	c.items[p.ID] = it
	return it
}

// remove takes an item that is done.
func (c *cache) remove(it *item) {
	c.endAhead(it)
	c.bytes -= it.Bytes
	c.byUse.Remove(it.place)
	delete(c.items, it.ID)
}

func (c *cache) endAhead(it *item) {
	if !it.isAhead {
		return
	}
	it.isAhead = false
	c.ahead -= it.Bytes
	it.stream.ahead -= it.Bytes
	if it.stream.ahead == 0 {
		c.streams--
	}
}

func (c *cache) onGet(ctx actor.Context, m *get) {
	it := c.find(m.ID)
	if it == nil && len(c.queue) >= maxQueued {
		ctx.Respond(&got{err: errBusy})
		return
	}
	if it == nil {
		it = c.add(m.Part, &stream{}, 2*max(m.Bytes, leastBytes))
		it.isBrief = m.isBrief
		c.queue = append(c.queue, it)
	}
	c.endAhead(it)
	c.byUse.MoveToBack(it.place)
	it.usedAt = c.env.Boot()
	switch {
	case it.isDone:
		ctx.Respond(new(it.got))
	case m.isHasty:
		ctx.Respond(&got{err: ErrPending})
	case len(it.waiters) >= maxQueued:
		ctx.Respond(&got{err: errBusy})
	default:
		it.waiters = append(it.waiters, ctx.Sender())
	}
}

func (c *cache) startQueued(ctx actor.Context) {
	for len(c.queue) > 0 && c.downloads < maxDownloads && c.makeRoom(c.queue[0].Bytes) {
		c.download(ctx, c.queue[0])
		c.queue[0] = nil
		c.queue = c.queue[1:]
	}
}

// makeRoom drops what readers have had. It reports false if running downloads have to end first.
func (c *cache) makeRoom(bytes int64) bool {
	for e := c.byUse.Front(); e != nil && c.bytes+bytes > cacheBytes; {
		it := itemAt(e)
		e = e.Next()
		if it.isDone && !it.isAhead {
			c.remove(it)
		}
	}
	return c.bytes+bytes <= cacheBytes || c.downloads == 0
}

func (c *cache) download(ctx actor.Context, it *item) {
	root, self, load := ctx.ActorSystem().Root, ctx.Self(), it.Load
	c.downloads++
	c.bytes += it.Bytes
	it.cancel = actors.Go(ctx, downloadTimeout, func(ctx context.Context) {
		m := &downloaded{item: it, got: got{err: errors.New("the download has panicked")}}
		defer root.Send(self, m)
		m.value, m.err = load(ctx)
	})
}

func (c *cache) onDownloaded(ctx actor.Context, m *downloaded) {
	it := m.item
	if c.items[it.ID] != it { // it belongs to this actor before a restart
		return
	}
	c.downloads--
	it.cancel()
	it.got, it.isDone = m.got, true
	it.doneAt, it.usedAt = c.env.Boot(), c.env.Boot()
	for _, waiter := range it.waiters {
		ctx.Send(waiter, new(it.got))
	}
	it.waiters, it.cancel, it.Load = nil, nil, nil
	if batches, ok := it.value.([]logcopy.Batch); ok {
		c.read.Add(uint64(logcopy.Piece{Batches: batches}.Bytes()))
	}
	switch {
	case it.err == nil:
		c.failingSince = 0
	case archive.IsLoss(it.err): // its reader finds out what that means
		c.endAhead(it)
	default:
		c.endAhead(it)
		c.failure, c.failedAt = it.err, c.env.Boot()
		if c.failingSince == 0 {
			c.failingSince = c.failedAt
		}
	}
}

// readAhead walks the tree as a reader would, but never waits. What lies below a table that is still on its way is
// left to the reader's next extent.
func (c *cache) readAhead(ctx actor.Context, m *readAhead) {
	var window, left int64
	var own *stream
	r := &m.reader
	r.Cache = func(_ context.Context, p archive.Part) (any, error) {
		it := c.find(p.ID)
		if it == nil && left > 0 {
			c.fetchAhead(ctx, p, own, 0)
		}
		if it == nil || !it.isDone {
			return nil, ErrPending
		}
		return it.value, it.err
	}
	enter := func(s archive.Span) bool { return s.End.Offset > m.offset && s.From.Offset < m.until }
	for e, err := range r.Extents(context.Background(), enter) {
		switch {
		case window == 0 && err != nil:
			return
		case window == 0:
			present := c.items[r.PartOf(e).ID]
			if present == nil || present.window == 0 {
				return
			}
			own, window, left = present.stream, present.window, present.window
			present.window = 0
			continue
		case err == nil && c.find(r.PartOf(e).ID) == nil:
			c.fetchAhead(ctx, r.PartOf(e), own, 2*window)
		}
		left -= max(e.Bytes, leastBytes)
		if left <= 0 {
			return
		}
	}
}

// fetchAhead begins a download if there is room. The streams share that equally, and leave a share for the next.
func (c *cache) fetchAhead(ctx actor.Context, p archive.Part, s *stream, window int64) {
	bytes := max(p.Bytes, leastBytes)
	hasShare := s.ahead == 0 || s.ahead+bytes <= aheadBytes/(c.streams+1)
	if !hasShare || c.ahead+bytes > aheadBytes || c.downloads >= maxAheadDownloads || len(c.queue) > 0 || !c.makeRoom(bytes) {
		return
	}
	it := c.add(p, s, window)
	it.isAhead = true
	if s.ahead == 0 {
		c.streams++
	}
	s.ahead += bytes
	c.ahead += bytes
	c.download(ctx, it)
}

// sweep drops what nobody wants, and keeps the finding current.
func (c *cache) sweep(ctx actor.Context) {
	now, oldest := c.env.Boot(), c.env.Boot()
	for e := c.byUse.Front(); e != nil; {
		it := itemAt(e)
		e = e.Next()
		if it.isDone && now-it.usedAt >= idleLifetime {
			c.remove(it)
		}
		if !it.isDone {
			oldest = min(oldest, it.startedAt)
		}
	}
	if now-c.failedAt >= idleLifetime {
		c.failingSince = 0
	}
	problem := actors.Problem{Cause: finding.ArchiveUnreadable.Cause}
	if c.failingSince != 0 && c.failedAt-c.failingSince >= patience {
		problem.Message = fmt.Sprintf("readers of old records wait, because the archive can't be read: %.300v", c.failure)
	} else if now-oldest >= patience {
		problem.Message = fmt.Sprintf("readers of old records wait, because a download has taken %v so far", (now - oldest).Round(time.Second))
	}
	if problem.Message != "" || c.isReported {
		problem.NextStep = `test the destination with "rivven-node config check FILE --backup"`
		actors.ReportProblem(ctx.ActorSystem(), problem)
	}
	c.isReported = problem.Message != ""
}
