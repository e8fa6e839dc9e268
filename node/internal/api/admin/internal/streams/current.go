package streams

import (
	"context"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
)

// checksPerPatience is how often a stream checks its node before it ends.
const checksPerPatience = 10

// Currency tells streams whether their node is up to date. It is safe for concurrent use.
type Currency struct {
	// Check returns why the node can't confirm that at the moment, or nil. It may block for a while.
	Check func() error
	// Patience is for how long a stream goes on without a confirmation. It should outlast a failover.
	Patience time.Duration

	mu        sync.Mutex
	checkedAt time.Time
	fault     error
}

func (c *Currency) interval() time.Duration { return c.Patience / checksPerPatience }

// check shares one call of Check among all streams.
func (c *Currency) check() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.checkedAt) >= c.interval()/2 {
		c.fault = c.Check()
		c.checkedAt = time.Now()
	}
	return c.fault
}

// Await returns nil once the node is up to date. Otherwise it returns the reason after half of the
// patience, so that a client still has the time to ask another node, or when ctx ends.
func (c *Currency) Await(ctx context.Context) error {
	for began := time.Now(); ; {
		fault := c.check()
		if fault == nil || time.Since(began) >= c.Patience/2 || live.Sleep(ctx, nil, c.interval()) != nil {
			return fault
		}
	}
}

// awaitLoss returns the reason once all checks have failed for the whole patience, or nil when ctx ends.
// Each stream counts for itself, so a client that can only come back to this node doesn't spin.
func (c *Currency) awaitLoss(ctx context.Context) error {
	var since time.Time // of the first failed check in a row
	for live.Sleep(ctx, nil, c.interval()) == nil {
		switch fault := c.check(); {
		case fault == nil:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= c.Patience:
			return fault
		}
	}
	return nil
}
