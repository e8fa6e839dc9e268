//go:build long

package drawn

import (
	"math"
	"math/rand/v2"
	"strconv"
	"time"
)

const (
	ms     = time.Millisecond
	second = time.Second
	// maxAppend is a little less than one append may have.
	maxAppend = 1_000_000
)

// draw returns the mix of a seed. Moving bytes is what costs the simulator time, so most rates are low, and links and
// disks are drawn in proportion to them.
func draw(seed uint64) Mix {
	d := drawing{Rand: Random(seed, "mix"), Mix: Mix{Seed: seed}}
	d.Topic = Topic{Partitions: oneOf(d.Rand, 1, 1, 2, 4, 6), Replicas: oneOf(d.Rand, 1, 2, 3, 3, 3, 3), IsSpread: d.chance(0.3)}
	switch percent := d.IntN(100); {
	case percent < 25:
		d.steadyWriters()
	case percent < 33:
		d.periodicBursts()
	case percent < 50:
		d.unevenMachines()
	case percent < 66:
		d.burstAfterIdleness()
	case percent < 73:
		d.stalledConsumer()
	case percent < 96:
		d.slowConsumer()
	default:
		d.bulkImport()
	}
	syncTime := oneOf(d.Rand, ms/5, ms, ms, 4*ms)
	for i := range d.Disks {
		d.Disks[i].SyncTime = syncTime
	}
	d.Links.Jitter = oneOf(d.Rand, 0, d.Links.RoundTrip/50, d.Links.RoundTrip/10)
	d.Links.Loss = oneOf(d.Rand, 0, 0, 0, 0.001)
	if d.Links.RoundTrip <= 2*ms {
		d.Links.Detour = oneOf(d.Rand, 0, 0, 80*ms)
	}
	d.restartOnlyIdleNodes()
	return d.Mix
}

