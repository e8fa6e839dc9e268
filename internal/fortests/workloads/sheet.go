package workloads

import (
	"math"
	"slices"
	"time"
)

// A Sheet collects the measurements of one row. It keeps each sort of caller apart, because a total would hide that
// a few callers starve. It isn't safe for concurrent use.
type Sheet struct {
	callers map[string]*Callers
	costs   map[string]float64
}

func newSheet() *Sheet { return &Sheet{callers: map[string]*Callers{}, costs: map[string]float64{}} }

// Callers returns the sort of callers that has this name, and adds it if it is new.
func (s *Sheet) Callers(name string) *Callers {
	if s.callers[name] == nil {
		s.callers[name] = &Callers{}
	}
	return s.callers[name]
}

// Cost notes a figure of which less is better, such as the bytes that were sent or the effects that were repeated.
func (s *Sheet) Cost(name string, value float64) { s.costs[name] = value }

func (s *Sheet) record() record {
	r := record{Callers: map[string]figures{}, Costs: s.costs}
	for name, c := range s.callers {
		r.Callers[name] = c.figures()
	}
	return r
}

// Callers collects the calls of one sort of caller. For a reader or a consumer, each event can count as a call.
type Callers struct {
	calls        int
	latencies    []time.Duration // of the answered calls
	began, ended time.Duration   // the first call and the last
}

// Add notes a call that has ended, with its virtual times. It was answered if err is nil.
func (c *Callers) Add(err error, began, ended time.Duration) {
	if c.calls == 0 || began < c.began {
		c.began = began
	}
	c.calls++
	c.ended = max(c.ended, ended)
	if err == nil {
		c.latencies = append(c.latencies, ended-began)
	}
}

func (c *Callers) figures() figures {
	answered := len(c.latencies)
	if answered == 0 {
		return figures{}
	}
	slices.Sort(c.latencies)
	var total time.Duration
	for _, latency := range c.latencies {
		total += latency
	}
	return figures{
		Answered:  round(100 * float64(answered) / float64(c.calls)),
		PerSecond: round(float64(answered) / max(c.ended-c.began, time.Millisecond).Seconds()),
		MeanMs:    round(1000 * total.Seconds() / float64(answered)),
		P99Ms:     round(1000 * c.latencies[answered*99/100].Seconds()),
	}
}

func round(x float64) float64 { return math.Round(100*x) / 100 }
