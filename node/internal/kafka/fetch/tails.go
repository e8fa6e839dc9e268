package fetch

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	// maxTails and its reserve stay below the limit of readers in the log's client. Further partitions are read once
	// for each request.
	maxTails = 12_800
	// tailWait is how long a tail waits before it checks whether any client still asks for it.
	tailWait = 30 * time.Second
	// aheadTimeout is how long a tail keeps its page for a client to come.
	aheadTimeout = time.Second
	// tailPause follows an error, so that a request can't go round in a tight loop of reading and waiting.
	tailPause = 50 * time.Millisecond
)

// A tail waits for the next event at the end of a partition, for all requests that ask for that offset. It is one long read at
// the leader. It outlives the requests, so that an idle partition costs its leader nothing, however often its consumers ask.
//
// Say that a log ends at offset 100, and the consumers A and B both fetch from there:
//
//  1. A's request reads the log, finds its end, and starts a tail at 100. B's request joins that tail.
//  2. Both requests time out empty, and their next ones join the same tail. The leader hears nothing of that.
//  3. Record 100 arrives. The tail keeps it as a page, and wakes both requests.
//  4. A's request happens to come first, and takes the page, which ends the tail. B's finds no tail, and reads the log itself.
//
// A page goes to only one request, because that recycles its buffer. If no request comes for it within aheadTimeout, it is dropped.
// A tail without a page ends after a whole tailWait in which no request has joined it, so it outlives its last consumer by
// up to twice that time.
type tail struct {
	key topic.Key
	// offset is the high-water mark at which the tail waits, and start is the log's start offset.
	offset, start uint64
	// end is the mark that its requests are told. It lies after offset if the tail waits for the archive.
	end uint64
	// wantsAll is the isolation level of its requests. A tail for committed records also waits at an open one, until the ledger wakes it.
	wantsAll bool
	cancel   context.CancelFunc
	// user names the client that has started the tail, and towards whose share it counts.
	user string

	// tails.mu guards the rest.
	waiters map[*fetchRequest]struct{}
	// wasJoined means that a request has joined during the present tailWait.
	wasJoined bool
	// confirmedAt is the latest time at which the log is known to have ended at offset, or before it (see bounds.go).
	confirmedAt time.Duration
	// page is what the wait has brought. The first request that comes takes it, and others read the log themselves.
	page *page
}

// Tails has all tails of a node. There is at most one for each partition, offset and isolation level, and each page that one holds is counted
// in memory. A tail never reports an error. It ends and wakes its requests, whose own reads then find the error.
type Tails struct {
	ctx    context.Context
	meters *meters.Meters
	// Logs is a client of their own, because a client divides its memory among all its readers.
	Logs   *topiclog.Client
	memory *budget.Pool

	mu    sync.Mutex
	byKey map[topic.Key][]*tail
	count fairshare.Counter
}

// NewTails returns tails that end with ctx, and keep their pages in memory. The caller sets their client for logs before the first request.
func NewTails(ctx context.Context, counts *meters.Meters, memory *budget.Pool) *Tails {
	return &Tails{ctx: ctx, meters: counts, memory: memory, byKey: map[topic.Key][]*tail{}}
}

func (ts *Tails) find(key topic.Key, offset uint64, wantsAll bool) *tail {
	for _, t := range ts.byKey[key] {
		if t.offset == offset && t.wantsAll == wantsAll {
			return t
		}
	}
	return nil
}

// ensure makes sure that a tail waits at a slot's offset, which the slot's last page or bounds have shown to be the end
// of the log. It fails if the client's user has too many.
func (ts *Tails) ensure(s *slot, start uint64, by *wire.Call) bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t := ts.find(s.key, s.offset, s.wantsAll); t != nil {
		t.start = max(t.start, start)
		t.end = max(t.end, uint64(max(s.answer.HighWatermark, 0)))
		t.confirmedAt = max(t.confirmedAt, s.confirmedAt)
		return true
	}
	if !ts.count.TryAdd(maxTails, by.User(), 1) {
		ts.meters.Refused(meters.TooManyTails)
		return false
	}
	ctx, cancel := context.WithCancel(ts.ctx)
	t := &tail{key: s.key, offset: s.offset, wantsAll: s.wantsAll, start: start, confirmedAt: s.confirmedAt,
		user: by.User(), cancel: cancel, waiters: map[*fetchRequest]struct{}{}}
	t.end = max(s.offset, uint64(max(s.answer.HighWatermark, 0)))
	ts.byKey[s.key] = append(ts.byKey[s.key], t)
	go ts.run(ctx, t, s.pageQuery)
	return true
}

