package slowness

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const ms = time.Millisecond

// cluster has a judge for each node. The nodes are counted from 0.
type cluster struct {
	judges    []Judge
	inquiries int
	changes   int // of verdicts
}

// condition changes the sample of a healthy node.
type condition func(node uint64, round int, s *Sample)

func healthy(uint64, int, *Sample) {}

func (c *cluster) run(rounds int, change condition) {
	for round := range rounds {
		for id := range uint64(len(c.judges)) {
			s, peers := Sample{Lateness: ms, Used: 50 * ms, Syncs: 100, SyncTime: 4 * ms, Written: 10_000, Calls: 20}, Peers{}
			for peer := range uint64(len(c.judges)) {
				if peer == id {
					continue
				}
				s.Links = append(s.Links, Link{Peer: peer, RoundTrip: 2 * ms, Sent: 100, Bytes: 10_000})
				if peers.Witnesses = append(peers.Witnesses, peer); c.judges[peer].isSlow() {
					peers.Slow = append(peers.Slow, peer)
				}
			}
			change(id, round, &s)
			s.DiskBusy = min(time.Duration(s.Syncs)*s.SyncTime, time.Second)
			s.Syncs = min(s.Syncs, int(time.Second/max(s.SyncTime, ms))+1)
			j := &c.judges[id]
			before := j.Verdict().Cause
			for _, witness := range j.Round(s, func() Peers { return peers }).Witnesses {
				c.inquiries++
				t := c.judges[witness].Testify(id)
				t.Witness = witness
				j.Hear(t)
			}
			if j.Verdict().Cause != before {
				c.changes++
			}
		}
	}
}

func onFirst(change func(round int, s *Sample)) condition {
	return func(node uint64, round int, s *Sample) {
		if node == 0 {
			change(round, s)
		}
	}
}

func onLinks(which func(a, b uint64) bool, change func(*Link)) condition {
	return func(node uint64, _ int, s *Sample) {
		for i := range s.Links {
			if which(node, s.Links[i].Peer) {
				change(&s.Links[i])
			}
		}
	}
}

func ofFirst(a, b uint64) bool { return a == 0 || b == 0 }
func ofAll(_, _ uint64) bool   { return true }
func delayed(l *Link)          { l.RoundTrip = 60 * ms }
func lossy(l *Link)            { l.Lost = 5 }

var slowDisk = onFirst(func(_ int, s *Sample) { s.SyncTime = 90 * ms })

func TestVerdicts(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, test := range []struct {
		name   string
		change condition
		want   Cause
	}{
		{"slow disk", slowDisk, Disk},
		{"stalling disk", onFirst(func(round int, s *Sample) { s.SyncTime += time.Duration(round%2) * 300 * ms }), Disk},
		{"disk around the floor", onFirst(func(round int, s *Sample) { s.SyncTime = time.Duration(25-round/100%2*7) * ms }), Disk},
		{"starved", onFirst(func(_ int, s *Sample) { s.Lateness, s.SyncTime = 60*ms, 100*ms }), Processor},
		{"slow links", onLinks(ofFirst, delayed), Delay},
		{"lossy links", onLinks(ofFirst, lossy), Loss},

		{"below the floor", onFirst(func(_ int, s *Sample) { s.SyncTime, s.Lateness = 19*ms, 0 }), ""},
		{"rare stalls", onFirst(func(round int, s *Sample) { s.SyncTime += time.Duration(round%20/15) * time.Second }), ""},
		{"one bad link", onLinks(func(a, b uint64) bool { return a+b == 1 }, func(l *Link) { delayed(l); lossy(l) }), ""},
		{"all disks slow", func(_ uint64, _ int, s *Sample) { s.SyncTime = 90 * ms }, ""},
		{"all disks erratic", func(_ uint64, _ int, s *Sample) { s.SyncTime += time.Duration(random.IntN(3)/2) * 300 * ms }, ""},
		{"all starved", func(_ uint64, _ int, s *Sample) { s.Lateness = 60 * ms }, ""},
		{"all links slow", onLinks(ofAll, delayed), ""},
		{"all links lossy", onLinks(ofAll, func(l *Link) { l.Lost = random.Uint64N(5) }), ""},
		{"busy processor", onFirst(func(_ int, s *Sample) { s.Lateness, s.SyncTime, s.Used = 60*ms, 100*ms, 900*ms }), ""},
		{"busy disk", onFirst(func(_ int, s *Sample) { s.SyncTime, s.Written = 90*ms, 100<<20 }), ""},
		{"busy links", onLinks(ofFirst, func(l *Link) { delayed(l); lossy(l); l.Bytes = 10 << 20 }), ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			for _, nodes := range []int{3, 7} {
				c, changes := cluster{judges: make([]Judge, nodes)}, min(len(test.want), 1)
				c.run(window, healthy)
				for _, rounds := range []int{window, 300} {
					c.run(rounds, test.change)
					if got := c.judges[0].Verdict(); got.Cause != test.want || c.changes != changes {
						t.Fatalf("%d nodes, %d rounds: %+v after %d changes, want %q", nodes, rounds, got, c.changes, test.want)
					}
				}
				c.run(window+minProbation, healthy)
				if c.changes != 2*changes {
					t.Errorf("%d nodes: %d changes after the fault has ended", nodes, c.changes)
				}
			}
		})
	}
}

