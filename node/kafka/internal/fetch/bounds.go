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

// markLife is the time after which a node forgets all marks, including those of deleted topics.
const markLife = 10 * time.Second

// A mark has the bounds of a log. askedAt is a time of server.now before the question, so the end covers all that was acknowledged by then.
type mark struct {
	start, end uint64
	askedAt    time.Duration
}

// marks remembers the bounds of logs with a backlog. A full answer must name them for the partitions that it has no room
// for, and asking the leaders of a thousand partitions each time would cost more than the reading.
type marks struct {
	mu        sync.Mutex
	byKey     map[topic.Key]mark
	clearedAt time.Duration
}

func (ms *marks) get(key topic.Key) mark {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	return ms.byKey[key]
}

func (ms *marks) put(key topic.Key, m mark) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if ms.byKey == nil {
		ms.byKey = map[topic.Key]mark{}
	}
	if m.askedAt > ms.byKey[key].askedAt {
		ms.byKey[key] = m
	}
}

func (ms *marks) expire(now time.Duration) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if now-ms.clearedAt > markLife {
		ms.byKey = nil
		ms.clearedAt = now
	}
}

// markRest gives bounds to the partitions that the request hasn't read. It asks the leaders about a few. For the others a
// remembered mark will do, if it is younger than the connection and doesn't tell the reader that it has reached the end.
func (f *fetching) markRest() {
	var unmarked []*slot
	for i, first := 0, rand.IntN(len(f.slots)+1); i < len(f.slots); i++ {
		s := &f.slots[(first+i)%len(f.slots)]
		if s.answer.HighWatermark >= 0 || s.answer.ErrorCode != 0 {
			continue
		}
		if m := f.marks.get(s.key); m.askedAt >= f.ConnectedAt() && m.end > s.offset {
			s.setBounds(m.start, m.end)
			if len(unmarked) >= wire.JobsAtOnce {
				continue
			}
		}
		unmarked = append(unmarked, s)
	}
	if len(unmarked) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(f.Ctx, stragglerTimeout)
	defer cancel()
	var jobs []func()
	for _, s := range unmarked {
		jobs = append(jobs, func() { f.askForMark(ctx, s) })
	}
	f.RunAll(jobs)
}

// askForMark leaves the bounds unknown if the leader doesn't answer in time.
func (f *fetching) askForMark(ctx context.Context, s *slot) {
	if state := f.Topics.TroubleOf(s.key); state != "" { // no leader could confirm the end
		return
	}
	start, end, err := f.Logs.Bounds(ctx, s.key.Topic, s.key.Partition)
	switch {
	case err != nil || start.TopicID != s.key.TopicID:
	case !s.hasEvents() && (s.offset < start.Offset || s.offset > end.Offset):
		s.answer.ErrorCode = kerr.OffsetOutOfRange.Code
	default:
		s.setBounds(start.Offset, end.Offset)
		f.marks.put(s.key, mark{start.Offset, end.Offset, f.Began})
		if s.offset == end.Offset { // so that the next request needn't ask
			f.Tails.begin(s, start.Offset, f.Call)
		}
	}
}

// Sweep is called several times a second, with the time of the server's clock.
func (h *Handlers) Sweep(now time.Duration) { h.marks.expire(now) }
