package leader

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// loadPeriod is the length of one period of a leader's load statistics. Operators see the last two periods.
	loadPeriod = 30 * time.Second
	// exactTurns is the number of turns in a period up to which every turn is sampled. After n turns, each sample
	// stands for about n/exactTurns turns.
	exactTurns = 1024
	// hotSlots is how many keys are tracked in the search for hot keys. Any key with more than 1/hotSlots of a period's
	// sampled turns is among them.
	hotSlots = 32
	// minHits is how many samples a key needs to be reported as hot, unless every turn was sampled. Fewer
	// may be chance.
	minHits = 3
)

// load measures a leader's throughput, latencies, hot keys and processor time. A turn that is not sampled
// only changes counters.
type load struct {
	*shared
	busy busyness
	counts
}

// counts holds the statistics that operators see, for the current and the previous period.
type counts struct {
	current  period
	previous period
	requests sampler
	others   sampler // samples messages and reminders
	random   uint64  // a separate random sequence, so that sampling doesn't disturb a simulation
}

type period struct {
	began      time.Duration // on Env.Boot
	requests   uint64
	failed     uint64 // requests that have failed
	messages   uint64
	reminders  uint64
	activities uint64
	samples    *samples // nil until the first sample
}

type samples struct {
	latencies [protocol.LatencyBuckets]uint64
	keys      [hotSlots]hotKey
}

// hotKey is a counter of the algorithm Space-Saving (Metwally, Agrawal and El Abbadi, 2005).
type hotKey struct {
	key   string
	rank  uint64 // turns, including the turns of the keys that had the slot before
	turns uint64
	hits  uint64 // how often the key was sampled
}

// sampler picks turns at random distances, so that it doesn't fall in step with the callers.
type sampler struct {
	passed uint64 // turns since the last sample
	gap    uint64 // turns to skip before the next sample
}

// pick counts a turn. If the turn is sampled, it returns how many turns the sample stands for, and otherwise 0.
func (s *sampler) pick(l *counts, count uint64) uint64 {
	s.passed++
	if s.passed <= s.gap {
		return 0
	}
	weight := s.passed
	l.random = l.random*6364136223846793005 + 1442695040888963407 // Knuth's MMIX
	*s = sampler{gap: (l.random >> 33) % (2*(count/exactTurns) + 1)}
	return weight
}

func (l *load) endTerm(actor.Context) {
	now := l.env.Boot()
	l.counts = counts{current: period{began: now}, previous: period{began: now}}
	l.forgetBusy()
	l.cluster.forgetLoad(l.name)
}

func (l *counts) roll(now time.Duration) {
	if now-l.current.began >= loadPeriod {
		*l = counts{current: period{began: now}, previous: l.current, random: l.random}
	}
}

// countRequest counts an answered request of the app, and samples its key and its latency.
func (l *load) countRequest(r *request, reply *protocol.Reply) {
	l.current.requests++
	if reply.Failed != nil {
		l.current.failed++
	}
	if weight := l.requests.pick(&l.counts, l.current.requests); weight > 0 {
		l.current.sample(r.Key, weight)
		l.current.samples.latencies[protocol.LatencyBucket(l.env.Boot()-r.arrived)] += weight
	}
}

func (l *counts) countReminder(key string) {
	l.current.reminders++
	l.sampleOther(key)
}

func (l *counts) countMessage(key string) {
	l.current.messages++
	l.sampleOther(key)
}

func (l *counts) sampleOther(key string) {
	if weight := l.others.pick(l, l.current.messages+l.current.reminders); weight > 0 {
		l.current.sample(key, weight)
	}
}

func (p *period) sample(key string, weight uint64) {
	if p.samples == nil {
		p.samples = &samples{}
	}
	slot := &p.samples.keys[0]
	for i := range p.samples.keys {
		k := &p.samples.keys[i]
		if k.key == key {
			slot = k
			break
		}
		if k.rank < slot.rank {
			slot = k
		}
	}
	if slot.key != key {
		*slot = hotKey{key: key, rank: slot.rank}
	}
	slot.rank += weight
	slot.turns += weight
	slot.hits++
}

func (l *counts) describe(stats *protocol.Stats, now time.Duration) {
	stats.SpanMs = (now - l.previous.began).Milliseconds()
	stats.Latencies = make([]uint64, protocol.LatencyBuckets)
	for _, p := range [...]*period{&l.previous, &l.current} {
		stats.Requests += p.requests
		stats.FailedRequests += p.failed
		stats.Messages += p.messages
		stats.Reminders += p.reminders
		stats.Activities += p.activities
		if p.samples == nil {
			continue
		}
		for i, count := range p.samples.latencies {
			stats.Latencies[i] += count
		}
		for _, k := range p.samples.keys {
			if k.hits == 0 || k.hits < minHits && k.turns != k.hits {
				continue
			}
			if i := slices.IndexFunc(stats.HotKeys, func(o *protocol.KeyTurns) bool { return o.Key == k.key }); i >= 0 {
				stats.HotKeys[i].Turns += k.turns
			} else {
				stats.HotKeys = append(stats.HotKeys, &protocol.KeyTurns{Key: k.key, Turns: k.turns})
			}
		}
	}
	slices.SortFunc(stats.HotKeys, func(a, b *protocol.KeyTurns) int {
		return cmp.Or(cmp.Compare(b.Turns, a.Turns), strings.Compare(a.Key, b.Key))
	})
	stats.HotKeys = stats.HotKeys[:min(len(stats.HotKeys), hotSlots/2)]
}
