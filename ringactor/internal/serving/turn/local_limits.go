package turn

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/limits"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/messages"
)

// A Local runs one attempt at a time, so only the rate of a limit can hold an activity back.

// rateOf returns the rate that an activity is under, and its window. That is nil if there is no rate.
func (l *Local) rateOf(k *localKind, it *messages.Pending) (limits.Rule, *limits.Window) {
	limit := k.Settings.Activity(it.GetMessage()).Limit
	if limit == nil || limit.Rule.Starts <= 0 {
		return limits.Rule{}, nil
	}
	if l.windows[limit.Name] == nil {
		l.windows[limit.Name] = &limits.Window{}
	}
	return limit.Rule, l.windows[limit.Name]
}

// startMs returns when an activity's next attempt may start.
func (l *Local) startMs(k *localKind, it *messages.Pending) int64 {
	r, w := l.rateOf(k, it)
	if w == nil || w.Count(time.Duration(l.nowMs)*time.Millisecond, r.Per) < r.Starts {
		return it.GetDueMs()
	}
	return max(it.GetDueMs(), (w.ShrinksAt(r.Per) + time.Millisecond - 1).Milliseconds())
}

func (l *Local) countStart(k *localKind, it *messages.Pending) {
	if _, w := l.rateOf(k, it); w != nil {
		w.Add(time.Duration(l.nowMs)*time.Millisecond, 1)
	}
}
