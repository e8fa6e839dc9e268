package schedule

import "time"

// ReviewPause is how often waiting appends should be compared with their deadlines.
const ReviewPause = 100 * time.Millisecond

// Patience says how long the appends of one queue may wait, whatever they wait for. The zero value is ready for use.
//
// An append keeps a quarter of its time, up to a second, for being stored and answered. If refusals go on although the
// queue moves, it keeps three times as much. Otherwise a lasting overload would admit every append at its last moment.
type Patience struct {
	refusedAt              time.Duration
	hasMoved, isOverloaded bool
}

// Moved notes that an append has left the queue to be stored.
func (p *Patience) Moved() { p.hasMoved = true }

// Refuses reports whether an append that came at a time has waited for too long.
func (p *Patience) Refuses(since, deadline, now time.Duration) bool {
	timeout := min(deadline-since, 4*time.Second)
	margin := timeout / 4
	goesOn := p.refusedAt != 0 && now-p.refusedAt < 2*timeout
	if goesOn && p.isOverloaded {
		margin *= 3
	}
	if now == since || now+margin <= deadline {
		return false
	}
	*p = Patience{refusedAt: now, isOverloaded: goesOn && (p.isOverloaded || p.hasMoved)}
	return true
}
