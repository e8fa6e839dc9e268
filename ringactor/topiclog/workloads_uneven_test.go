package topiclog_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// In these rows, links, processors and disks are slow for a while, or only on some nodes.
func init() {
	add := func(name string, l fullLink, script func(*fullLink)) {
		addWorkload(name, testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) { l.run(c, sheet.Callers, script) })
	}
	const ms, s = time.Millisecond, time.Second
	add("burst-after-hiccup-at-leader", fullLink{mbit: 100, roundTrip: 80 * ms}, func(l *fullLink) { l.burstAfterHiccup(l.Node(1)) })
	add("burst-after-hiccup-at-client", fullLink{mbit: 100, roundTrip: 80 * ms}, func(l *fullLink) { l.burstAfterHiccup(l.Node(2)) })
	add("bursts-after-surge-at-leader", fullLink{mbit: 20, roundTrip: 20 * ms}, func(l *fullLink) { l.burstsAfterSurge(l.Node(1), s, 60, 40_000) })
	add("bursts-after-surge-at-client", fullLink{mbit: 20, roundTrip: 20 * ms}, func(l *fullLink) { l.burstsAfterSurge(l.Node(2), s, 60, 40_000) })
	// Here even the first append of a burst needs more than a quarter of its time. The last one has so little left
	// that about one seed in forty refuses it, so a change that only shifts the trace may need another start here.
	add("bursts-after-surge-large-appends", fullLink{mbit: 8, roundTrip: 20 * ms}, func(l *fullLink) {
		l.sleep(s)
		l.burstsAfterSurge(l.Node(2), 2*s, 4, 260_000)
	})
	add("far-follower-on-busy-machine", fullLink{mbit: 1000, roundTrip: ms, lasts: 15 * s}, (*fullLink).busyMachine)
	add("throttled-processors", fullLink{mbit: 10_000, roundTrip: ms, lasts: 8 * s}, (*fullLink).throttledProcessors)
	add("one-slow-disk", fullLink{mbit: 1000, roundTrip: ms, lasts: 12 * s}, (*fullLink).oneSlowDisk)
	add("all-disks-too-slow", fullLink{mbit: 1000, roundTrip: ms, lasts: 30 * s}, func(l *fullLink) { l.disksTooSlow(l.Nodes()...) })
	add("followers-too-slow", fullLink{mbit: 1000, roundTrip: ms, lasts: 30 * s}, func(l *fullLink) { l.disksTooSlow(l.Nodes()[1:]...) })
	add("disks-pause", fullLink{mbit: 1000, roundTrip: ms, lasts: 15 * s}, (*fullLink).disksPause)
	add("slow-syncs", fullLink{mbit: 1000, roundTrip: ms, lasts: 6 * s}, (*fullLink).slowSyncs)
}

// offer is a load of single appends, whose callers don't wait for each other.
type offer struct {
	from             *testkit.Node
	topic            string // "imports" by default
	partitions, size int
	count            int
	during, timeout  time.Duration
}

// endings counts how appends have ended.
type endings struct{ acknowledged, busy, unknown int }

// offer returns once all appends have ended.
func (l *fullLink) offer(callers *workloads.Callers, o offer) (t endings) {
	event, first, ended := make([]byte, o.size), l.Now(), 0
	for i := range o.count {
		began := l.Now()
		l.within(o.from, o.timeout, func(ctx context.Context, _ func()) {
			_, err := l.logs(o.from).Append(ctx, cmp.Or(o.topic, "imports"), uint32(i%o.partitions), event)
			callers.Add(err, began, l.Now())
			ended++
			switch {
			case err == nil:
				t.acknowledged++
			case errors.Is(err, partition.ErrUnknownOutcome):
				t.unknown++
			case errors.Is(err, partition.ErrBusy):
				t.busy++
			}
		})
		l.sleep(first + o.during*time.Duration(i+1)/time.Duration(o.count) - l.Now())
	}
	l.await("all appends have ended", o.timeout+time.Second, func() bool { return ended == o.count })
	return t
}

