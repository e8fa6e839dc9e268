package harness

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limits"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

// nextToStart returns the first activity in a lane (the queue for one type of activity) that has no attempt under way,
// and whose limits of concurrency allow one. It returns nil if there is none.
func (l *Local) nextToStart(k *Kind, lane string) *messages.Pending {
	tx := k.State.Tx()
	for number := range messages.Scheduled(tx, lane) {
		if it := messages.Get(tx, number); l.attemptOf(it) == nil && l.hasSlot(k, it) {
			return it
		}
	}
	return nil
}

// hasSlot reports whether the Concurrency and the limit of an activity allow another attempt.
func (l *Local) hasSlot(k *Kind, it *messages.Pending) bool {
	activity := k.Settings.Activity(it.GetMessage())
	var inLane, underLimit, ofTenant int
	for _, a := range l.attempts {
		if a.kind == k && a.activity.GetMessage().GetTypeUrl() == it.GetMessage().GetTypeUrl() {
			inLane++
		}
		if limit := a.kind.Settings.Activity(a.activity.GetMessage()).Limit; limit != nil && activity.Limit != nil && limit.Name == activity.Limit.Name {
			underLimit++
			if a.activity.GetTenant() == it.GetTenant() {
				ofTenant++
			}
		}
	}
	isBelow := func(count, most int) bool { return most <= 0 || count < most }
	return isBelow(inLane, activity.Concurrency) &&
		(activity.Limit == nil || isBelow(underLimit, activity.Limit.Rule.Running) && isBelow(ofTenant, activity.Limit.Rule.PerTenant))
}

// rateOf returns an activity's rate limit, and the window that counts recent starts. The window is nil if there is no
// rate limit.
func (l *Local) rateOf(k *Kind, it *messages.Pending) (limits.Rule, *limits.Window) {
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
func (l *Local) startMs(k *Kind, it *messages.Pending) int64 {
	r, w := l.rateOf(k, it)
	if w == nil || w.Count(time.Duration(l.nowMs)*time.Millisecond, r.Per) < r.Starts {
		return it.GetDueMs()
	}
	return max(it.GetDueMs(), (w.ShrinksAt(r.Per) + time.Millisecond - 1).Milliseconds())
}

func (l *Local) countStart(k *Kind, it *messages.Pending) {
	if _, w := l.rateOf(k, it); w != nil {
		w.Add(time.Duration(l.nowMs)*time.Millisecond, 1)
	}
}
