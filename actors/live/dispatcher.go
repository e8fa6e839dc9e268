package live

import (
	"runtime"
	"sync"
	"time"
)

const throughput = 300 // messages that an actor handles before it yields; the same as in protoactor

// workers is a dispatcher whose goroutines take actors from one queue. A worker runs one actor after the other, so a busy node needs few goroutines and few switches
// between them; protoactor starts a goroutine for each burst of messages. While the queue is not empty, one more worker is always about to start. So the actors use all
// processors, and one that blocks delays no other. Safe for concurrent use.
type workers struct {
	keep time.Duration // how long an idle goroutine is kept

	mu       sync.Mutex
	ready    queue[func()] // has at most one function for each actor
	starting bool          // a worker was woken and has not looked at the queue yet
	idle     []worker      // the one that was used last is reused first
	minIdle  int           // since the last sweep: this many were not needed
	sweeper  *time.Timer
}

func newWorkers() *workers { return &workers{keep: time.Second} }

// worker wakes a goroutine. Closing it ends the goroutine.
type worker chan struct{}

func (*workers) Throughput() int { return throughput }

// Schedule runs fn on a goroutine. It does not block.
func (p *workers) Schedule(fn func()) {
	p.mu.Lock()
	p.ready.push(fn)
	p.unlockAndWake()
}

// unlockAndWake releases the lock, and wakes a worker if the queue needs one.
func (p *workers) unlockAndWake() {
	if p.starting || p.ready.count == 0 {
		p.mu.Unlock()
		return
	}
	p.starting = true
	n := len(p.idle)
	if n == 0 {
		p.mu.Unlock()
		go p.run(make(worker, 1))
		return
	}
	w := p.idle[n-1]
	p.idle[n-1] = nil
	p.idle, p.minIdle = p.idle[:n-1], min(p.minIdle, n-1)
	p.mu.Unlock()
	w <- struct{}{}
}

func (p *workers) run(w worker) {
	for woken := true; woken; _, woken = <-w {
		runtime.Gosched() // goroutines that are about to send go first, so that an actor handles their messages together
		p.mu.Lock()
		p.starting = false
		for p.ready.count > 0 {
			fn := p.ready.pop()
			p.unlockAndWake()
			fn()
			p.mu.Lock()
		}
		p.idle = append(p.idle, w)
		if p.sweeper == nil {
			p.minIdle = 0
			p.sweeper = time.AfterFunc(p.keep, p.sweep)
		}
		p.mu.Unlock()
	}
}

// sweep ends the workers that have been idle since the last sweep.
func (p *workers) sweep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.idle[:p.minIdle] {
		close(w)
	}
	kept := copy(p.idle, p.idle[p.minIdle:])
	clear(p.idle[kept:])
	p.idle = p.idle[:kept]
	p.minIdle = kept
	if kept == 0 {
		p.sweeper = nil
		return
	}
	p.sweeper = time.AfterFunc(p.keep, p.sweep)
}
