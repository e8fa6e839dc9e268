package access

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

// Each client sends a batch, and then pauses as it is told. The nodes report their usage ten times a second.
func TestARateHoldsForTheWholeCluster(t *testing.T) {
	const rate, duration = 1_000_000, 2 * time.Minute
	for name, c := range map[string]struct {
		clients [3]int // on each node
		batch   uint64
	}{
		"one node":      {[3]int{1, 0, 0}, 16 << 10},
		"all nodes":     {[3]int{1, 1, 1}, 16 << 10},
		"large batches": {[3]int{1, 1, 1}, 1 << 20},
		"many clients":  {[3]int{200, 20, 1}, 16 << 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			flow, end := Flow{User: "shop"}, time.Now().Add(duration)
			var nodes [3]*Tokens
			for i := range nodes {
				nodes[i] = WithoutFile(zap.NewNop())
				nodes[i].SetDirectory(NewDirectory([]User{{Name: "shop", Rates: Rates{Produce: rate}}}))
				nodes[i].OnUsage(func() {})
			}
			var sent atomic.Uint64
			var all sync.WaitGroup
			for i, node := range nodes {
				for range c.clients[i] {
					all.Go(func() {
						for time.Now().Before(end) {
							sent.Add(c.batch)
							<-time.After(max(node.Charge(flow, c.batch), 5*time.Millisecond))
						}
					})
				}
				all.Go(func() {
					for time.Now().Before(end) {
						<-time.After(100 * time.Millisecond)
						bytes := node.TakeUsage().Moved[flow]
						nodes[(i+1)%3].ChargeReported(flow, bytes)
						nodes[(i+2)%3].ChargeReported(flow, bytes)
					}
				})
			}
			all.Wait()
			if share := float64(sent.Load()) / duration.Seconds() / rate; share < 0.95 || share > 1.1 {
				t.Errorf("%s: the user gets %.2f times its rate", name, share)
			}
			for _, other := range []Flow{{User: "stock"}, {User: "shop", Consumes: true}} {
				if pause := nodes[0].Charge(other, 1<<30); pause != 0 {
					t.Errorf("%s: %v pauses for %v", name, other, pause)
				}
			}
		})
	}
}
