package vitals

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

// Patience is for how long a server may make no progress before it is unhealthy. A handler that blocks is left
// behind well before that.
const Patience = 10 * time.Second

// Pulse shows whether a server gets on with its work. Reading it needs no answer from the server, which may hang.
// All times are on Env.Boot. Only the server writes, and anybody may read.
type Pulse struct {
	message stopwatch // runs while the server handles a message
	work    stopwatch // runs while it has work, and is reset by progress
}

// Begin is called before the server handles a message.
func (p *Pulse) Begin(now time.Duration) { p.message.start(now) }

// Progress is called when the server has finished some of its work.
func (p *Pulse) Progress() { p.work.Store(0) }

// End is called when the server has handled the message.
func (p *Pulse) End(hasWork bool) {
	began := p.message.Swap(0)
	if hasWork {
		p.work.CompareAndSwap(0, began)
	} else {
		p.work.Store(0)
	}
}

// stopwatch holds the time of its start plus one, or 0 if it doesn't run.
type stopwatch struct{ atomic.Int64 }

func (s *stopwatch) start(now time.Duration) { s.Store(int64(now) + 1) }

func (s *stopwatch) elapsed(now time.Duration) time.Duration {
	if started := s.Load(); started != 0 {
		return now - time.Duration(started-1)
	}
	return 0
}

// Pulses contains the pulses of a node's servers, by group. A nil Pulses keeps none. Safe for concurrent use.
type Pulses struct {
	mu      sync.Mutex
	byGroup map[string]*Pulse
}

// NewPulses returns an empty set, which a node registers as an extension of its actor system.
func NewPulses() *Pulses { return &Pulses{byGroup: map[string]*Pulse{}} }

var extensionID = extensions.NextExtensionID()

// ExtensionID implements protoactor's extensions.Extension.
func (*Pulses) ExtensionID() extensions.ExtensionID { return extensionID }

// PulsesOf returns the pulses of an actor system, or nil.
func PulsesOf(system *actor.ActorSystem) *Pulses {
	all, _ := system.Extensions.Get(extensionID).(*Pulses)
	return all
}

// Add is called when a server starts.
func (all *Pulses) Add(group string, p *Pulse) {
	if all == nil {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.byGroup[group] = p
}

// Remove is called when a server stops. The group may have another server by then.
func (all *Pulses) Remove(group string, p *Pulse) {
	if all == nil {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byGroup[group] == p {
		delete(all.byGroup, group)
	}
}

// StalledFor returns for how long the server of a group has had work, and has finished none of it.
func (all *Pulses) StalledFor(group string, now time.Duration) time.Duration {
	if all == nil {
		return 0
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if p := all.byGroup[group]; p != nil {
		return max(p.message.elapsed(now), p.work.elapsed(now))
	}
	return 0
}

// Hanging returns the groups whose servers have been handling one message for at least a time. Unlike other stalls,
// that can't be the fault of another node.
func (all *Pulses) Hanging(atLeast, now time.Duration) []string {
	if all == nil {
		return nil
	}
	all.mu.Lock()
	hanging := maps.Clone(all.byGroup)
	all.mu.Unlock()
	maps.DeleteFunc(hanging, func(_ string, p *Pulse) bool { return p.message.elapsed(now) < atLeast })
	return slices.Sorted(maps.Keys(hanging))
}