// join returns the page that a tail has for a slot, and whether this request has waited for it. Otherwise it sets the slot's
// tail to one that is still waiting, or to nil if the request has to read the log itself.
//
// That a tail waits at 100 doesn't prove that the log ends there: record 100 may be acknowledged, and still on its way to
// the tail. A consumer that has connected since then must not be told that 100 is the high-water mark. So a request neither joins a
// tail that was last confirmed before its trustsFrom, nor takes its page. It asks the leader, which confirms the tail if
// the end is still there.
func (ts *Tails) join(f *fetchRequest, s *slot) (_ *page, wasAwaited bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.find(s.key, s.offset, s.wantsAll)
	awaited := s.tail
	s.tail = nil
	switch {
	case t == nil, t.confirmedAt < f.trustsFrom:
	case t.page == nil:
		t.waiters[f] = struct{}{}
		t.wasJoined = true
		s.tail = t
		s.setBounds(t.start, t.end)
	case t.page.codec <= s.newestCodec && len(t.page.batches) <= min(withOverhead(s.maxBytes), f.maxBytes-f.size):
		p := t.page
		ts.remove(t)
		p.confirmedAt = t.confirmedAt
		return p, t == awaited
	}
	return nil, false
}

// leave is called when a request ends. Its tails go on waiting.
func (ts *Tails) leave(f *fetchRequest) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for i := range f.slots {
		if t := f.slots[i].tail; t != nil {
			delete(t.waiters, f)
		}
	}
}

// EndAll is called when a partition may have another leader. The old one may be frozen, and then never answers.
func (ts *Tails) EndAll(key topic.Key) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, t := range slices.Clone(ts.byKey[key]) {
		ts.remove(t)
	}
}

func (ts *Tails) run(ctx context.Context, t *tail, q pageQuery) {
	q.known = knownBounds{} // only the leader knows what has come since
	for {
		p, err := readPage(ctx, ts.Logs, q, withOverhead(q.maxBytes), tailWait)
		if err != nil { // a request's own read will find the error too
			realtime.Sleep(ctx, tailPause)
		}
		if !ts.deliver(t, p) {
			return
		}
	}
}

// deliver takes the result of a wait, which is nil after an error. It reports whether the tail should wait again.
func (ts *Tails) deliver(t *tail, p *page) bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	switch {
	case ts.find(t.key, t.offset, t.wantsAll) != t: // it was removed meanwhile
	case p != nil && p.isEmpty() && (t.wasJoined || len(t.waiters) > 0):
		t.wasJoined = false
		t.start = p.start
		return true
	case p != nil && !p.isEmpty() && ts.memory.TryTake(cap(p.batches)):
		t.page = p
		t.wakeAll()
		time.AfterFunc(aheadTimeout, func() {
			ts.mu.Lock()
			defer ts.mu.Unlock()
			ts.remove(t)
		})
	default: // the read has failed, nobody wants the tail, or there is no memory for its page
		ts.remove(t)
	}
	return false
}

// remove is safe to repeat. The caller holds mu.
func (ts *Tails) remove(t *tail) {
	i := slices.Index(ts.byKey[t.key], t)
	if i < 0 {
		return
	}
	if rest := slices.Delete(ts.byKey[t.key], i, i+1); len(rest) > 0 {
		ts.byKey[t.key] = rest
	} else {
		delete(ts.byKey, t.key)
	}
	ts.count.Add(t.user, -1)
	if t.page != nil {
		ts.memory.Adjust(-cap(t.page.batches))
		t.page = nil
	}
	t.cancel()
	t.wakeAll()
}

func (t *tail) wakeAll() {
	for f := range t.waiters {
		f.signal()
	}
	clear(t.waiters)
}

// Problem reports the largest user if the node is near its limit of tails.
func (ts *Tails) Problem() actors.Problem {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	u := kafkagroups.Usage{}
	for _, some := range ts.byKey {
		for _, t := range some {
			u[t.user]++
		}
	}
	return u.Problem(maxTails, "partitions at whose ends they wait", "add nodes, or let the largest user read fewer partitions; beyond the limit, records arrive later")
}
