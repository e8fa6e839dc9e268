package worlds_test

import (
	"context"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
)

func ownKey(i int) string    { return strconv.Itoa(i) }
func sharedKey(i int) string { return strconv.Itoa(i % 200) }
func hotKey(int) string      { return "hot" }

// turnsOf returns requests whose turns take the given time.
func turnsOf(cost time.Duration, key func(int) string) func(*mill) millCall {
	return func(m *mill) millCall {
		return func(ctx context.Context, n *node.Node, i int) error {
			return onlyError(m.toil.Request(ctx, n, key(i), int(cost.Microseconds())))
		}
	}
}

// Callers with different timeouts share a capacity of 100 turns a second.
func init() {
	const ms, s = time.Millisecond, time.Second
	own, shared, hot := turnsOf(10*ms, ownKey), turnsOf(10*ms, sharedKey), turnsOf(10*ms, hotKey)

	workloadTable.Add("web-beside-job", mix{during: 15 * s}.of(
		cohort{name: "job", call: own, timeout: 10 * s, workers: 300},
		cohort{name: "web", call: own, timeout: 2 * s, perSecond: 5, maxMean: 52 * ms}))
	workloadTable.Add("web-beside-hot-job", mix{during: 15 * s}.of(
		cohort{name: "job", call: hot, timeout: 10 * s, workers: 300},
		cohort{name: "web", call: own, timeout: 2 * s, perSecond: 5, maxMean: 52 * ms}))
	workloadTable.Add("web-beside-patient-flood", mix{during: 40 * s}.of(
		cohort{name: "flood", call: own, timeout: 10 * s, perSecond: 300, mayFail: true},
		cohort{name: "web", call: own, timeout: 2 * s, perSecond: 5}))
	workloadTable.Add("job-beside-impatient-flood", mix{during: 30 * s}.of(
		cohort{name: "job", call: own, timeout: 10 * s, workers: 20, maxMean: 1300 * ms}, // 15 % of the capacity
		cohort{name: "flood", call: own, timeout: 2 * s, perSecond: 500, mayFail: true}))
	workloadTable.Add("patient-beside-hasty-workers", mix{during: 30 * s}.of(
		cohort{name: "workers", call: own, timeout: 500 * ms, workers: 10},
		cohort{name: "patient", call: own, timeout: 10 * s, perSecond: 40, maxMean: 200 * ms}))
	workloadTable.Add("flood-between-regions", mix{during: 20 * s, oneWay: 30 * ms}.of(
		cohort{name: "flood", call: own, timeout: 300 * ms, perSecond: 150, mayFail: true}))
	workloadTable.Add("cold-keys-beside-hot-key", mix{during: 40 * s}.of(
		cohort{name: "job", call: hot, timeout: 10 * s, workers: 100},
		cohort{name: "web", call: hot, timeout: 2 * s, perSecond: 5},
		cohort{name: "cold", call: own, timeout: 10 * s, perSecond: 20}))

	// A web request has to wait for the job's earlier requests to its key.
	workloadTable.Add("shared-keys-between-zones", mix{during: 15 * s}.of(
		cohort{name: "job", call: shared, timeout: 10 * s, workers: 300},
		cohort{name: "web", call: shared, timeout: 2 * s, perSecond: 20, maxMean: 93 * ms}))
	// Here many answers are on their way when a router resends.
	workloadTable.Add("shared-keys-between-regions", mix{during: 15 * s, oneWay: 30 * ms}.of(
		cohort{name: "job", call: shared, timeout: 10 * s, workers: 480},
		cohort{name: "web", call: shared, timeout: 2 * s, perSecond: 8, maxMean: 197 * ms}))
}