func (l *fullLink) offerWithoutFailure(o offer) {
	t := l.offer(l.callers("callers"), o)
	l.check(t.acknowledged == o.count, "%d appends have ended as %+v", o.count, t)
}

// pauseAgain stops a node's processor again and again. next says how long it pauses, and how long it runs afterwards.
func (l *fullLink) pauseAgain(n *testkit.Node, first time.Duration, next func() (pause, run time.Duration)) {
	l.After(first, func() {
		if pause, run := next(); !l.hasEnded {
			n.Pause(pause)
			l.pauseAgain(n, pause+run, next)
		}
	})
}

// slowDisks lets each of some nodes sync so many bytes a second, one file after the other.
func (l *fullLink) slowDisks(rate int, nodes ...*testkit.Node) {
	busyUntil := map[*testkit.AppDisk]time.Duration{}
	l.diskTime = func(disk *testkit.AppDisk, bytes int) time.Duration {
		if l.hasEnded || !slices.ContainsFunc(nodes, func(n *testkit.Node) bool { return n.AppDisk() == disk }) {
			return 0
		}
		busyUntil[disk] = max(busyUntil[disk], l.Now()) + time.Duration(bytes)*time.Second/time.Duration(rate)
		return busyUntil[disk] - l.Now()
	}
}

// burstAfterHiccup needs a third of its time on links that were slow for a second, and have been idle since.
func (l *fullLink) burstAfterHiccup(n *testkit.Node) {
	l.createOnFirst("imports", 1, 3)
	steady := offer{from: n, partitions: 1, size: 50_000, count: 80, during: 4 * time.Second, timeout: 10 * time.Second}
	l.After(3*time.Second, func() { l.Net().Narrow(1, 2e6/8) })
	l.After(4*time.Second, func() { l.Net().Narrow(1, 0) })
	l.offer(&workloads.Callers{}, steady)
	l.sleep(5 * time.Second)
	l.offerWithoutFailure(offer{from: n, partitions: 1, size: 1e6, count: 8, timeout: 2 * time.Second})
}

// burstsAfterSurge offers twice what the link carries for four seconds. After a rest, a burst fills the link for one second in
// every three. If its appends were still refused as early as in the surge, those refusals would keep the overload alive.
func (l *fullLink) burstsAfterSurge(n *testkit.Node, rest time.Duration, count, size int) {
	const surge, period, timeout = 4 * time.Second, 3 * time.Second, 2 * time.Second
	l.createOnFirst("imports", 1, 3)
	t := l.offer(l.callers("surge"), offer{from: n, partitions: 1, size: size, count: 2 * l.carries(surge) / size, during: surge, timeout: timeout})
	l.check(t.busy > 0, "the surge was no overload: its appends have ended as %+v", t)
	l.sleep(rest)
	for range 6 {
		next := l.Now() + period
		l.offerWithoutFailure(offer{from: n, partitions: 1, size: size, count: count, timeout: timeout})
		l.sleep(next - l.Now())
	}
}

// busyMachine offers 3.6 MB/s to a follower at 80 ms and 5 MB/s, while all nodes keep waiting for a processor.
func (l *fullLink) busyMachine() {
	l.createOnFirst("imports", 4, 3)
	l.stayInSync("imports")
	l.now(func() {
		l.Net().Narrow(3, 5e6)
		l.Net().Degrade(3, 40*time.Millisecond, 0)
	})
	random := l.Rand("processors")
	for _, n := range l.Nodes() {
		l.pauseAgain(n, 0, func() (pause, run time.Duration) {
			return time.Duration(20+random.IntN(80)) * time.Millisecond, time.Duration(5+random.IntN(20)) * time.Millisecond
		})
	}
	l.offerWithoutFailure(offer{from: l.Node(1), partitions: 4, size: 60_000, count: 60 * int(l.lasts.Seconds()), during: l.lasts, timeout: 2 * time.Second})
}

