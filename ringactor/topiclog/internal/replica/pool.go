package replica

import (
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

// pool limits the jobs that run at once. Nothing blocks on it: a job that has to wait gets its slot in a message.
type pool struct {
	mu         sync.Mutex
	free       int
	waiting    []*job
	releasedAt time.Duration
	length     actors.Gauge
}

type slotState uint8

const (
	slotNone slotState = iota
	slotAwaited
	slotHeld
)

// slotFree tells an actor that its job now has a slot.
type slotFree struct{ *job }

// acquire reports whether a job may run at once.
func (p *pool) acquire(j *job) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.free > 0 {
		p.free--
		j.slot = slotHeld
		return true
	}
	j.slot, p.waiting = slotAwaited, append(p.waiting, j)
	p.length.Set(float64(len(p.waiting)))
	return false
}

// release gives up a job's slot, or its place in the queue. p may be nil.
func (p *pool) release(system *actors.System, j *job) {
	if p == nil {
		return
	}
	if next := p.pass(j, system.Env().Boot()); next != nil {
		system.Root.Send(next.owner, &slotFree{next})
	}
}

// pass returns the job that gets the slot of another, or nil.
func (p *pool) pass(j *job, now time.Duration) *job {
	p.mu.Lock()
	defer p.mu.Unlock()
	held := j.slot == slotHeld
	j.slot = slotNone
	if !held {
		return nil
	}
	p.releasedAt = now
	for len(p.waiting) > 0 {
		next := p.waiting[0]
		p.waiting[0], p.waiting = nil, p.waiting[1:]
		p.length.Set(float64(len(p.waiting)))
		if next.slot == slotAwaited {
			next.slot = slotHeld
			return next
		}
	}
	p.free++
	return nil
}

func (p *pool) lastRelease() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.releasedAt
}
