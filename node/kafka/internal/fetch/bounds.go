package fetch

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/node/kafka/internal/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// boundsTTL is the time after which a node forgets all cached bounds, including those of deleted topics.
const boundsTTL = 10 * time.Second

// logBounds has the start offset and the high-water mark of a log. askedAt is a time of the server's clock before the leader
// was asked, so the high-water mark covers all that was acknowledged by then.
type logBounds struct {
	start, highWaterMark uint64
	askedAt              time.Duration
}

// boundsKey keeps the isolation levels apart, because an open transaction ends the log for only one of them.
type boundsKey struct {
	topic.Key
	wantsAll bool
}

func (q pageQuery) boundsKey() boundsKey { return boundsKey{q.key, q.wantsAll} }

// boundsCache remembers the bounds of logs with a backlog. A full answer must name them for the partitions that it has no room
// for, and asking the leaders of a thousand partitions each time would cost more than the reading. An entry is only ever
// replaced by one that was asked for later.
type boundsCache struct {
	mu        sync.Mutex
	byKey     map[boundsKey]logBounds
	clearedAt time.Duration
}

func (bc *boundsCache) get(key boundsKey) logBounds {
	bc.mu.Lock()
	defer bc.mu.Unlock()
	return bc.byKey[key]
}

func (bc *boundsCache) put(key boundsKey, b logBounds) {
	bc.mu.Lock()
	defer bc.mu.Unlock()
	if bc.byKey == nil {
		bc.byKey = map[boundsKey]logBounds{}
	}
	if b.askedAt > bc.byKey[key].askedAt {
		bc.byKey[key] = b
	}
}

func (bc *boundsCache) expire(now time.Duration) {
	bc.mu.Lock()
	defer bc.mu.Unlock()
	if now-bc.clearedAt > boundsTTL {
		bc.byKey = nil
		bc.clearedAt = now
	}
}

// fillMissingBounds gives bounds to the partitions that the request hasn't read. It asks the leaders about a few, chosen at
// random so that all entries are renewed in time. For the others cached bounds will do, if they are younger than the
// connection and don't tell the reader that it has reached the end.
//
// Say that the cache has the high-water mark 500, and the log has grown to 520. A reader at 300 may be told 500, which only
// understates its lag. A reader at 500 would conclude that it has read everything, so its leader is asked.
func (f *fetchRequest) fillMissingBounds() {
	var toAsk []*slot
	for i, first := 0, rand.IntN(len(f.slots)+1); i < len(f.slots); i++ {
		s := &f.slots[(first+i)%len(f.slots)]
		if s.answer.HighWatermark >= 0 || s.answer.ErrorCode != 0 {
			continue
		}
		if b := f.bounds.get(s.boundsKey()); b.askedAt >= f.ConnectedAt() && b.highWaterMark > s.offset {
			s.setBounds(b.start, b.highWaterMark)
			if len(toAsk) >= wire.JobsAtOnce {
				continue
			}
		}
		toAsk = append(toAsk, s)
	}
	if len(toAsk) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(f.Ctx, stragglerTimeout)
	defer cancel()
	var jobs []func()
	for _, s := range toAsk {
		jobs = append(jobs, func() { f.askForBounds(ctx, s) })
	}
	f.RunAll(jobs)
}

// askForBounds leaves the bounds unknown if the leader doesn't answer in time.
func (f *fetchRequest) askForBounds(ctx context.Context, s *slot) {
	if state := f.Topics.OutageOf(s.key); state != "" { // no leader could confirm the end
		return
	}
	start, end, err := f.Logs.Bounds(ctx, s.key.Topic, s.key.Partition)
	switch {
	case err != nil || start.TopicID != s.key.TopicID:
	case !s.hasEvents() && (s.offset < start.Offset || s.offset > end.Offset):
		s.answer.ErrorCode = kerr.OffsetOutOfRange.Code
	default:
		s.setBounds(start.Offset, end.Offset)
		f.bounds.put(s.boundsKey(), logBounds{start.Offset, end.Offset, f.Began})
		if s.offset == end.Offset { // so that the next request needn't ask
			f.Tails.ensure(s, start.Offset, f.Call)
		}
	}
}

// Sweep is called several times a second, with the time of the server's clock.
func (h *Handlers) Sweep(now time.Duration) { h.bounds.expire(now) }