// throttledProcessors offers 20 MB/s, while the leader and a follower may use only 30 of every 100 ms.
func (l *fullLink) throttledProcessors() {
	l.createOnFirst("imports", 6, 3)
	l.stayInSync("imports")
	quota := func() (pause, run time.Duration) { return 70 * time.Millisecond, 30 * time.Millisecond }
	l.pauseAgain(l.Node(1), 0, quota)
	l.pauseAgain(l.Node(3), 50*time.Millisecond, quota)
	l.offerWithoutFailure(offer{from: l.Node(1), partitions: 6, size: 100_000, count: 200 * int(l.lasts.Seconds()), during: l.lasts, timeout: 5 * time.Second})
}

// oneSlowDisk is the opposite: a follower takes 8 of 12 MB/s, so the others must go on without it.
func (l *fullLink) oneSlowDisk() {
	l.createOnFirst("imports", 6, 3)
	l.createOnFirst("orders", 1, 3)
	l.slowDisks(8e6, l.Node(3))
	began, median := l.Now(), time.Duration(0)
	l.Go("quiet", func(ctx context.Context) {
		quiet := *l.cluster
		quiet.ctx = ctx
		quiet.recordWrites(l.callers("quiet at first"), l.Node(1), "orders", func(int) bool { return l.Now() < began+l.lasts*3/4 })
		median = quiet.recordWrites(l.callers("quiet later"), l.Node(1), "orders", func(int) bool { return l.Now() < began+l.lasts })
	})
	t := l.offer(l.callers("callers"), offer{from: l.Node(1), partitions: 6, size: 100_000, count: 120 * int(l.lasts.Seconds()), during: l.lasts, timeout: 10 * time.Second})
	l.await("the quiet appends have ended", 5*time.Second, func() bool { return median > 0 })
	l.check(median < 20*time.Millisecond && t.busy+t.unknown == 0, "quiet appends take %v, and the others have ended as %+v", median, t)
}

// disksTooSlow offers 3 MB/s to disks that take 2.
func (l *fullLink) disksTooSlow(nodes ...*testkit.Node) {
	l.createOnFirst("imports", 6, 3)
	l.stayInSync("imports")
	l.slowDisks(2e6, nodes...)
	o := offer{from: l.Node(1), partitions: 6, size: 250_000, count: 12 * int(l.lasts.Seconds()), during: l.lasts, timeout: 2 * time.Second}
	t := l.offer(l.callers("callers"), o)
	l.check(t.acknowledged >= o.count*2/3*8/10 && t.acknowledged >= 4*t.unknown, "%d appends have ended as %+v", o.count, t)
}

// slowSyncs has disks that take a quarter of a second for any write, so only large writes keep up with 3 MB/s.
func (l *fullLink) slowSyncs() {
	l.createOnFirst("own", 1, 3)
	*l.ownSyncTime = 250 * time.Millisecond
	l.offerWithoutFailure(offer{from: l.Node(1), topic: "own", partitions: 1, size: 50_000, count: 60 * int(l.lasts.Seconds()), during: l.lasts, timeout: 5 * time.Second})
}

// disksPause is the opposite: the disks are quick, but now and then they all stand still for up to 1.4 of the callers' 2 s.
func (l *fullLink) disksPause() {
	l.createOnFirst("imports", 6, 3)
	began, random := l.Now(), l.Rand("disks")
	pauses := []time.Duration{1400 * time.Millisecond, 0, 0, 0, 0, 0}
	for i := range pauses[1:] {
		pauses[i+1] = time.Duration(280+random.IntN(1120)) * time.Millisecond
	}
	l.diskTime = func(*testkit.AppDisk, int) time.Duration {
		const period = 2500 * time.Millisecond
		return max(pauses[int((l.Now()-began)/period)%len(pauses)]-(l.Now()-began)%period, 0)
	}
	l.offerWithoutFailure(offer{from: l.Node(1), partitions: 6, size: 25_000, count: 120 * int(l.lasts.Seconds()), during: l.lasts, timeout: 2 * time.Second})
}
