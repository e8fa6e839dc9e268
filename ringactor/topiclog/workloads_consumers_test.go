package topiclog_test

import (
	"cmp"
	"context"
	"math/rand/v2"
	"runtime"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func init() {
	const ms = time.Millisecond
	rarely := []consumer.Option{consumer.CommitEvery(time.Second)}

	mailer{perEvent: 50 * ms}.add("consumer-slow-events", backlogOf(10_000, 505*time.Second))
	mailer{perEvent: 50 * ms}.add("consumer-slow-events-under-load", backlogUnderLoad)
	mailer{perEvent: 50 * ms, options: []consumer.Option{consumer.Timeout(500 * ms)}}.add("consumer-short-timeout", backlogOf(500, 27*time.Second))
	mailer{perCall: 3 * time.Second}.add("consumer-slow-calls", backlogOf(50_000, 40*time.Second))
	mailer{perCall: 3 * time.Second, options: []consumer.Option{consumer.FullPages()}}.add("consumer-full-pages", backlogOf(50_000, 7*time.Second))
	mailer{}.add("consumer-quick-calls", backlogOf(200_000, time.Second))

	mailer{perCall: 500 * ms, varies: true}.add("consumer-uneven-uploads", steadyLoad(1000, 300))
	mailer{perCall: 2 * time.Second, varies: true}.add("consumer-uneven-slow-uploads", steadyLoad(100, 300))
	mailer{perCall: 500 * ms, varies: true}.add("consumer-uneven-uploads-burst", burstAfterTrickle)
	mailer{perCall: 2 * time.Second, perEvent: 10 * ms}.add("consumer-slow-calls-and-events", steadyLoad(70, 300))
	mailer{perEvent: 20 * ms, varies: true}.add("consumer-uneven-events", backlogOf(5000, 320*time.Second))
	mailer{perEvent: 20 * ms, varies: true, partitions: 6}.add("consumer-uneven-events-rolling-restart", rollingRestart)

	mailer{perEvent: 50 * ms}.add("consumer-elections", threeElections)
	mailer{perEvent: 50 * ms, ignoresContext: true}.add("consumer-elections-ignored-context", threeElections)
	mailer{perEvent: 1900 * ms, partitions: 6}.add("consumer-rolling-restart", rollingRestart)
	mailer{perEvent: 50 * ms, partitions: 6, options: rarely}.add("consumer-rolling-restart-rare-commits", rollingRestart)
	mailer{perEvent: 51 * ms}.add("consumer-restart-after-stall", restartAfterStall)
	patient := []consumer.Option{consumer.Handover(15 * time.Second), consumer.PageBytes(1)}
	mailer{perEvent: 14 * time.Second, partitions: 3, options: patient}.add("consumer-long-handovers", longHandovers)
	mailer{perEvent: 50 * ms, mayRepeat: 40}.add("consumer-kill", killedConsumer)

	mailer{partitions: 16}.add("consumer-trickle", trickleWithEntries(1000))
	mailer{partitions: 16, options: rarely}.add("consumer-trickle-rare-commits", trickleWithEntries(50))
	mailer{perCall: 10 * ms, partitions: 40, nodes: 1, options: []consumer.Option{consumer.PageBytes(4096)}}.add("consumer-small-pages", smallPages)
	mailer{partitions: 24, nodes: 1}.add("consumer-tiny-events", tinyEvents)
}

// mailer is a consumer of "orders" whose effects take time. It counts those that are repeated.
type mailer struct {
	perCall, perEvent time.Duration
	varies            bool // each call takes one to five times as long
	ignoresContext    bool
	options           []consumer.Option
	partitions, nodes int
	mayRepeat         int

	*cluster
	sheet  *workloads.Sheet
	random *rand.Rand
	// These three have an element for each partition.
	appendedAt [][]time.Duration
	next       []uint64
	running    []int

	isHeld                                  bool // calls wait while it is set
	waiting, repeats, overlaps, largestPage int
	cancelled                               int // calls whose context ended while they ran
}

func (m mailer) add(name string, script func(*mailer)) {
	workloadTable.Add(name, func(sheet *workloads.Sheet) error {
		run := m
		run.sheet = sheet
		return run.find(script)
	})
}

func (m *mailer) find(script func(*mailer)) error {
	kinds := func(int) []ringactor.Kind {
		return []ringactor.Kind{consumer.New("mailer", "orders", m.handle, m.options...)}
	}
	return testkit.Find(scripted(testkit.Scenario{Nodes: m.nodes, KindsOf: kinds}, func(c *cluster) {
		m.cluster = c
		m.random = rand.New(rand.NewPCG(1, 2))
		m.partitions = cmp.Or(m.partitions, 1)
		m.appendedAt = make([][]time.Duration, m.partitions)
		m.next = make([]uint64, m.partitions)
		m.running = make([]int, m.partitions)
		c.create("orders", topic.Config{Partitions: m.partitions, ReplicationFactor: len(c.Nodes())})
		c.sleep(10 * time.Second)
		script(m)
		c.check(m.repeats <= m.mayRepeat, "%d effects were repeated", m.repeats)
		c.check(m.overlaps == 0 || m.mayRepeat > 0, "%d calls began while another ran", m.overlaps)
		m.sheet.Cost("repeated effects", float64(m.repeats))
	}), 1)
}

func (m *mailer) handle(ctx context.Context, _ ringactor.Node, page topiclog.Page) error {
	p := page.Partition
	m.overlaps += m.running[p]
	m.running[p]++
	defer func() {
		m.running[p]--
		if ctx.Err() != nil {
			m.cancelled++
		}
	}()
	m.largestPage = max(m.largestPage, len(page.Events))
	if m.ignoresContext {
		ctx = context.WithoutCancel(ctx)
	}
	for m.isHeld && work(ctx, 10*time.Millisecond) == nil {
	}
	percent := time.Duration(100)
	if m.varies {
		percent += time.Duration(m.random.IntN(401))
	}
	if err := work(ctx, m.perCall*percent/100); err != nil {
		return err
	}
	for _, event := range page.Events {
		if err := work(ctx, m.perEvent*percent/100); err != nil {
			return err
		}
		if event.Offset < m.next[p] {
			m.repeats++
			continue
		}
		m.check(event.Offset == m.next[p], "an event was left out")
		m.next[p]++
		m.waiting--
		m.sheet.Callers("events").Add(nil, m.appendedAt[p][event.Offset], m.Now())
	}
	return nil
}

func work(ctx context.Context, d time.Duration) error {
	if d == 0 {
		return nil
	}
	return testkit.Sleep(ctx, d)
}

// order appends events in one batch.
func (m *mailer) order(partition, count, size int) {
	m.waiting += count
	m.appendedAt[partition] = append(m.appendedAt[partition], slices.Repeat([]time.Duration{m.Now()}, count)...)
	event := make([]byte, size)
	_, err := m.logs(m.Node(1)).Append(m.ctx, "orders", uint32(partition), slices.Repeat([][]byte{event}, count)...)
	m.must(err)
}

func (m *mailer) catchesUp(limit time.Duration) {
	for until := m.Now() + limit; m.waiting > 0 && m.Now() < until && m.ctx.Err() == nil; {
		m.sleep(100 * time.Millisecond)
	}
	m.check(m.waiting == 0, "%d events still wait after %v, and %d effects were repeated", m.waiting, limit, m.repeats)
}

func backlogOf(count int, limit time.Duration) func(*mailer) {
	return func(m *mailer) {
		for left := count; left > 0; left -= 50_000 {
			m.order(0, min(left, 50_000), 16)
		}
		m.catchesUp(limit)
	}
}

// backlogUnderLoad uses 70 % of the capacity for new events, so the rest needs 333 seconds for the backlog.
func backlogUnderLoad(m *mailer) {
	m.order(0, 2000, 16)
	for range 340 {
		m.order(0, 14, 16)
		m.sleep(time.Second)
	}
	m.catchesUp(time.Second)
}

// steadyLoad appends at a rate that the consumer can only keep up with in large pages.
func steadyLoad(perSecond, seconds int) func(*mailer) {
	return func(m *mailer) {
		for range 2 * seconds {
			m.order(0, perSecond/2, 16)
			m.sleep(500 * time.Millisecond)
		}
		m.catchesUp(20 * time.Second)
	}
}

// burstAfterTrickle first gives the consumer no chance to try larger pages.
func burstAfterTrickle(m *mailer) {
	for range 40 {
		m.order(0, 1, 16)
		m.sleep(3 * time.Second)
	}
	backlogOf(20_000, 30*time.Second)(m)
}

func threeElections(m *mailer) {
	m.order(0, 400, 16)
	for range 3 {
		m.sleep(3500 * time.Millisecond)
		m.elect("orders", m.follower("orders"))
	}
	m.catchesUp(11 * time.Second)
}

func rollingRestart(m *mailer) {
	for p := range m.partitions {
		m.order(p, int(50*time.Second/m.perEvent), 16)
	}
	for _, n := range m.Nodes() {
		m.sleep(2500 * time.Millisecond)
		m.now(func() { n.Leave(30 * time.Second) })
		m.await("the node stops", 8*time.Second, func() bool { return !n.Up() })
		m.restart(n)
		m.awaitInSync("orders", time.Minute)
	}
	m.catchesUp(3 * time.Minute)
}

// restartAfterStall lets a call with a single event hang while a backlog builds up. That must not pass for a high fixed cost,
// because the larger pages wouldn't fit into a handover.
func restartAfterStall(m *mailer) {
	backlogOf(100, 10*time.Second)(m)
	usual := m.largestPage
	m.isHeld = true
	m.order(0, 1, 16)
	m.sleep(20 * time.Second)
	m.order(0, 600, 16)
	m.isHeld = false
	m.sleep(5 * time.Second)
	n := m.leader("orders")
	m.now(func() { n.Leave(30 * time.Second) })
	m.await("the node stops", 8*time.Second, func() bool { return !n.Up() })
	m.restart(n)
	m.catchesUp(time.Minute)
	m.check(m.largestPage == usual, "pages have grown from %d events to %d, and %d effects were repeated", usual, m.largestPage, m.repeats)
}

// longHandovers moves a partition and stops a node, each soon after a call has begun.
func longHandovers(m *mailer) {
	for p := range m.partitions {
		m.order(p, 4, 16)
	}
	m.sleep(time.Second)
	m.elect("orders", m.follower("orders"))
	m.sleep(14 * time.Second)
	n := m.leader("orders")
	m.now(func() { n.Leave(30 * time.Second) })
	m.await("the node stops", 20*time.Second, func() bool { return !n.Up() })
	m.catchesUp(time.Minute)
	m.check(m.cancelled == 0, "%d calls were cancelled", m.cancelled)
}

// killedConsumer is the opposite of a planned move: the successor has nobody to wait for.
func killedConsumer(m *mailer) {
	m.order(0, 200, 16)
	m.sleep(3500 * time.Millisecond)
	m.crash(m.leader("orders"))
	began, before := m.Now(), m.repeats-m.waiting
	m.await("the successor begins", 4*time.Second, func() bool { return m.repeats-m.waiting > before })
	m.sheet.Callers("successor").Add(nil, began, m.Now())
	m.catchesUp(10 * time.Second)
}

func trickleWithEntries(limit uint64) func(*mailer) {
	return func(m *mailer) {
		const kind = consumer.KindPrefix + "mailer"
		table := m.View().Table()
		group := table.Kind(kind).Group(table.KindPartition(kind, 0)).Name()
		before := m.Node(1).Disk().State(group).LastIndex
		for i := range 500 {
			m.order(i%m.partitions, 1, 16)
			m.sleep(5 * time.Millisecond)
		}
		m.sleep(1100 * time.Millisecond)
		entries := m.Node(1).Disk().State(group).LastIndex - before
		m.check(entries <= limit, "500 events took %d Raft entries", entries)
		m.sheet.Cost("Raft entries", float64(entries))
		d, err := consumer.Describe(m.ctx, m.Node(1), "mailer")
		m.check(err == nil && d.Lag == 0, "got %+v and the error %v, want all cursors at the end", d, err)
	}
}

// smallPages reads large batches in more partitions than the node has room for in its cache of batches.
func smallPages(m *mailer) {
	m.isHeld = true
	for p := range m.partitions {
		m.order(p, 300, 1000)
	}
	before := m.readBytes
	m.isHeld = false
	m.catchesUp(20 * time.Second)
	read := m.readBytes - before
	m.check(read <= 3*12e6 && m.largestPage == 4, "%d bytes were read for 12 MB, in pages of up to %d events", read, m.largestPage)
	m.sheet.Cost("bytes read", float64(read))
}

// tinyEvents measures the heap while each partition is in a call, and has fetched as much as it may.
func tinyEvents(m *mailer) {
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	m.isHeld = true
	for p := range m.partitions {
		m.order(p, 1, 16)
		m.sleep(10 * time.Millisecond)
		for range 12 {
			m.order(p, 5000, 16)
		}
	}
	before := heap()
	m.perCall = 2 * time.Second
	m.isHeld = false
	m.sleep(3 * time.Second)
	held := heap() - before
	m.check(held <= 64<<20, "the pages hold %d MiB", held>>20)
	m.perCall = 0
	m.catchesUp(5 * time.Second)
}
