package settings

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

// NewPolicy returns the retry policy that options set for a single start of an activity.
func NewPolicy(apply func(*Activity)) (*messages.Policy, error) {
	const unset = math.MinInt32
	a := Activity{Attempts: unset, ProgressTimeout: unset}
	apply(&a)
	p := &messages.Policy{TimeoutNs: int64(a.Timeout), ShortestPauseNs: int64(a.Backoff.Min), LongestPauseNs: int64(a.Backoff.Max)}
	if a.Attempts != unset {
		p.Attempts = new(int64(a.Attempts))
	}
	if a.ProgressTimeout != unset {
		p.ProgressTimeoutNs = new(int64(a.ProgressTimeout))
	}
	switch {
	case a.Concurrency != 0 || a.Limit != nil:
		return nil, errors.New("a retry policy can't set a concurrency or a limit: give those to the activity's function")
	case min(p.GetAttempts(), p.GetTimeoutNs(), p.GetProgressTimeoutNs()) < 0:
		return nil, errors.New("a retry policy has a negative timeout or number of attempts")
	case !a.hasValidBackoff():
		return nil, fmt.Errorf("a retry policy has a backoff from %v to %v: want at least 1ms, and the shorter time first", a.Backoff.Min, a.Backoff.Max)
	}
	return p, nil
}

func (a Activity) hasValidBackoff() bool {
	return a.Backoff == backoff.Policy{} || a.Backoff.Min >= time.Millisecond && a.Backoff.Max >= a.Backoff.Min
}

// ActivityFor is [Settings.Activity] with the policy that an open activity was started with.
func (s *Settings) ActivityFor(it *messages.Pending) Activity {
	a, p := s.Activity(it.GetMessage()), it.GetPolicy()
	if p == nil {
		return a
	}
	a.Timeout = cmp.Or(time.Duration(p.GetTimeoutNs()), a.Timeout)
	a.Backoff = cmp.Or(backoff.Policy{Min: time.Duration(p.GetShortestPauseNs()), Max: time.Duration(p.GetLongestPauseNs())}, a.Backoff)
	if p.Attempts != nil {
		a.Attempts = int(p.GetAttempts())
	}
	if p.ProgressTimeoutNs != nil {
		a.ProgressTimeout = time.Duration(p.GetProgressTimeoutNs())
	}
	return a
}
