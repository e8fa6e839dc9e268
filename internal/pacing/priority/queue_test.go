package priority_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
)

// Elements that have left the queue, or never were in it, must not disturb those that are.
func TestQueueAgreesWithASet(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	all := make([]deadline, 40)
	var q priority.Queue[*deadline]
	queued := map[*deadline]bool{}
	for step := range 5000 {
		d := &all[r.IntN(len(all))]
		switch r.IntN(4) {
		case 0:
			if !queued[d] {
				q.Push(d)
				queued[d] = true
			}
		case 1:
			q.Remove(d)
			delete(queued, d)
		case 2:
			d.at = time.Duration(r.IntN(100))
			q.Fix(d)
		case 3:
			for _, e := range q.All() {
				e.at += time.Duration(r.IntN(3))
			}
			q.FixAll()
		}
		if q.Len() != len(queued) || q.Contains(d) != queued[d] {
			t.Fatalf("step %d: %d elements, want %d; contains the last one used: %v", step, q.Len(), len(queued), q.Contains(d))
		}
		for e := range queued {
			if e.Before(q.First()) {
				t.Fatalf("step %d: %v is first, although %v is queued", step, q.First().at, e.at)
			}
		}
	}
}
