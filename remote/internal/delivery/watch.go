package delivery

import (
	"cmp"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
)

// watches holds the watches between this node and one peer. They outlive connections. After a reconnect the watcher's node repeats them,
// and the other node answers if a target has ended meanwhile.
//
// It also answers so if it has given the watcher's node up meanwhile. Say that a session on a frozen node and a room
// elsewhere watch each other. The room gets Terminated and forgets the session. If the session's watch went on, it would
// believe for ever that it is still in the room.
type watches struct {
	mu  sync.Mutex
	out map[watchKey]*actor.PID // targets at the peer, as the local watcher addressed them
	in  map[watchKey]struct{}   // watches of the peer on local actors
	// ended has the peer's watches from when this node gave it up. The peer may not know of that, and repeats them.
	ended map[watchKey]struct{}
}

type watchKey struct{ watcher, target string }

func (k watchKey) compare(o watchKey) int {
	return cmp.Or(cmp.Compare(k.target, o.target), cmp.Compare(k.watcher, o.watcher))
}

// addOut adds a watch of this node. It returns false if the limit is reached.
func (w *watches) addOut(watcher string, who *actor.PID, limit int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	key := watchKey{watcher, who.Id}
	if _, known := w.out[key]; !known && len(w.out) >= limit {
		return false
	}
	if w.out == nil {
		w.out = make(map[watchKey]*actor.PID)
	}
	w.out[key] = actor.NewPID(who.Address, who.Id)
	return true
}

// takeOut removes a watch of this node and returns its target, or nil if there is none.
func (w *watches) takeOut(watcher, target string) *actor.PID {
	w.mu.Lock()
	defer w.mu.Unlock()
	key := watchKey{watcher, target}
	who := w.out[key]
	delete(w.out, key)
	return who
}

type outWatch struct {
	watchKey
	who *actor.PID
}

// outgoing returns the watches of this node in a stable order, and removes them if take is set.
func (w *watches) outgoing(take bool) []outWatch {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := make([]outWatch, 0, len(w.out))
	for key, who := range w.out {
		all = append(all, outWatch{key, who})
	}
	slices.SortFunc(all, func(a, b outWatch) int { return a.compare(b.watchKey) })
	if take {
		clear(w.out)
	}
	return all
}

func (w *watches) addIn(watcher, target string, limit int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	key := watchKey{watcher, target}
	delete(w.ended, key)
	if _, known := w.in[key]; !known && len(w.in) >= limit {
		return false
	}
	if w.in == nil {
		w.in = make(map[watchKey]struct{})
	}
	w.in[key] = struct{}{}
	return true
}

func (w *watches) removeIn(watcher, target string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.in, watchKey{watcher, target})
}

// hasEnded reports whether this node ended a watch when it gave the peer up. A new Watch by the watcher resets that.
func (w *watches) hasEnded(watcher, target string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, ended := w.ended[watchKey{watcher, target}]
	return ended
}

// noteEnded remembers that watches of the peer were ended. At the limit it first forgets all that it has noted before.
func (w *watches) noteEnded(keys []watchKey, limit int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(keys) > 0 && (w.ended == nil || len(w.ended)+len(keys) > limit) {
		w.ended = make(map[watchKey]struct{}, len(keys))
	}
	for _, key := range keys {
		w.ended[key] = struct{}{}
	}
}

func (w *watches) forgetEnded() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = nil
}

func (w *watches) takeIncoming() []watchKey {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := make([]watchKey, 0, len(w.in))
	for key := range w.in {
		all = append(all, key)
	}
	slices.SortFunc(all, watchKey.compare)
	clear(w.in)
	return all
}

func (w *watches) counts() (out, in int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.out), len(w.in)
}

func (w *watches) empty() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.out) == 0 && len(w.in) == 0
}
