package raftnode

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

// A node that has joined is the hard case, because an observer of the metadata may store just one group too.
func TestFullNodeTellsAJoinedDirectoryFromAnObservers(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		joined := w.join()
		w.RunFor(3 * time.Second)
		for _, h := range w.members {
			full := h.replica.group
			full.Name = actors.GroupMeta
			if full.CheckDirectory(0) == nil {
				w.t.Errorf("a full node takes the directory of node %d", h.ID())
			}
			if err := full.CheckDirectory(3); (err == nil) != (h == joined) {
				w.t.Errorf("node %d, if the metadata has at most three replicas: %v", h.ID(), err)
			}
		}
	})
}
