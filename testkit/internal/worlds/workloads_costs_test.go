package worlds_test

import "time"

// Turns of unequal cost share a partition.
func init() {
	const ms, s = time.Millisecond, time.Second
	quick, slow := turnsOf(200*time.Microsecond, ownKey), turnsOf(50*ms, ownKey)

	workloadTable.Add("quick-web-beside-slow-job", mix{during: 37 * s}.of(
		cohort{name: "job", call: slow, timeout: 10 * s, workers: 64},
		cohort{name: "web", call: quick, timeout: 2 * s, perSecond: 40}))
	workloadTable.Add("busy-web-beside-slow-job", mix{during: 10 * s}.of(
		cohort{name: "job", call: slow, timeout: 10 * s, workers: 64},
		cohort{name: "web", call: quick, timeout: 2 * s, perSecond: 600}))
	workloadTable.Add("slow-web-beside-quick-job", mix{during: 15 * s}.of(
		cohort{name: "job", call: turnsOf(2*ms, ownKey), timeout: 10 * s, workers: 1000},
		cohort{name: "web", call: slow, timeout: 2 * s, perSecond: 4}))
	workloadTable.Add("slow-job-beside-quick-workers", mix{during: 15 * s}.of(
		cohort{name: "job", call: slow, timeout: 10 * s, workers: 64},
		cohort{name: "workers", call: turnsOf(ms, ownKey), timeout: 2 * s, workers: 100}))
}