type drawing struct {
	*rand.Rand
	Mix
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func (d *drawing) chance(p float64) bool { return d.Float64() < p }

func (d *drawing) node() int { return 1 + d.IntN(Nodes) }

// between gives each order of magnitude the same chance.
func (d *drawing) between(least, most float64) float64 {
	return least * math.Pow(most/least, d.Float64())
}

func (d *drawing) duration(least, most time.Duration) time.Duration {
	return time.Duration(d.between(float64(least), float64(most))).Round(least / 10)
}

// steadyWriters offers between a trickle and more than the links or the disks can take.
func (d *drawing) steadyWriters() {
	until := d.duration(7*second, 10*second)
	d.Lasts = until + 2*second
	rate := d.between(400e3, 2.5e6)
	if d.chance(0.2) {
		rate = d.between(5e3, 400e3)
	}
	d.Links.RoundTrip = oneOf(d.Rand, ms/2, 2*ms, 20*ms, 40*ms, 80*ms, 150*ms)
	d.Links.Rate = int(max(rate, 200e3) * oneOf(d.Rand, 0.65, 1.4, 3, 10, 50, 50))
	d.machines(rate)
	d.writers(rate, until)
	d.bystanders(until)
	for range oneOf(d.Rand, 0, 0, 1, 1, 2) {
		d.hiccup(d.duration(second, until-2*second))
	}
	if d.chance(0.25) {
		d.retention(rate, d.duration(2*second, 5*second))
	}
}

// unevenMachines has wide links, so that processors or disks are the bottleneck.
func (d *drawing) unevenMachines() {
	d.Topic.Replicas = Nodes
	d.Links = Links{RoundTrip: oneOf(d.Rand, ms/2, 2*ms, 2*ms, 20*ms), Rate: 125e6}
	rate, until := d.between(2e6, 5e6), d.duration(7*second, 9*second)
	if d.chance(0.6) {
		d.pauses(100*ms, oneOf(d.Rand, 50*ms, 70*ms, 70*ms, 80*ms))
	} else {
		rate, until = rate/2, until*3/2
		d.slowDisks(rate)
	}
	d.Lasts = until + second
	d.writers(rate, until)
	d.bystanders(until)
}

// bulkImport is rare, because it is costly: only real rates reach the limits that the product has in megabytes.
func (d *drawing) bulkImport() {
	rate, until := d.between(15e6, 18e6), d.duration(16*second, 19*second)
	d.Lasts = until + second
	d.Topic = Topic{Partitions: oneOf(d.Rand, 4, 6), Replicas: Nodes}
	d.Links = Links{RoundTrip: oneOf(d.Rand, ms/2, 2*ms), Rate: 125e6}
	if d.chance(0.6) {
		d.Disks[Nodes-1] = Disk{Rate: int(rate * d.between(0.42, 0.5)), IsInOrder: d.chance(0.6), IsTooSlow: true}
	} else { // the leader and a follower rarely run at the same time
		// QUIC's window grows with the round trips that pauses cause. The simulated one grows only with the link.
		d.Links = Links{RoundTrip: 2 * ms, Rate: 2e9}
		pause := oneOf(d.Rand, 70*ms, 80*ms)
		d.Pauses = []Pauses{{Node: 1, For: pause, Every: 100 * ms}, {Node: 2, From: d.duration(40*ms, 60*ms), For: pause, Every: 100 * ms}}
	}
	size := int(d.between(300e3, maxAppend))
	d.Appenders = &Writer{Node: 1, Until: until, Calls: int(rate*until.Seconds()) / size, Events: 1, Size: size, Timeout: oneOf(d.Rand, 10*second, 30*second)}
	d.quiet(until*2/3, until) // once the cluster has had time to react
}

// burstAfterIdleness writes for a while, often up to a hiccup, then rests, and then sends a burst that the links could carry in time.
func (d *drawing) burstAfterIdleness() {
	until := d.duration(2*second, 3*second)
	d.Links.RoundTrip = oneOf(d.Rand, 2*ms, 20*ms, 40*ms, 80*ms, 80*ms, 150*ms)
	d.Links.Rate = int(d.between(2e6, 15e6))
	d.machines(float64(d.Links.Rate))
	d.writers(d.between(300e3, 1.5e6), until)
	if d.chance(0.5) {
		d.Hiccups = append(d.Hiccups, Hiccup{Trouble: oneOf(d.Rand, NarrowLinks, LongLinks), Node: 1, At: until - second, For: d.duration(second, 2*second)})
	} else if d.chance(0.5) {
		d.hiccup(until - second)
	}
	at, timeout := until+d.duration(3*second, 15*second), oneOf(d.Rand, second, 2*second, 2*second, 5*second)
	bytes := min(float64(d.Links.Rate)*timeout.Seconds()*d.between(0.2, 0.6), 6e6)
	calls := max(int(d.between(8, 60)), int(bytes/maxAppend)+1)
	d.Burst = &Writer{Node: oneOf(d.Rand, 1, d.node()), From: at, Until: at + ms, Calls: calls, Events: 1, Size: int(bytes) / calls, Timeout: timeout}
	d.Lasts = at + timeout + second
	d.bystanders(at + timeout)
}

// periodicBursts sends bursts that the links can carry in time, as a batch job does. They usually follow a surge that the links can't carry.
func (d *drawing) periodicBursts() {
	rate := d.between(800e3, 2.5e6)
	d.Topic.Replicas = Nodes
	d.Topic.IsSpread = false // so that the links of one leader carry everything
	d.Links = Links{RoundTrip: oneOf(d.Rand, 2*ms, 20*ms, 20*ms, 40*ms, 80*ms), Rate: int(rate)}
	d.machines(0)

	node := oneOf(d.Rand, 1, d.node())
	timeout := oneOf(d.Rand, second, 2*second, 2*second, 3*second)
	calls := int(d.between(20, 80))
	size := int(rate*timeout.Seconds()*d.between(0.35, 0.6)) / calls
	surge := d.duration(2*timeout, 3*timeout)
	load := oneOf(d.Rand, 0.5, 1.5, 2, 2)
	d.Appenders = &Writer{Node: node, Until: surge, Calls: int(load*rate*surge.Seconds()) / size, Events: 1, Size: size, Timeout: timeout}

	const repeats = 5
	at := surge + timeout
	period := d.duration(timeout, timeout*5/2)
	d.Burst = &Writer{Node: node, From: at, Until: at + ms, Repeats: repeats, Period: period, Calls: calls, Events: 1, Size: size, Timeout: timeout}
	d.Lasts = at + repeats*period + timeout + second
	if d.chance(0.5) {
		d.quiet(0, at+repeats*period)
	}
}

// stalledConsumer easily keeps up until one call hangs. A backlog builds up meanwhile, and a deployment often comes before it is gone.
func (d *drawing) stalledConsumer() {
	d.Topic = Topic{Partitions: oneOf(d.Rand, 1, 1, 2), Replicas: Nodes}
	d.Links = Links{RoundTrip: oneOf(d.Rand, ms/2, 2*ms, 20*ms), Rate: 12e6}
	d.machines(0)
	c := &Consumer{
		PerCall: oneOf(d.Rand, 0, 0, 20*ms, 200*ms), PerEvent: d.duration(20*ms, 100*ms), Variation: oneOf(d.Rand, Constant, Constant, Fivefold, Outliers),
		Timeout: time.Minute, PageBytes: 1 << 20, StallAt: d.duration(5*second, 10*second), StallFor: d.duration(5*second, 30*second),
	}
	d.Consumer = c

	node := oneOf(d.Rand, 2, 3)
	resumesAt := c.StallAt + c.StallFor
	backlog := d.duration(15*second, 30*second)
	until := resumesAt + backlog
	d.Lasts = until + 20*second
	d.Appenders = &Writer{Node: node, Until: until, Calls: int(until.Seconds() * d.between(1, 3)), Events: 1, Size: 50, Timeout: 30 * second}
	d.Burst = &Writer{Node: node, From: resumesAt - second, Until: resumesAt, Calls: d.Topic.Partitions, Events: int(backlog / c.PerEvent), Size: 50, Timeout: 30 * second}
	if d.chance(0.8) {
		d.restart(1, resumesAt+d.duration(2*second, 10*second))
	}
}

// slowConsumer has small events and a long life, because its function is the bottleneck.
func (d *drawing) slowConsumer() {
	until := d.duration(40*second, 60*second)
	d.Lasts = until + 10*second
	d.Topic.Partitions = min(d.Topic.Partitions, 4)
	d.Links = Links{RoundTrip: oneOf(d.Rand, ms/2, 2*ms, 20*ms, 80*ms), Rate: 12e6}
	d.machines(0)

	perSecond := d.between(5, 1000)
	c := &Consumer{Variation: oneOf(d.Rand, Constant, Fivefold, Fivefold, Outliers, SlowSpell), PageBytes: oneOf(d.Rand, 1<<20, 1<<20, 1<<20, 64<<10)}
	hasFixedCost := d.chance(0.65)
	if hasFixedCost {
		c.PerCall = d.duration(100*ms, 4*second)
	}
	if !hasFixedCost || d.chance(0.4) {
		utilization := d.between(0.1, 1.2)
		c.PerEvent = time.Duration(utilization * float64(d.Topic.Partitions) / perSecond * float64(second)).Round(time.Microsecond)
	}
	c.Timeout = max(oneOf(d.Rand, 2*second, 10*second, time.Minute, time.Minute), 6*(c.PerCall+c.PerEvent))
	d.Consumer = c

	calls, size := int(until.Seconds()*d.between(1, 3)), int(d.between(16, 100))
	events := max(int(perSecond*until.Seconds())/calls, 1)
	d.Appenders = &Writer{Node: d.node(), Until: until, Calls: calls, Events: events, Size: size, Timeout: 30 * second}
	if d.chance(0.4) { // a backlog, or a peak
		at := oneOf(d.Rand, 0, until/3)
		d.Burst = &Writer{Node: d.node(), From: at, Until: at + ms, Calls: 12, Events: int(perSecond*d.between(5, 30))/12 + 1, Size: size, Timeout: 30 * second}
	}
	for range oneOf(d.Rand, 0, 0, 1, 2) {
		d.hiccup(d.duration(5*second, until-10*second))
	}
	if d.chance(0.2) {
		d.retention(perSecond*float64(size), d.duration(15*second, 40*second))
	}
	if d.chance(0.25) {
		c.StallAt = d.duration(second, until/2)
		c.StallFor = d.duration(2*second, 20*second)
	}
	if d.chance(0.4) {
		d.restart(oneOf(d.Rand, 1, d.node()), d.duration(10*second, until-10*second))
	}
}

// machines draws disks and processors, which are usually quick. With a rate of 0 no disk has a limit.
func (d *drawing) machines(rate float64) {
	if rate > 0 && d.chance(0.3) {
		d.slowDisks(rate)
	}
	if d.chance(0.3) {
		d.pauses(oneOf(d.Rand, 100*ms, 500*ms), oneOf(d.Rand, 30*ms, 50*ms, 70*ms))
	}
}

// slowDisks limits the disk of the last replica, or all disks, to somewhat less or more than a rate.
func (d *drawing) slowDisks(rate float64) {
	limit := max(rate, 200e3) * oneOf(d.Rand, 0.5, 0.65, 0.65, 1.5, 4)
	isInOrder := d.chance(0.6)
	for _, n := range oneOf(d.Rand, []int{d.Topic.Replicas}, []int{d.Topic.Replicas}, []int{1, 2, 3}) {
		d.Disks[n-1] = Disk{Rate: int(limit), IsInOrder: isInOrder, IsTooSlow: limit < rate}
	}
}

func (d *drawing) pauses(every, pause time.Duration) {
	isIrregular := d.chance(0.3)
	for _, n := range oneOf(d.Rand, []int{d.node()}, []int{1, 2}, []int{1, 3}, []int{1, 2, 3}) {
		d.Pauses = append(d.Pauses, Pauses{Node: n, For: pause, Every: every, From: time.Duration(d.Int64N(int64(every))).Truncate(ms), IsIrregular: isIrregular})
	}
}

// writers divides a rate among appenders and a producer.
func (d *drawing) writers(rate float64, until time.Duration) {
	bytes := rate * until.Seconds()
	ofProducer := oneOf(d.Rand, 0, 0, 0.5, 1, 1)
	if ofProducer < 1 {
		calls := int(until.Seconds() * d.between(4, 40))
		events := oneOf(d.Rand, 1, 1, 10)
		d.Appenders = &Writer{
			Node: oneOf(d.Rand, 1, d.node()), Until: until, Calls: calls, Events: events, Size: max(int(bytes*(1-ofProducer))/calls/events, 16),
			Timeout: oneOf(d.Rand, second, 2*second, 2*second, 5*second, 30*second), MaxOpen: oneOf(d.Rand, 0, 0, 0, 1, 8),
		}
	}
	if ofProducer > 0 {
		calls := int(until.Seconds() * d.between(10, 50))
		events := oneOf(d.Rand, 1, 4, 30)
		d.Producer = &Writer{Node: oneOf(d.Rand, 1, d.node()), Until: until, Calls: calls, Events: events, Size: max(int(bytes*ofProducer)/calls/events, 16)}
	}
}

// bystanders draws the callers that share the cluster with the writers.
func (d *drawing) bystanders(until time.Duration) {
	if d.chance(0.6) {
		d.quiet(oneOf(d.Rand, 0, 0, until/2), until)
	}
	if d.chance(0.35) {
		d.Readers = &Readers{Node: oneOf(d.Rand, Nodes, d.node()), From: oneOf(d.Rand, 0, 0, until/3)}
	} else if d.chance(0.2) {
		d.Consumer = &Consumer{PerCall: d.duration(ms, 200*ms), Variation: Fivefold, Timeout: time.Minute, PageBytes: 1 << 20}
	}
}

func (d *drawing) quiet(from, until time.Duration) {
	d.Quiet = &Writer{Node: oneOf(d.Rand, 1, d.node()), From: from, Until: until, Calls: 40, Events: 1, Size: 100, Timeout: oneOf(d.Rand, 2*second, 5*second)}
}

func (d *drawing) hiccup(at time.Duration) {
	trouble := oneOf(d.Rand, NarrowLinks, LongLinks, HeldLinks, StalledDisk, Paused, Election, Restart)
	d.Hiccups = append(d.Hiccups, Hiccup{Trouble: trouble, Node: d.node(), At: at, For: d.duration(200*ms, 1500*ms)})
}

func (d *drawing) restart(node int, at time.Duration) {
	d.Hiccups = append(d.Hiccups, Hiccup{Trouble: Restart, Node: node, At: at, For: d.duration(500*ms, 5*second)})
}

// retention keeps about what is written in some time.
func (d *drawing) retention(rate float64, keeps time.Duration) {
	if d.chance(0.5) {
		d.Topic.Settings = map[string]string{"log.max_age": keeps.Round(second).String()}
		return
	}
	kib := int(rate*keeps.Seconds())/d.Topic.Partitions>>10 + 1
	d.Topic.Settings = map[string]string{"log.max_bytes": strconv.Itoa(kib) + "KiB"}
}

// restartOnlyIdleNodes turns a restart into an election if callers would end with the node, or if it has restarted before.
func (d *drawing) restartOnlyIdleNodes() {
	var isNeeded [Nodes + 1]bool
	for _, w := range []*Writer{d.Appenders, d.Producer, d.Burst, d.Quiet} {
		if w != nil {
			isNeeded[w.Node] = true
		}
	}
	if d.Readers != nil {
		isNeeded[d.Readers.Node] = true
	}
	for i, h := range d.Hiccups {
		if h.Trouble == Restart && isNeeded[h.Node] {
			d.Hiccups[i].Trouble = Election
		}
		isNeeded[h.Node] = true
	}
}
