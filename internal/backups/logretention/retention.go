// Package logretention is where backups tell the replicas of a node which log entries they still have to
// read. It is a wish: a replica removes them anyway when its budget or its disk asks for that, and the
// backup then begins again from a snapshot.
package logretention

import (
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

// Logs has the wishes for all groups of a node. It is safe for concurrent use, and nil wishes nothing.
type Logs struct {
	scheduled bool

	mu      sync.Mutex
	saved   map[string]uint64
	readers map[string]int
}

// New returns the wishes of a node. If it has backups on a schedule, all entries are needed until
// [Logs.SetSaved] says otherwise.
func New(scheduled bool) *Logs { return &Logs{scheduled: scheduled, readers: map[string]int{}} }

var extensionID = extensions.NextExtensionID()

// ExtensionID implements protoactor's extensions.Extension.
func (*Logs) ExtensionID() extensions.ExtensionID { return extensionID }

// Of returns what was registered as an extension of an actor system, or nil.
func Of(system *actor.ActorSystem) *Logs {
	l, _ := system.Extensions.Get(extensionID).(*Logs)
	return l
}

// SetSaved replaces the indexes up to which the schedule no longer needs the logs, by group.
func (l *Logs) SetSaved(indexes map[string]uint64) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.saved = indexes
}

// Keep asks for all entries of a group until release is called. That may be called several times.
func (l *Logs) Keep(group string) (release func()) {
	if l == nil {
		return func() {}
	}
	count := func(n int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.readers[group] += n; l.readers[group] == 0 {
			delete(l.readers, group)
		}
	}
	count(1)
	return sync.OnceFunc(func() { count(-1) })
}

// IsKept reports whether a call of [Logs.Keep] for a group hasn't been released yet.
func (l *Logs) IsKept(group string) bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.readers[group] > 0
}

// Unneeded lowers an index to that of the last entry of a group that no backup needs.
func (l *Logs) Unneeded(group string, index uint64) uint64 {
	if l == nil {
		return index
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.readers[group] > 0:
		return 0
	case l.scheduled:
		return min(index, l.saved[group])
	}
	return index
}
