package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// unanswered is later than all times of a world.
const unanswered = time.Duration(math.MaxInt64)

// shopCall is what a client knows about a change. Each state lists the numbers of its changes, so the
// models need neither retries nor a search to find out what an unknown outcome was.
type shopCall[C any] struct {
	number          int
	changes         map[string]C // by key
	began, answered time.Duration
	failure         error // which promises that the call had no effect
}

func (c *shopCall[C]) end(ctx context.Context, now time.Duration, err error) {
	switch {
	case err == nil:
		c.answered = min(c.answered, now)
	case ctx.Err() == nil && !errors.Is(err, ringactor.ErrUnknownOutcome):
		c.failure = err
	}
}

// shopHistory lists calls by their numbers, which begin at 1.
type shopHistory[C any] []*shopCall[C]

func (h *shopHistory[C]) begin(now time.Duration) *shopCall[C] {
	c := &shopCall[C]{number: len(*h) + 1, changes: map[string]C{}, began: now, answered: unanswered}
	*h = append(*h, c)
	return c
}

// checkLog checks the changes that a key has listed for a read that began at a time.
func (h *shopHistory[C]) checkLog(key string, log []int, began time.Duration) error {
	for _, c := range *h {
		_, isForKey := c.changes[key]
		switch i := slices.Index(log, c.number); {
		case i < 0 && isForKey && c.answered < began:
			return fmt.Errorf("%s has lost change %d: %v", key, c.number, log)
		case i < 0:
		case !isForKey || slices.Contains(log[i+1:], c.number):
			return fmt.Errorf("%s has change %d too often: %v", key, c.number, log)
		case c.failure != nil:
			return fmt.Errorf("%s has change %d, which has failed: %w", key, c.number, c.failure)
		}
	}
	return nil
}

// settledLog returns the changes of a key, unless the key may have changed since a time.
func (h *shopHistory[C]) settledLog(key string, since time.Duration) (log []int, isSettled bool) {
	for _, c := range *h {
		if _, isForKey := c.changes[key]; isForKey && c.failure == nil {
			if c.answered >= since {
				return nil, false
			}
			log = append(log, c.number)
		}
	}
	return log, true
}
