// Package extension keeps one value for each actor system, which is created when it is first needed.
// Several nodes may run in one process, so what a node's parts share can't be a global variable.
package extension

import (
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

// A Slot is a place in every actor system. Create it once, as a variable of its package, because protoactor has
// only 100 of them. Safe for concurrent use.
type Slot struct {
	id extensions.ExtensionID
	// mu guards this slot of all systems, for which protoactor has no lock. Each slot has its own, so that the
	// function that creates one value may get another.
	mu sync.Mutex
}

// NewSlot reserves a slot.
func NewSlot() *Slot { return &Slot{id: extensions.NextExtensionID()} }

// filled is a slot's content in one system.
type filled struct {
	id    extensions.ExtensionID
	value any
}

// ExtensionID implements protoactor's extensions.Extension.
func (f *filled) ExtensionID() extensions.ExtensionID { return f.id }

// Get returns the value in a system's slot. It calls create if there is none yet. All calls for one slot must
// have the same T.
func Get[T any](system *actor.ActorSystem, slot *Slot, create func() *T) *T {
	slot.mu.Lock()
	defer slot.mu.Unlock()
	f, ok := system.Extensions.Get(slot.id).(*filled)
	if !ok {
		f = &filled{id: slot.id, value: create()}
		system.Extensions.Register(f)
	}
	value, _ := f.value.(*T)
	return value
}
