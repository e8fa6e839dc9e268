package boundary

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
)

// Sort says what a fault does. Saved plans store the values.
type Sort string

// The sorts.
const (
	SlowCaller  Sort = "slow-caller"  // a caller pauses before a request
	LostReply   Sort = "lost-reply"   // a request is handled, and its outcome is reported as unknown
	LostRequest Sort = "lost-request" // a request isn't handled, and its outcome is reported as unknown
	Unavailable Sort = "unavailable"  // a request fails without an effect

	RepeatedTurn Sort = "repeated-turn" // a handler runs twice, and only the second call counts
	SlowMessage  Sort = "slow-message"  // a message between keys arrives late, so other senders may overtake it

	RepeatedEvent Sort = "repeated-event" // a consumer's page begins with the last event of the page before

	SlowAttempt Sort = "slow-attempt" // an attempt starts late
	LostResult  Sort = "lost-result"  // an attempt's outcome is never committed, as when its leader fails
	LateResult  Sort = "late-result"  // an attempt returns its result after its context has ended
	TimedOut    Sort = "timed-out"    // an attempt does its work, and then fails with its context
	Overlap     Sort = "overlap"      // the attempt of a former leader runs at the same time
	Straggler   Sort = "straggler"    // the attempt of a former leader does its work after the activity has ended
	Outage      Sort = "outage"       // all attempts of an activity do their work and fail
	NeverRuns   Sort = "never-runs"   // all attempts of an activity fail before they have done anything
)

// weight returns how much more often than the rate a sort happens.
func (s Sort) weight() float64 {
	switch s {
	case SlowCaller, SlowAttempt, SlowMessage, RepeatedEvent:
		return 5
	case LostRequest, Unavailable, LateResult, TimedOut:
		return 0.5
	default:
		return 1
	}
}

const (
	meanDelay = 300 * time.Millisecond
	maxDelay  = 2 * time.Second
	// FormerLeaderNotices is how long the attempt of a former leader runs before its context ends.
	FormerLeaderNotices = 2 * time.Second
)

// Fault is a fault at the boundary. The zero value is none.
type Fault struct {
	Sort Sort
	// Site names the request, turn or attempt by what the app does there, and not by a time or a step. So the fault
	// finds its place again in a run that lacks other faults.
	Site string
	// Delay is the time that a pause or a failure takes.
	Delay time.Duration
	At    time.Duration
}

// Occasion is a moment at which a fault may happen.
type Occasion struct {
	Actor
	// What tells the occasion from others of the same actor. Those with the same text are numbered.
	What    string
	Content []byte
}

// Faults decides which faults happen in one run. Safe for concurrent use.
type Faults struct {
	Seed uint64
	// Rate is the probability of a sort with the weight 1.
	Rate float64
	// Planned, if not nil, contains the only faults that happen, by their sites.
	Planned map[string]Fault
	// ByContent tells occasions apart by their content too, because goroutines may reach them in any order.
	ByContent bool
	// Longest is the time for which a fault may hold up an activity.
	Longest time.Duration
	Now     func() time.Duration

	mu       sync.Mutex
	phase    Phase
	seen     map[string]int
	injected []Fault
	outages  map[string]Fault // by the id of the activity
	feltAt   time.Duration
}

// Phase says whether faults happen.
type Phase uint8

// The phases.
const (
	Off    Phase = iota
	On           // new faults begin
	Fading       // those that have begun go on
)

// Enter changes the phase. f may be nil.
func (f *Faults) Enter(p Phase) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.phase = p
}

// Draw returns a fault of one of the sorts, or none. The result depends only on the seed and the site. The
// runtime's own kinds get no faults. f may be nil.
func (f *Faults) Draw(o Occasion, sorts ...Sort) Fault {
	if f == nil || strings.HasPrefix(o.Kind, "rivven-") {
		return Fault{}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.phase != On {
		return Fault{}
	}
	site := f.nextSite(o)
	fault := f.Planned[site]
	if f.Planned == nil {
		fault = f.random(site, sorts)
	}
	if !slices.Contains(sorts, fault.Sort) {
		return Fault{}
	}
	fault.At = f.Now()
	f.injected = append(f.injected, fault)
	return fault
}

func (f *Faults) nextSite(o Occasion) string {
	site := strings.ToValidUTF8(fmt.Sprintf("%s: %s", o.Actor, o.What), "?")
	if f.ByContent {
		site += fmt.Sprintf(" %x", xxhash.Sum64(o.Content))
	}
	if f.seen == nil {
		f.seen = map[string]int{}
	}
	f.seen[site]++
	return fmt.Sprintf("%s #%d", site, f.seen[site])
}

func (f *Faults) random(site string, sorts []Sort) Fault {
	r := rand.New(rand.NewPCG(f.Seed, xxhash.Sum64String(site))) //nolint:gosec // tests replay
	left := r.Float64()
	for _, s := range sorts {
		left -= f.Rate * s.weight()
		if left < 0 {
			delay := time.Duration(r.ExpFloat64() * float64(meanDelay)).Truncate(time.Millisecond)
			return Fault{Sort: s, Site: site, Delay: min(time.Millisecond+delay, maxDelay)}
		}
	}
	return Fault{}
}

// Prolong lets a fault hold up its activity once more. It returns false if the fault is over.
func (f *Faults) Prolong(fault Fault) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.phase == Off || f.Now() > fault.At+f.Longest {
		return false
	}
	f.feltAt = f.Now()
	return true
}

// DrawForActivity is Draw, but returns the same [Outage] or [NeverRuns] for all attempts of an activity while that lasts.
func (f *Faults) DrawForActivity(id string, o Occasion, sorts ...Sort) Fault {
	if f == nil {
		return Fault{}
	}
	f.mu.Lock()
	fault, lasts := f.outages[id]
	f.mu.Unlock()
	if lasts {
		lasts = f.Prolong(fault)
	}
	if lasts {
		return fault
	}
	fault = f.Draw(o, sorts...)
	if fault.Sort == Outage || fault.Sort == NeverRuns {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.outages == nil {
			f.outages = map[string]Fault{}
		}
		f.outages[id] = fault
	}
	return fault
}

// FeltAt returns when a fault last held up an activity. f may be nil.
func (f *Faults) FeltAt() time.Duration {
	if f == nil {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.feltAt
}

// HasStragglers reports whether a [Straggler] may still be at work. No leader knows of it. f may be nil.
func (f *Faults) HasStragglers() bool {
	return slices.ContainsFunc(f.Injected(), func(fault Fault) bool {
		return fault.Sort == Straggler && f.Now() <= fault.At+fault.Delay+FormerLeaderNotices
	})
}

// Injected returns the faults so far. f may be nil.
func (f *Faults) Injected() []Fault {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.injected)
}
