// Package closing lets a node that stops wait for the real files that its actors close in the background. Otherwise the
// process could end first, and a clean stop would look like a crash. Simulated files are never held.
package closing

import (
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

var (
	extensionID = extensions.NextExtensionID()
	// mu guards the holds of all actor systems.
	mu sync.Mutex
)

type holds struct {
	count int
	none  chan struct{} // closed when count returns to 0
}

// ExtensionID implements protoactor's extensions.Extension.
func (*holds) ExtensionID() extensions.ExtensionID { return extensionID }

// Hold makes [Wait] wait until release has been called once.
func Hold(system *actor.ActorSystem) (release func()) {
	mu.Lock()
	defer mu.Unlock()
	h, ok := system.Extensions.Get(extensionID).(*holds)
	if !ok {
		h = &holds{}
		system.Extensions.Register(h)
	}
	if h.count == 0 {
		h.none = make(chan struct{})
	}
	h.count++
	return sync.OnceFunc(func() {
		mu.Lock()
		defer mu.Unlock()
		h.count--
		if h.count == 0 {
			close(h.none)
		}
	})
}

// Wait reports whether all holds were released within a limit.
func Wait(system *actor.ActorSystem, limit time.Duration) bool {
	mu.Lock()
	h, ok := system.Extensions.Get(extensionID).(*holds)
	if !ok {
		mu.Unlock()
		return true
	}
	none := h.none
	mu.Unlock()
	select {
	case <-none:
		return true
	case <-time.After(limit):
		return false
	}
}
