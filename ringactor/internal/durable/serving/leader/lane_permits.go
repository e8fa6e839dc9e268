package leader

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limits"
)

// A lane under a cluster-wide limit holds unused permits only within one call of activities.start: it collects them,
// starts what it can, and returns the rest. So a server that stops, blocks or loses its partition keeps no unused
// permit.

// permitsReady tells a server that one of its lanes can collect permits.
type permitsReady struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about a server that has just stopped.
func (*permitsReady) IgnoreDeadLetterLogging() {}

func (l *lane) noteChange(t *laneTenant) {
	if l.queue != nil && !t.isChanged {
		t.isChanged, l.changed = true, append(l.changed, t)
	}
}

// collect takes the permits that the node's pool has for this lane, and gives them to their tenants.
func (l *lane) collect(now time.Duration) {
	if l.queue == nil {
		return
	}
	for _, permit := range l.queue.Collect(now) {
		if t := l.tenants[permit.Tenant]; t != nil {
			t.permits = append(t.permits, permit)
			l.noteChange(t)
			l.place(t)
		}
	}
}

// takePermit returns the permit for the activity that next has returned, nil if it needs none.
func (l *lane) takePermit(it activity) *limits.Permit {
	if l.queue == nil {
		return nil
	}
	t := l.tenants[it.GetTenant()]
	permit := t.permits[0]
	t.permits = t.permits[1:]
	l.place(t)
	return permit
}

// settle returns unused permits to the node's pool, and tells the pool how many activities wait. Unless canStart is
// set it asks for no permits, which would only go back and forth in a busy loop.
func (l *lane) settle(canStart bool) {
	if l.queue == nil {
		return
	}
	demands := make([]limits.Demand, len(l.changed))
	for i, t := range l.changed {
		demands[i] = limits.Demand{Tenant: t.name, Due: t.due}
		t.permits, t.isChanged = nil, false
		l.place(t)
	}
	l.changed = nil
	room := 0
	if canStart {
		room = max(l.limit-l.running, 0)
	}
	l.queue.Settle(demands, room)
}

// waitsFor returns the name of the limit that keeps activities from starting, or "".
func (l *lane) waitsFor() string {
	if l.queue == nil || l.running >= l.limit || !l.queue.Waits() {
		return ""
	}
	return l.queue.Limit()
}