func TestNobodyIsAskedWithoutAReason(t *testing.T) {
	for name, change := range map[string]condition{
		"healthy":         healthy,
		"always far away": onLinks(ofFirst, delayed),
		"idle":            onFirst(func(_ int, s *Sample) { s.Syncs, s.Lateness = 0, time.Second }),
	} {
		c := cluster{judges: make([]Judge, 3)}
		c.run(100, change)
		if c.inquiries != 0 {
			t.Errorf("%s: %d inquiries", name, c.inquiries)
		}
	}
}

func both(a, b condition) condition {
	return func(node uint64, round int, s *Sample) {
		a(node, round, s)
		b(node, round, s)
	}
}

func syncs(times ...time.Duration) condition {
	return func(node uint64, _ int, s *Sample) {
		if int(node) < len(times) {
			s.SyncTime = times[node] * ms
		}
	}
}

func TestLoadExcusesOnlyWhatItCanHaveCaused(t *testing.T) {
	traffic := func(bytes uint64) condition { return onLinks(ofFirst, func(l *Link) { l.Bytes = bytes }) }
	use := func(d time.Duration) condition { return onFirst(func(_ int, s *Sample) { s.Used = d }) }
	starved, slowLinks := onFirst(func(_ int, s *Sample) { s.Lateness = 60 * ms }), onLinks(ofFirst, delayed)
	idle := onFirst(func(_ int, s *Sample) { s.Syncs = 0 })
	for name, test := range map[string]struct {
		before, then condition
		want         Cause
	}{
		"the same traffic":           {traffic(5 << 20), both(traffic(5<<20), slowLinks), Delay},
		"the same traffic, and loss": {traffic(5 << 20), both(traffic(5<<20), onLinks(ofFirst, lossy)), Loss},
		"more traffic":               {traffic(2 << 20), both(traffic(5<<20), slowLinks), ""},
		"heavy traffic":              {traffic(50 << 20), both(traffic(50<<20), slowLinks), ""},
		"what is left of it":         {traffic(50 << 20), both(traffic(20<<20), slowLinks), Delay},
		"the same use":               {use(150 * ms), both(use(150*ms), starved), Processor},
		"a container's limit":        {use(150 * ms), both(use(250*ms), starved), ""},
		"heavy use":                  {use(900 * ms), both(use(900*ms), starved), ""},
		"starved while it was idle":  {both(idle, starved), both(use(250*ms), starved), Processor},
	} {
		c := cluster{judges: make([]Judge, 3)}
		c.run(window, test.before)
		if c.run(2*window, test.then); c.judges[0].Verdict().Cause != test.want {
			t.Errorf("%s: got %+v, want %q", name, c.judges[0].Verdict(), test.want)
		}
	}
}

func TestTwoOfThreeNodesAreSlow(t *testing.T) {
	for name, test := range map[string]struct {
		first, then condition
		want        Cause
	}{
		"one after the other": {syncs(4, 25), syncs(90, 25), Disk},
		"at the same time":    {healthy, syncs(90, 25), Disk},
		"equally":             {healthy, syncs(90, 90), ""}, // a majority waits for one of them anyway
		"for other reasons":   {syncs(4, 90), both(syncs(4, 90), onLinks(ofFirst, delayed)), Delay},
	} {
		c := cluster{judges: make([]Judge, 3)}
		c.run(40, test.first)
		if c.run(window, test.then); c.judges[0].Verdict().Cause != test.want || c.judges[2].isSlow() {
			t.Errorf("%s: got %+v and %+v, want %q and none", name, c.judges[0].Verdict(), c.judges[2].Verdict(), test.want)
		}
	}
}

