package lifetime

import (
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

// This file lets a node that stops wait for the real files that its actors close in the background. Otherwise the
// process could end first, and a clean stop would look like a crash. Simulated files are never held.

var (
	holdsID = extensions.NextExtensionID()
	// holdsMu guards the holds of all actor systems.
	holdsMu sync.Mutex
)

type holds struct {
	count int
	none  chan struct{} // closed when count returns to 0
}

// ExtensionID implements protoactor's extensions.Extension.
func (*holds) ExtensionID() extensions.ExtensionID { return holdsID }

// HoldFiles makes [AwaitFiles] wait until release has been called once.
func HoldFiles(system *actor.ActorSystem) (release func()) {
	holdsMu.Lock()
	defer holdsMu.Unlock()
	h, ok := system.Extensions.Get(holdsID).(*holds)
	if !ok {
		h = &holds{}
		system.Extensions.Register(h)
	}
	if h.count == 0 {
		h.none = make(chan struct{})
	}
	h.count++
	return sync.OnceFunc(func() {
		holdsMu.Lock()
		defer holdsMu.Unlock()
		h.count--
		if h.count == 0 {
			close(h.none)
		}
	})
}

// AwaitFiles reports whether all holds were released within a limit.
func AwaitFiles(system *actor.ActorSystem, limit time.Duration) bool {
	holdsMu.Lock()
	h, ok := system.Extensions.Get(holdsID).(*holds)
	if !ok {
		holdsMu.Unlock()
		return true
	}
	none := h.none
	holdsMu.Unlock()
	select {
	case <-none:
		return true
	case <-time.After(limit):
		return false
	}
}
