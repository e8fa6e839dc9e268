package worlds_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
)

// Transactions and plain requests share one key.
func init() {
	const ms, s = time.Millisecond, time.Second
	from := func(m *mill) millCall { return m.transactFromHot }
	through := func(m *mill) millCall { return m.transactThroughHot }
	quick, slow := turnsOf(200*time.Microsecond, hotKey), turnsOf(10*ms, hotKey)

	workloadTable.Add("transactions-at-hot-key", mix{during: 12 * s}.of(
		cohort{name: "transactions", call: from, timeout: 2 * s, workers: 64}))
	workloadTable.Add("web-between-locks", mix{during: 9 * s}.of(
		cohort{name: "transactions", call: from, timeout: 10 * s, workers: 64},
		cohort{name: "web", call: quick, timeout: 500 * ms, perSecond: 10}))
	workloadTable.Add("web-between-mixed-locks", mix{during: 9 * s}.of(
		cohort{name: "transactions from the key", call: from, timeout: 10 * s, workers: 32},
		cohort{name: "transactions through the key", call: through, timeout: 10 * s, workers: 32},
		cohort{name: "web", call: slow, timeout: 500 * ms, perSecond: 10}))
	workloadTable.Add("transactions-beside-workers", mix{during: 9 * s}.of(
		cohort{name: "transactions", call: from, timeout: 2 * s, workers: 64},
		cohort{name: "workers", call: slow, timeout: 10 * s, workers: 10}))
	workloadTable.Add("transactions-beside-flood", mix{during: 9 * s}.of(
		cohort{name: "transactions", call: from, timeout: 10 * s, workers: 64},
		cohort{name: "flood", call: slow, timeout: 500 * ms, perSecond: 150, mayFail: true}))
}

// An impatient request may pass transactions, but not a patient request that its node has sent earlier.
func TestRequestsBetweenLocksKeepTheirOrder(t *testing.T) {
	playFlood(t, func(f *flood) {
		patient, hasty := floodResult{timeout: 10 * time.Second}, floodResult{timeout: 500 * time.Millisecond}
		stop := f.keepCallingWith(&patient, f.transactFromHot, 64, 0)
		f.only = 1
		counts := make([]int, 300)
		for i := range counts {
			f.send([]*floodResult{&patient, &hasty}[i%2], func(ctx context.Context, n *node.Node, _ int) (err error) {
				counts[i], err = f.pass.Request(ctx, n, "hot", 1)
				return err
			}, 0, nil)
			f.w.RunFor(3 * time.Millisecond)
		}
		stop()
		f.drain()
		f.require("callers are served", patient.lastErr == nil && hasty.lastErr == nil, "%v; %v", &patient, &hasty)
		f.require("requests keep their order", slices.IsSorted(counts), "%v", counts)
	})
}
