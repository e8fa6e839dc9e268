package worlds_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// betweenZones is the usual latency of a link, in one direction.
const betweenZones = 650 * time.Microsecond

// playFlood runs a script against requests to different keys, whose turns take 10 ms and whose timeout is 2 s.
func playFlood(t *testing.T, script func(f *flood)) {
	t.Helper()
	playFloodAt(t, betweenZones, script)
}

func playFloodAt(t *testing.T, oneWay time.Duration, script func(f *flood)) {
	t.Helper()
	await.Long(t)
	if err := runFlood(oneWay, script); err != nil {
		t.Fatal(err)
	}
}

func runFlood(oneWay time.Duration, script func(f *flood)) error {
	return testkit.Find(testkit.Scenario{Vary: func(r *rand.Rand, s *testkit.Scenario) {
		f := newFlood(r, s)
		f.cost, f.timeout, f.capacity = 10*time.Millisecond, 2*time.Second, 100
		f.distance = oneWay
		s.Net.Latency.Min = f.distance
		s.Setup = func(w *testkit.World) {
			f.entrance = f.entrances()[0]
			f.begin(w)
			script(f)
		}
	}}, 1)
}

func TestPatientCallersDoNotLockOutImpatientOnes(t *testing.T) {
	playFlood(t, func(f *flood) { f.besideBatchJob(300, 5, 240*time.Second) })
}

func TestRefusalsDoNotKeepThemselvesGoing(t *testing.T) {
	playFlood(t, func(f *flood) {
		refused := f.spikeAmongWaitingCallers(100, 100*time.Millisecond, 100, 3*time.Second, time.Minute)
		f.require("the spike is an overload", refused > 0, "nothing was refused")
	})
}

// Under a slight overload, the waits need longer to reach the timeout than the status takes to review its findings.
func TestALastingOverloadStaysInTheStatus(t *testing.T) {
	playFlood(t, func(f *flood) {
		const during = 90 * time.Second
		f.timeout = 4 * time.Second
		f.offer(&f.spiked, f.enter, 1.25*f.capacity, during, 0)
		end := f.w.Now() + during
		for f.w.RunFor(35 * time.Second); f.w.Now() < end && f.w.Failure() == nil; f.w.RunFor(2 * time.Second) {
			f.require("the status names the kind", len(f.findings()) > 0, "not after %v", f.w.Now())
		}
	})
}

// keepCalling starts callers that wait for each answer, and pause after a failure.
func (f *flood) keepCalling(into *floodResult, callers int, pause time.Duration) (stop func()) {
	return f.keepCallingWith(into, f.enter, callers, pause)
}

func (f *flood) keepCallingWith(into *floodResult, call millCall, callers int, pause time.Duration) (stop func()) {
	stopped := false
	var next func()
	next = func() {
		if stopped {
			return
		}
		f.sendOnce(into, call, func(err error) {
			if err != nil {
				f.w.After(pause, next)
			} else {
				next()
			}
		})
	}
	for range callers {
		next()
	}
	return func() { stopped = true }
}

func (f *flood) requireServed(impatient *floodResult) {
	f.require("impatient callers are served", impatient.answered > 0 && impatient.answered >= 9*(impatient.refused+impatient.unknown), "%v", impatient)
}

// besideBatchJob offers requests while the callers of a job, who have the default timeout, keep the queue long.
func (f *flood) besideBatchJob(callers int, perSecond float64, during time.Duration) {
	job, web := floodResult{timeout: router.DefaultTimeout}, floodResult{}
	stop := f.keepCalling(&job, callers, 0)
	f.offer(&web, f.enter, perSecond, during, 0)
	f.w.RunFor(during)
	share := float64(job.answered+web.answered) / during.Seconds() / f.capacity
	stop()
	f.drain()
	f.requireServed(&web)
	f.require("patient callers are served", job.lastErr == nil && share >= 0.85, "%.0f %% of the capacity: %v", 100*share, &job)
}

// spikeAmongWaitingCallers adds requests for a while to callers who can all be served. One timeout and five seconds
// later they must all be served again. It returns how many of their calls were refused until then.
func (f *flood) spikeAmongWaitingCallers(callers int, pause time.Duration, perSecond float64, spike, after time.Duration) (refused int) {
	var got floodResult
	stop := f.keepCalling(&got, callers, pause)
	f.w.RunFor(f.timeout)
	f.require("callers that wait are served", got.lastErr == nil, "%v", &got)
	f.offer(&floodResult{}, f.enter, perSecond, spike, 0)
	f.w.RunFor(spike + f.timeout + 5*time.Second)
	refused, got = got.refused, floodResult{}
	f.w.RunFor(after)
	stop()
	f.drain()
	f.require("refusals end", got.lastErr == nil && got.answered > 0, "%d callers that pause for %v: %v", callers, pause, &got)
	return refused
}

// mixedDeadlines keeps a queue going that is longer than the timeout of some of the requests.
func (f *flood) mixedDeadlines() {
	if f.oneKey || f.delivered { // these queues have to keep their order
		return
	}
	queue := f.timeout + time.Duration(500+f.rand.IntN(1500))*time.Millisecond
	callers, perSecond := f.capacity*queue.Seconds(), (0.05+0.3*f.rand.Float64())*f.capacity
	if f.keys > 0 { // a request also needs turns for the job's earlier ones to its key
		perSecond /= 1 + callers/float64(f.keys)
	}
	f.besideBatchJob(int(callers), perSecond, queue+2*time.Second)
}

// mixedCallers is a spike of requests that don't wait for each other, among callers that do.
func (f *flood) mixedCallers() {
	callers := (0.2 + 0.35*f.rand.Float64()) * f.busyShare() * f.capacity * f.timeout.Seconds()
	pause := time.Duration(20+f.rand.IntN(1000)) * time.Millisecond
	f.spikeAmongWaitingCallers(int(callers), pause, (1+f.rand.Float64())*f.capacity, 3*time.Second, 2*time.Second)
}
