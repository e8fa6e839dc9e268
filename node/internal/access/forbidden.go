package access

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// A user keeps being refused once its refusals have gone on for refusedFor. They end with a pause of refusalPause,
	// which is longer than clients wait between two attempts.
	refusedFor, refusalPause = time.Minute, 45 * time.Second
	maxRefusedUsers          = 1000
)

// RefusedUser is a known user whose role doesn't allow what it keeps asking for.
type RefusedUser struct {
	Name string
	// Request is the latest one, such as "Fetch/orders".
	Request     string
	first, last time.Time
}

type refusedUsers struct {
	mu     sync.Mutex
	byName map[string]RefusedUser
}

// NoteForbidden records that a user's role doesn't allow a request. It ignores an empty name. t may be nil.
func (t *Tokens) NoteForbidden(name, request string) {
	if t == nil || name == "" {
		return
	}
	r, now := &t.forbidden, time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	user, isKnown := r.byName[name]
	if !isKnown && len(r.byName) >= maxRefusedUsers {
		return
	}
	if now.Sub(user.last) > refusalPause {
		user.first = now
	}
	if r.byName == nil {
		r.byName = map[string]RefusedUser{}
	}
	r.byName[name] = RefusedUser{Name: name, Request: request, first: user.first, last: now}
}

// RefusedUsers returns those that keep being refused, by name. The node calls it regularly, which forgets the others.
func (t *Tokens) RefusedUsers() (users []RefusedUser) {
	r := &t.forbidden
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(r.byName)) {
		switch user := r.byName[name]; {
		case time.Since(user.last) > refusalPause:
			delete(r.byName, name)
		case user.last.Sub(user.first) >= refusedFor:
			users = append(users, user)
		}
	}
	return users
}
