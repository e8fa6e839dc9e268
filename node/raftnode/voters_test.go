package raftnode

import (
	"testing"
	"time"
)

func TestGrownGroupGetsMoreVotersOnlyByItsTarget(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		w.join()
		last := w.join()
		w.RunFor(30 * time.Second)
		last.sees("[1 2 3] [4 5]")

		w.config.TargetVoters = 5
		for _, h := range w.members {
			h.crash()
			h.start()
			h.works()
		}
		last.sees("[1 2 3 4 5] []")
		w.RunFor(time.Second)
		w.members[0].crash()
		w.members[1].crash()
		w.members = w.members[2:]
	})
}
