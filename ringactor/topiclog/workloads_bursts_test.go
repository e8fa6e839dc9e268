package topiclog_test

import (
	"context"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func init() {
	addWorkload("quiet-beside-bursts", testkit.Scenario{}, quietBesideBursts)
	addWorkload("bursts-after-shortage", testkit.Scenario{}, burstsAfterShortage)
}

// burst is a number of appends to "imports" that a node makes at once.
type burst struct {
	from        *testkit.Node
	count, size int
	timeout     time.Duration
}

// send begins a burst. The function that it returns tells whether all its appends are answered.
func (l *fullLink) send(b burst, into *workloads.Callers) (isOver func() bool) {
	event, began, done := make([]byte, b.size), l.Now(), make([]bool, b.count)
	for i := range done {
		l.within(b.from, b.timeout, func(ctx context.Context, _ func()) {
			_, err := l.logs(b.from).Append(ctx, "imports", 0, event)
			l.must(err)
			into.Add(err, began, l.Now())
			done[i] = true
		})
	}
	return func() bool { return !slices.Contains(done, false) }
}

// pauseBetweenBursts is long enough for a window to forget its caution.
const pauseBetweenBursts = 2 * time.Second

// quietBesideBursts has a link that stays narrow. Once the first bursts have shown that, no quiet append may wait
// for a whole first window, which takes this link 150 ms.
func quietBesideBursts(c *cluster, sheet *workloads.Sheet) {
	const learning, bursts = 2, 12
	fullLink{mbit: 7, roundTrip: 2 * time.Millisecond}.run(c, sheet.Callers, func(l *fullLink) {
		l.createOnFirst("imports", 1, 3)
		l.createOnFirst("orders", 1, 3)
		for i := range bursts {
			isOver := l.send(burst{from: l.Node(1), count: 30, size: 16_000, timeout: 10 * time.Second}, l.callers("bursts"))
			for l.sleep(10 * time.Millisecond); !isOver() && l.ctx.Err() == nil; l.sleep(20 * time.Millisecond) {
				began := l.Now()
				l.append(l.Node(1), "orders", "tea")
				l.callers("quiet").Add(nil, began, l.Now())
				l.check(i < learning || l.Now()-began < 150*time.Millisecond, "in burst %d, a quiet append took %v", i+1, l.Now()-began)
			}
			l.sleep(pauseBetweenBursts)
		}
	})
}

// burstsAfterShortage is the opposite: a long link has been narrow for many bursts, and then is as wide as before.
func burstsAfterShortage(c *cluster, sheet *workloads.Sheet) {
	const roundTrip = 80 * time.Millisecond
	fullLink{mbit: 50, roundTrip: roundTrip}.run(c, sheet.Callers, func(l *fullLink) {
		l.createOnFirst("imports", 1, 3)
		timed := func(into *workloads.Callers, count int) time.Duration {
			l.sleep(pauseBetweenBursts)
			began := l.Now()
			b := burst{from: l.Node(1), count: count, size: 16_000, timeout: 10 * time.Second}
			l.await("the burst is over", 11*time.Second, l.send(b, into))
			return l.Now() - began
		}
		first := timed(l.callers("before"), 120)
		l.setLinks(2e6, roundTrip/2)
		for range 16 {
			timed(&workloads.Callers{}, 30)
		}
		l.setLinks(l.mbit*1e6, roundTrip/2)
		// The smallest window is a quarter of the first, and doubles with each round trip.
		for _, extra := range []time.Duration{2 * roundTrip, 0} {
			took := timed(l.callers("after"), 120)
			l.check(took <= first+extra, "a burst took %v, and the first one on a new link %v", took, first)
		}
	})
}
