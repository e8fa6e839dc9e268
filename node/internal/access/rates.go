package access

import (
	"maps"
	"sync"
	"time"
)

// Rates are the bytes per second that a user may produce and consume in the whole cluster. 0 is no limit. The JSON is
// a stored format.
type Rates struct {
	Produce uint64 `json:"produce,omitempty"`
	Consume uint64 `json:"consume,omitempty"`
}

// Flow is the traffic of one user in one direction.
type Flow struct {
	User     string
	Consumes bool
}

const (
	// rateBurst is for how long a user can save up its rate.
	rateBurst = time.Second
	// MaxThrottle stays below the request timeouts of Kafka's clients. maxDebt limits how long a user is held back for
	// what that has let through.
	MaxThrottle, maxDebt = 25 * time.Second, time.Minute
)

// rateMeter has a token bucket for each flow with a rate. Each node charges its own bytes at once, and those of the
// others when they report them. So all nodes have about the same bucket, and a user gets its whole rate whether it
// uses one node or all, without any shares to estimate.
//
// Say that the rate is 1 MB/s, and that two nodes each take a batch of 1 MB at the same time, with an empty bucket.
// Each throttles its connection for a second. By then both have heard of the other's batch, so the next two batches are
// throttled for two seconds each, which makes 1 MB/s in all.
type rateMeter struct {
	mu      sync.Mutex
	buckets map[Flow]bucket
	// unreported is nil if nothing was counted since the last TakeUsage. onUsage is called when that changes.
	unreported *Usage
	onUsage    func()
}

// Usage has the bytes that one node has counted.
type Usage struct {
	// Moved has the flows with a rate, and Stored what each user has appended to logs.
	Moved  map[Flow]uint64
	Stored map[string]uint64
}

// beginUsage returns nil if nobody takes the usage. The caller holds mu.
func (m *rateMeter) beginUsage() *Usage {
	if m.unreported == nil && m.onUsage != nil {
		m.unreported = &Usage{Moved: map[Flow]uint64{}, Stored: map[string]uint64{}}
		m.onUsage()
	}
	return m.unreported
}

type bucket struct {
	rate uint64
	// paidAt is when the rate will have covered all bytes so far.
	paidAt time.Time
}

// Rate returns 0 for a flow without a limit. t may be nil.
func (t *Tokens) Rate(f Flow) uint64 {
	if t == nil {
		return 0
	}
	rates := t.directory.Load().rates[f.User]
	if f.Consumes {
		return rates.Consume
	}
	return rates.Produce
}

// AllRates returns the users that have a rate. t may be nil.
func (t *Tokens) AllRates() map[string]Rates {
	if t == nil {
		return nil
	}
	return maps.Clone(t.directory.Load().rates)
}

// Charge counts bytes that this node has moved, and returns how long their sender should pause. t may be nil.
func (t *Tokens) Charge(f Flow, bytes uint64) time.Duration {
	rate := t.Rate(f)
	if rate == 0 {
		return 0
	}
	m := &t.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	if bytes > 0 {
		if usage := m.beginUsage(); usage != nil {
			usage.Moved[f] += bytes
		}
	}
	return m.charge(f, rate, bytes)
}

// ChargeReported counts bytes that another node has moved.
func (t *Tokens) ChargeReported(f Flow, bytes uint64) {
	if rate := t.Rate(f); rate != 0 {
		t.meter.mu.Lock()
		defer t.meter.mu.Unlock()
		t.meter.charge(f, rate, bytes)
	}
}

func (m *rateMeter) charge(f Flow, rate, bytes uint64) time.Duration {
	b, now := m.buckets[f], time.Now()
	debt := -rateBurst.Seconds()
	if b.rate == rate { // a new rate begins without debt
		debt = max(debt, b.paidAt.Sub(now).Seconds())
	}
	debt = min(debt+float64(bytes)/float64(rate), maxDebt.Seconds())
	pause := time.Duration(debt * float64(time.Second))
	if m.buckets == nil {
		m.buckets = map[Flow]bucket{}
	}
	m.buckets[f] = bucket{rate: rate, paidAt: now.Add(pause)}
	return min(max(pause, 0), MaxThrottle)
}

// OnUsage sets the function that is called when there is something for [Tokens.TakeUsage]. It must not block.
func (t *Tokens) OnUsage(notify func()) {
	t.meter.mu.Lock()
	defer t.meter.mu.Unlock()
	t.meter.onUsage = notify
	t.meter.unreported = nil
}

// TakeUsage returns what [Tokens.Charge] and [Tokens.CountStored] have counted since the last call.
func (t *Tokens) TakeUsage() Usage {
	t.meter.mu.Lock()
	defer t.meter.mu.Unlock()
	taken := t.meter.unreported
	t.meter.unreported = nil
	if taken == nil {
		return Usage{}
	}
	return *taken
}
