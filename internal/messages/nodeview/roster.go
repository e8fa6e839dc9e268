package nodeview

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/process/extension"
)

// Roster is the table of members from which a node answers queries such as KeyOwner. It is safe for concurrent use.
//
// The membership actor applies each event here before it sends the event to anybody. So a subscriber that hears of a
// change never finds an older table. The roster belongs to the actor system, and so outlasts the restarts of a node.
type Roster struct {
	version atomic.Uint64

	mu      sync.Mutex
	members membership.View
}

var rosterSlot = extension.NewSlot()

// RosterOf returns the roster of an actor system.
func RosterOf(system *actor.ActorSystem) *Roster {
	return extension.Get(system, rosterSlot, func() *Roster { return &Roster{members: membership.View{}} })
}

// Apply takes a snapshot or an event of the membership.
func (r *Roster) Apply(event any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members.Apply(event)
	r.version.Add(1)
}

// Clear forgets the members that an earlier node on this system has known.
func (r *Roster) Clear() { r.Apply(&membership.Snapshot{}) }

// Version rises with each change.
func (r *Roster) Version() uint64 { return r.version.Load() }

// Members returns a copy of the table, and its version.
func (r *Roster) Members() (membership.View, uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.members), r.version.Load()
}