func TestASlowNodeYieldsOnlyIfCallersGain(t *testing.T) {
	regions := onLinks(ofAll, func(l *Link) { l.RoundTrip = 60 * ms })
	callsOn := func(id uint64) condition {
		return both(regions, func(node uint64, _ int, s *Sample) {
			if node != id {
				s.Calls = 0
			}
		})
	}
	busy := func(_ uint64, _ int, s *Sample) { s.Used = 600 * ms }
	slowLinks := onLinks(ofFirst, func(l *Link) { l.RoundTrip = 260 * ms })
	for name, test := range map[string]struct {
		cluster, trouble condition
		want             bool
	}{
		"a disk between zones":             {healthy, syncs(25), true},
		"the same disk between regions":    {callsOn(1), syncs(25), false},
		"a slower one":                     {callsOn(1), syncs(60), true},
		"that one near its callers":        {callsOn(0), syncs(60), false},
		"a very slow one near its callers": {callsOn(0), syncs(200), true},
		"links":                            {regions, slowLinks, true},
		"links near their callers":         {callsOn(0), slowLinks, false},
		"peers without room":               {busy, syncs(90), false},
		"a disk that is worse than that":   {busy, syncs(900), true},
	} {
		c := cluster{judges: make([]Judge, 3)}
		c.run(window, test.cluster)
		c.run(2*window, both(test.cluster, test.trouble))
		if got := c.judges[0].Verdict(); got.Cause == "" || got.Yields() != test.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestRelapsesDoubleTheProbation(t *testing.T) {
	c := cluster{judges: make([]Judge, 3)}
	var got []int
	for _, pause := range []int{0, 0, 0, 0, 0, 0, 0, relapseWithin} {
		c.run(pause, healthy)
		c.run(window, slowDisk)
		c.run(window-often, healthy)
		rounds := 0
		for ; c.judges[0].isSlow(); rounds++ {
			c.run(1, healthy)
		}
		got = append(got, rounds)
	}
	if want := []int{30, 60, 120, 240, 480, 960, 960, 30}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOnlyWitnessesAreHeard(t *testing.T) {
	var j Judge
	for range 2 * window {
		j.Round(Sample{Syncs: 1, SyncTime: time.Second}, func() Peers { return Peers{Witnesses: []uint64{1, 2}} })
		for _, from := range []uint64{1, 1, 3, 4} {
			j.Hear(Testimony{Witness: from, SyncTime: ms, Written: 1})
		}
	}
	if j.isSlow() {
		t.Errorf("one witness has caused %+v", j.Verdict())
	}
}

// All nodes become slow at once, but only the first has enough work to notice it soon.
func TestOldMeasurementsConvictNobody(t *testing.T) {
	for name, change := range map[string]condition{
		"disk": func(node uint64, _ int, s *Sample) {
			if s.SyncTime = 90 * ms; node > 0 {
				s.Syncs, s.SyncTime, s.Written = 0, 0, 0
			}
		},
		"delay": func(node uint64, round int, s *Sample) {
			onLinks(ofAll, func(l *Link) { l.Sent, l.RoundTrip = 1, time.Duration(2+round)*ms })(node, round, s)
			onLinks(ofFirst, func(l *Link) { l.Sent, l.RoundTrip = 100, 60*ms })(node, round, s)
		},
		"loss": func(node uint64, round int, s *Sample) {
			onLinks(ofAll, func(l *Link) { l.Sent, l.Lost = 10, 1 })(node, round, s)
			onLinks(ofFirst, func(l *Link) { l.Sent, l.Lost = 1000, 100 })(node, round, s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := cluster{judges: make([]Judge, 3)}
			c.run(window, healthy)
			if c.run(2*window, change); c.changes > 0 {
				t.Errorf("the verdict is %+v", c.judges[0].Verdict())
			}
		})
	}
}
