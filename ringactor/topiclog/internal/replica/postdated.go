package replica

import "time"

const (
	// postdatedBy is how far in the future an event's time must lie before the retention stops relying on it.
	postdatedBy = time.Minute
	// postdatedPause is how often an idle log looks at such an event again, so that its finding ends after a trim.
	postdatedPause = 30 * time.Second
)

// postdated keeps events that a wrong clock has dated in the future from blocking log.max_age until that date. Whatever
// their times say, the events that a leader has now are at least as old as the time that passes from now on.
//
// Say that max_age is an hour, and the oldest event is dated next year. The leader notices that at 12:00, when the safe
// offset is 500. At 13:00 by its monotonic clock it removes the events below 500.
//
// The zero value means that the next events to expire have plausible times.
type postdated struct {
	timeMs int64 // of the next events to expire
	// The events before the offset end existed at seenAt, by the monotonic clock.
	end    uint64
	seenAt time.Duration
}

// dueAt returns when the events before end have certainly reached an age.
func (p postdated) dueAt(age time.Duration) time.Duration {
	if p.timeMs == 0 || age == 0 {
		return never
	}
	return p.seenAt + min(age, never-p.seenAt)
}

// watchDates takes the time of the next events to expire, which is zero if there are none.
func (rt *retention) watchDates(next time.Time) {
	l, p := rt.l, &rt.postdated
	latest := l.node.view.Time().ForWriting(l.env)
	if rt.limits.MaxAge == 0 || next.Sub(latest) < postdatedBy {
		*p = postdated{}
		return
	}
	if l.disk.start.Offset >= p.end {
		p.end, p.seenAt = l.safe, l.env.Boot()
	}
	p.timeMs = next.UnixMilli()
	rt.dueAt = min(rt.dueAt, p.dueAt(rt.limits.MaxAge), l.env.Boot()+postdatedPause)
}
