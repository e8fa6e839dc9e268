package leader

import (
	"cmp"
	"maps"

	"github.com/hupe1980/rivven-cluster/internal/priority"
)

// lane decides in which order the activities of one type start. A free place goes to the key that has
// the fewest attempts running, and keys with equally many take turns. So a key's backlog delays another
// key by no more than one attempt.
//
// The lane holds only hints: the state says whether an activity is still there, and still due.
type lane struct {
	limit   int
	running int // functions that have not returned
	keys    map[string]*laneKey
	ready   priority.Queue[*laneKey]   // the keys with activities that are due
	later   priority.Queue[*scheduled] // the activities that were not due yet
	turns   uint64
}

// scheduled is an activity that is to get an attempt.
type scheduled struct {
	priority.Slot
	key    string
	number uint64
	dueMs  int64
}

func (s *scheduled) Before(o *scheduled) bool {
	return cmp.Or(cmp.Compare(s.dueMs, o.dueMs), cmp.Compare(s.number, o.number)) < 0
}

// laneKey is a key that has activities running or due.
type laneKey struct {
	priority.Slot
	due     []*scheduled
	running int
	turn    uint64
}

func (k *laneKey) Before(o *laneKey) bool {
	return cmp.Or(cmp.Compare(k.running, o.running), cmp.Compare(k.turn, o.turn)) < 0
}

// promote queues the activities that are due with their keys.
func (l *lane) promote(nowMs int64) {
	for l.later.Len() > 0 && l.later.First().dueMs <= nowMs {
		s := l.later.First()
		l.later.Remove(s)
		k := l.key(s.key)
		k.due = append(k.due, s)
		if len(k.due) == 1 {
			l.enqueue(k)
		}
	}
}

func (l *lane) key(name string) *laneKey {
	if l.keys[name] == nil {
		l.keys[name] = &laneKey{}
	}
	return l.keys[name]
}

func (l *lane) enqueue(k *laneKey) {
	l.turns++
	k.turn = l.turns
	l.ready.Push(k)
}

// next removes the activity that is to start now. It returns nil if none is due, or there is no room.
func (l *lane) next() *scheduled {
	if l.running >= l.limit || l.ready.Len() == 0 {
		return nil
	}
	k := l.ready.First()
	s := k.due[0]
	k.due[0], k.due = nil, k.due[1:]
	l.ready.Remove(k)
	if len(k.due) > 0 {
		l.enqueue(k)
	} else if k.running == 0 {
		delete(l.keys, s.key)
	}
	return s
}

// count notes that a function of a key has begun, or with -1 that it has returned.
func (l *lane) count(key string, change int) {
	k := l.key(key)
	l.running += change
	k.running += change
	l.ready.Fix(k)
	if k.running+len(k.due) == 0 {
		delete(l.keys, key)
	}
}

// forget drops the activities that wait. The functions that are running still count.
func (l *lane) forget() {
	for _, k := range l.ready.All() {
		k.due = nil
	}
	l.ready, l.later = priority.Queue[*laneKey]{}, priority.Queue[*scheduled]{}
	maps.DeleteFunc(l.keys, func(_ string, k *laneKey) bool { return k.running == 0 })
}

func (l *lane) isEmpty() bool { return len(l.keys)+l.later.Len() == 0 }
