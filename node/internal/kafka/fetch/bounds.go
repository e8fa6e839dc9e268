package fetch

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// A program that loads a table stops at the high-water mark. So each mark covers all that was acknowledged before the
// client connected. No page proves that by itself: it may have been on its way for a while, or come from a leader
// that has been replaced. So every mark has a time, confirmedAt, and only a confirmation by the leader advances that:
//
//	1 s  Ann connects, and the leader confirms that the log ends at 100.
//	2 s  Ann's tail brings the records up to 103. That mark is still confirmed at 1 s, and so is her next tail.
//	3 s  Bob connects, and fetches from 103. He can't trust that tail, so the leader is asked, and confirms 105.
//
// After a confirmation the node reads only from that leader or its successors, whose marks are no lower. So a connection
// costs one confirmation for each partition, for as long as it keeps reading.

// boundsTTL is the longest time for which a node remembers bounds, including those of deleted topics.
const boundsTTL = 10 * time.Second

// logBounds has the start offset and the high-water mark of a log.
type logBounds struct {
	start, highWaterMark uint64
	// These are times of the server's clock. The mark covers all that was acknowledged before confirmedAt, and seenAt is
	// when the request began that has got it.
	confirmedAt, seenAt time.Duration
}

// boundsKey keeps the isolation levels apart, because an open transaction ends the log for only one of them.
type boundsKey struct {
	topic.Key
	wantsAll bool
}

func (q pageQuery) boundsKey() boundsKey { return boundsKey{q.key, q.wantsAll} }

// boundsCache remembers the bounds of the logs that are being read. A full answer must name them for the partitions that it
// has no room for, and asking the leaders of a thousand partitions each time would cost more than the reading. An entry is
// never replaced by one that was confirmed earlier.
type boundsCache struct {
	mu    sync.Mutex
	byKey map[boundsKey]logBounds
	// known has the leaders' answers about the logs that a consumer hasn't read to their ends (leaders.go).
	known   map[topic.Key]knownBounds
	sweptAt time.Duration
}

func (bc *boundsCache) getKnown(key topic.Key) knownBounds {
	bc.mu.Lock()
	defer bc.mu.Unlock()
	return bc.known[key]
}

func (bc *boundsCache) putKnown(key topic.Key, b knownBounds) {
	bc.mu.Lock()
	defer bc.mu.Unlock()
	if bc.known == nil {
		bc.known = map[topic.Key]knownBounds{}
	}
	bc.known[key] = b
}

func (bc *boundsCache) forgetKnown(key topic.Key) {
	bc.mu.Lock()
	defer bc.mu.Unlock()
	delete(bc.known, key)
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
	old := bc.byKey[key]
	if cmp.Or(cmp.Compare(b.confirmedAt, old.confirmedAt), cmp.Compare(b.seenAt, old.seenAt)) >= 0 {
		bc.byKey[key] = b
	}
}

func (bc *boundsCache) expire(now time.Duration) {
	bc.mu.Lock()
	defer bc.mu.Unlock()
	if now-bc.sweptAt > boundsTTL/2 {
		maps.DeleteFunc(bc.byKey, func(_ boundsKey, b logBounds) bool { return b.seenAt < bc.sweptAt })
		maps.DeleteFunc(bc.known, func(_ topic.Key, b knownBounds) bool { return time.Since(b.askedAt) > boundsFreshFor })
		bc.sweptAt = now
	}
}

// readConfirmed reads a page whose mark the request can trust. It first has the leader confirm the end of the log, unless
// that has happened since trustsFrom. confirmedAt is the last confirmation that the caller knows of.
func (f *fetchRequest) readConfirmed(ctx context.Context, q pageQuery, limit int, confirmedAt time.Duration) (*page, error) {
	confirmedAt = max(confirmedAt, f.bounds.get(q.boundsKey()).confirmedAt)
	if !q.known.IsZero() { // the page may end where the leader has said, so a later confirmation doesn't count
		confirmedAt = q.known.confirmedAt
	}
	if confirmedAt < f.trustsFrom {
		start, end, err := f.Logs.Bounds(ctx, q.key.Topic, q.key.Partition)
		if err != nil {
			return nil, err
		}
		confirmedAt = f.Began
		if end.TopicID == q.key.TopicID && end.Offset == q.offset {
			return &page{next: q.offset, start: start.Offset, highWaterMark: end.Offset, confirmedAt: confirmedAt}, nil
		}
	}
	p, err := readPage(ctx, f.Logs, q, limit, 0)
	if err == nil {
		p.confirmedAt = confirmedAt
	}
	return p, err
}

// fillMissingBounds gives bounds to the partitions that the request hasn't read. Cached bounds will do if they are younger
// than the connection, and don't tell the reader that it has reached the end. It asks the leaders about the others, and
// about some whose entries are no longer fresh, chosen at random so that all are renewed in time.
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
		if b := f.bounds.get(s.boundsKey()); b.confirmedAt >= f.ConnectedAt() && b.highWaterMark > s.offset {
			s.setBounds(b.start, b.highWaterMark)
			if len(toAsk) >= maxQuestions || f.Began-b.seenAt < boundsFreshFor {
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
	f.askLeaders(ctx, toAsk)
	var jobs []func()
	for _, s := range toAsk {
		if start, end, ok := s.knownOffsets(); ok {
			f.noteBounds(s, start, end, s.known.confirmedAt)
		} else if s.answer.HighWatermark < 0 || len(jobs) < wire.JobsAtOnce {
			jobs = append(jobs, func() { f.askForBounds(ctx, s) })
		}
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
		f.noteBounds(s, start.Offset, end.Offset, f.Began)
	}
}

// noteBounds gives a slot the bounds that its leader has named.
func (f *fetchRequest) noteBounds(s *slot, start, end uint64, confirmedAt time.Duration) {
	s.setBounds(start, end)
	s.confirmedAt = confirmedAt
	f.bounds.put(s.boundsKey(), logBounds{start, end, confirmedAt, f.Began})
	if s.offset == end { // so that the next request needn't ask
		f.Tails.ensure(s, start, f.Call)
	}
}

// Sweep is called several times a second, with the time of the server's clock.
func (h *Handlers) Sweep(now time.Duration) { h.bounds.expire(now) }
