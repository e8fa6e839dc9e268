//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	callersPerSort = 6
	callerInterval = 50 * time.Millisecond // the least time between two requests of a caller
)

// load is a set of callers. Each increments a counter of its own, so it knows every answer.
type load struct {
	c   *appCluster
	end func() // stops the callers and waits for them

	mu      sync.Mutex
	callers []*caller
	outage  bool // requests may fail; they are repeated
	closing bool // the same, but only if a node closes their connection
}

type caller struct {
	sort    stateSort
	key     string
	answers int64
	sum     int64 // the last answer
	floor   int64 // the sum may go back as far as this; 0: it may not go back
}

// startLoad starts callers for the sorts of a feature level. No request may fail.
func (c *appCluster) startLoad(level uint64) *load {
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	l := &load{c: c, end: func() {
		cancel()
		running.Wait()
	}}
	c.t.Cleanup(l.end)
	for _, s := range stateSorts {
		for i := 0; i < callersPerSort && s.increment != nil && s.level <= level; i++ {
			one := &caller{sort: s, key: fmt.Sprintf("%s.load.%d", s.name, i)}
			l.callers = append(l.callers, one)
			running.Go(func() { l.run(ctx, s, one) })
		}
	}
	return l
}

func (l *load) run(ctx context.Context, s stateSort, one *caller) {
	pace := time.NewTicker(callerInterval)
	defer pace.Stop()
	for range pace.C {
		sum, err := s.increment(ctx, l.c, item{one.key, one.answers + 1})
		if ctx.Err() != nil {
			return
		}
		if err := l.record(one, sum, err); err != nil {
			l.c.t.Errorf("%s at %s: %v", one.key, time.Now().Format(time.StampMilli), err)
			return
		}
	}
}

func (l *load) record(one *caller, sum int64, err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err != nil && l.outage, l.closing && errors.Is(err, io.EOF):
		return nil
	case err != nil:
		return err
	case sum > one.sum+1:
		return fmt.Errorf("%d follows %d: a request took effect twice", sum, one.sum)
	case sum <= one.sum && (one.floor == 0 || sum <= one.floor):
		return fmt.Errorf("%d follows %d: acknowledged writes are lost (floor %d)", sum, one.sum, one.floor)
	}
	one.sum = sum
	one.answers++
	return nil
}

func (l *load) progress() []caller {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]caller, len(l.callers))
	for i, one := range l.callers {
		out[i] = *one
	}
	return out
}

// expectOutage lets requests fail until the next call of served. What was written after kept, a
// result of progress, may be lost meanwhile. With nil nothing may.
func (l *load) expectOutage(kept []caller) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outage = true
	for i, one := range kept {
		l.callers[i].floor = one.sum
	}
}

// expectClosedConnections lets requests lose their connections until the next call of served. A node that stops
// keeps idle connections for only half a second, and on a busy machine a caller can stall for longer.
func (l *load) expectClosedConnections() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closing = true
}

// served waits until each caller has an answer to a request that it has not sent yet.
func (l *load) served() {
	l.c.t.Helper()
	before := l.progress()
	l.c.until("all callers are served", patience, func(context.Context) error {
		if l.c.t.Failed() {
			l.c.t.FailNow()
		}
		for i, one := range l.progress() {
			if one.answers < before[i].answers+2 {
				return fmt.Errorf("%s waits", one.key)
			}
		}
		return nil
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outage, l.closing = false, false
	for _, one := range l.callers {
		one.floor = 0
	}
}

// follow checks what the requests so far have caused. See stateSort.follow.
func (l *load) follow(repaired bool) {
	l.c.t.Helper()
	ctx, cancel := context.WithTimeout(l.c.t.Context(), patience)
	defer cancel()
	for _, one := range l.progress() {
		if one.sort.follow == nil {
			continue
		}
		if err := one.sort.follow(ctx, l.c, one.key, repaired); err != nil {
			l.c.t.Fatalf("%s: %v", one.key, err)
		}
	}
}

func (l *load) answers() (total int64) {
	for _, one := range l.progress() {
		total += one.answers
	}
	return total
}
