package leader

import (
	"cmp"
	"maps"

	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limits"
)

// lane decides in which order the activities of one type start. A free place goes to the tenant that has the fewest
// attempts running, and there to the key that has the fewest. Ties take turns. So neither a tenant's backlog nor a
// key's delays another tenant or key by more than one attempt. That attempt may hang, so the last few places can be
// reserved for keys that have none running.
//
// The lane holds only hints: the state says whether an activity is still there, and still due.
type lane struct {
	limit    int
	reserved int // places within limit that only keys without a running attempt get
	running  int // functions that have not returned
	tenants  map[string]*laneTenant
	ready    priority.Queue[*laneTenant] // tenants with due activities, and with a permit if they need one
	later    priority.Queue[*scheduled]  // the activities that were not due yet
	turns    uint64

	// queue asks for permits if the activities are under a cluster-wide limit, and is nil otherwise. An activity takes
	// no place while it waits for a permit.
	queue   *limits.Queue
	changed []*laneTenant // tenants with permits, or with a demand that queue doesn't know yet
}

// scheduled is an activity that is to get an attempt.
type scheduled struct {
	priority.Slot
	tenant, key string
	number      uint64
	dueMs       int64
}

func (s *scheduled) Before(o *scheduled) bool {
	return cmp.Or(cmp.Compare(s.dueMs, o.dueMs), cmp.Compare(s.number, o.number)) < 0
}

// standing ranks tenants, and the keys of a tenant: fewest running attempts first, and then the longest
// wait for a turn.
type standing struct {
	running int
	turn    uint64
}

func (s standing) before(o standing) bool {
	return cmp.Or(cmp.Compare(s.running, o.running), cmp.Compare(s.turn, o.turn)) < 0
}

// laneTenant is a tenant that has activities running or due.
type laneTenant struct {
	priority.Slot
	standing
	name  string
	due   int
	keys  map[string]*laneKey
	ready priority.Queue[*laneKey] // the keys with activities that are due

	permits   []*limits.Permit // held only between lane.collect and lane.settle
	isChanged bool
}

func (t *laneTenant) Before(o *laneTenant) bool { return t.before(o.standing) }

// laneKey is a key that has activities of a tenant running or due.
type laneKey struct {
	priority.Slot
	standing
	due []*scheduled
}

func (k *laneKey) Before(o *laneKey) bool { return k.before(o.standing) }

// promote moves the activities that have become due from later to the queues of their keys.
func (l *lane) promote(nowMs int64) {
	for l.later.Len() > 0 && l.later.First().dueMs <= nowMs {
		s := l.later.First()
		l.later.Remove(s)
		t, k := l.key(s.tenant, s.key)
		k.due = append(k.due, s)
		if len(k.due) == 1 {
			k.turn = l.nextTurn()
			t.ready.Push(k)
		}
		t.due++
		if t.due == 1 {
			t.turn = l.nextTurn()
		}
		l.noteChange(t)
		l.place(t)
	}
}

func (l *lane) key(tenant, key string) (*laneTenant, *laneKey) {
	t := l.tenants[tenant]
	if t == nil {
		t = &laneTenant{name: tenant, keys: map[string]*laneKey{}}
		l.tenants[tenant] = t
	}
	if t.keys[key] == nil {
		t.keys[key] = &laneKey{}
	}
	return t, t.keys[key]
}

func (l *lane) nextTurn() uint64 {
	l.turns++
	return l.turns
}

// place updates a tenant's position in the ready queue after a change, and forgets a tenant that has no work.
func (l *lane) place(t *laneTenant) {
	l.ready.Remove(t)
	if t.due > 0 && (l.queue == nil || len(t.permits) > 0) {
		l.ready.Push(t)
	}
	if len(t.keys) == 0 && !t.isChanged {
		delete(l.tenants, t.name)
	}
}

// isCrowded reports whether the running attempts use all of the lane's concurrency, apart from the reserved part.
func (l *lane) isCrowded() bool { return l.running >= l.limit-l.reserved }

// nextTenant returns the tenant whose activity starts next, or nil if none may start.
func (l *lane) nextTenant() (next *laneTenant) {
	if l.running >= l.limit || l.ready.Len() == 0 {
		return nil
	}
	if first := l.ready.First(); !l.isCrowded() || first.running == 0 {
		return first
	}
	for _, t := range l.ready.All() { // each of these tenants has an attempt running, so they are few
		if t.ready.First().running == 0 && (next == nil || t.Before(next)) {
			next = t
		}
	}
	return next
}

// next removes the activity that is to start now. It returns nil if none is due, or there is no room.
func (l *lane) next() *scheduled {
	t := l.nextTenant()
	if t == nil {
		return nil
	}
	k := t.ready.First()
	s := k.due[0]
	k.due[0], k.due = nil, k.due[1:]
	t.due--
	t.turn = l.nextTurn()
	k.turn = t.turn
	t.ready.Remove(k)
	if len(k.due) > 0 {
		t.ready.Push(k)
	} else if k.running == 0 {
		delete(t.keys, s.key)
	}
	l.place(t)
	return s
}

// activity is what a lane needs of a messages.Pending.
type activity interface {
	GetTenant() string
	GetKey() string
}

// count notes that the function of an activity has begun, or with -1 that it has returned.
func (l *lane) count(it activity, change int) {
	t, k := l.key(it.GetTenant(), it.GetKey())
	l.running += change
	t.running += change
	k.running += change
	t.ready.Fix(k)
	if k.running+len(k.due) == 0 {
		delete(t.keys, it.GetKey())
	}
	l.place(t)
}

// forget drops the activities that wait. The functions that are running still count.
func (l *lane) forget() {
	for _, t := range inOrder(l.tenants) {
		for _, k := range t.ready.All() {
			k.due = nil
		}
		maps.DeleteFunc(t.keys, func(_ string, k *laneKey) bool { return k.running == 0 })
		t.due, t.ready, t.permits, t.isChanged = 0, priority.Queue[*laneKey]{}, nil, false
		if len(t.keys) == 0 {
			delete(l.tenants, t.name)
		}
	}
	l.ready, l.later, l.changed = priority.Queue[*laneTenant]{}, priority.Queue[*scheduled]{}, nil
	if l.queue != nil {
		l.queue.Clear()
	}
}

func (l *lane) isEmpty() bool { return len(l.tenants)+l.later.Len() == 0 }
