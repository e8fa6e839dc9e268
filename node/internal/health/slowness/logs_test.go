package slowness

import (
	"math/rand/v2"
	"testing"
	"time"
)

// logs gives the logs of the first node one load, and those of the others another.
func logs(first, others DiskSample) condition {
	return func(node uint64, _ int, s *Sample) {
		s.Logs = others
		if node == 0 {
			s.Logs = first
		}
	}
}

func load(count int, each time.Duration, kilobytes uint64) DiskSample {
	return DiskSample{Syncs: count, SyncTime: each, Busy: time.Duration(count) * each, Written: kilobytes << 10}
}

var (
	lightLoad = load(20, 2*ms, 10)
	quickLogs = logs(lightLoad, lightLoad)
	slowLogs  = logs(load(20, 100*ms, 10), lightLoad)
)

func TestVerdictsOnLogs(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, test := range map[string]struct {
		change condition
		want   bool
	}{
		"a disk of their own":  {slowLogs, true},
		"one disk with Raft":   {both(slowLogs, slowDisk), true},
		"Raft is idle":         {both(slowLogs, func(_ uint64, _ int, s *Sample) { s.Syncs = 0 }), true},
		"more of a light load": {logs(load(40, 100*ms, 20), lightLoad), true},

		"only Raft's disk":      {both(quickLogs, slowDisk), false},
		"equally slow":          {logs(load(20, 100*ms, 10), load(20, 100*ms, 10)), false},
		"equally erratic":       {func(_ uint64, _ int, s *Sample) { s.Logs = load(20, time.Duration(20+random.IntN(80))*ms, 10) }, false},
		"a tenth more bytes":    {logs(load(20, 900*ms, 99_000), load(20, 10*ms, 90_000)), false},
		"more syncs":            {logs(load(300, 100*ms, 100), lightLoad), false},
		"more bytes for Raft":   {both(slowLogs, onFirst(func(_ int, s *Sample) { s.Written = 100 << 20 })), false},
		"starved":               {both(slowLogs, onFirst(func(_ int, s *Sample) { s.Lateness = 60 * ms })), false},
		"idle or earlier peers": {logs(load(20, 100*ms, 10), DiskSample{}), false},
	} {
		t.Run(name, func(t *testing.T) {
			c := cluster{judges: make([]Judge, 3)}
			c.run(window, quickLogs)
			c.run(window, test.change)
			for round := range 300 {
				c.run(1, test.change)
				if got := c.judges[0].Verdict(); got.HasSlowLogs != test.want || test.want && !got.Yields() {
					t.Fatalf("round %d: got %+v", round, got)
				}
			}
			c.run(window+minProbation, quickLogs)
			if got := c.judges[0].Verdict(); got != (Verdict{}) {
				t.Errorf("after the fault has ended: got %+v", got)
			}
		})
	}
}

func TestHeavyLoadDoesNotExcuseTheLogsIfPeersCarryIt(t *testing.T) {
	heavy := load(3000, 10*ms, 90_000)
	for name, test := range map[string]struct {
		before condition
		within int
	}{
		"steady": {logs(heavy, heavy), often + convictAfter},
		// Testimonies are a round old, so a node looks busier than its peers while the load rises.
		"rising": {quickLogs, window + excusedFor + convictAfter},
	} {
		c := cluster{judges: make([]Judge, 3)}
		c.run(window, test.before)
		c.run(test.within, logs(load(500, 100*ms, 90_000), heavy))
		if got := c.judges[0].Verdict(); !got.HasSlowLogs {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestLogsRecoverWhileAnotherCauseLasts(t *testing.T) {
	c := cluster{judges: make([]Judge, 3)}
	c.run(window, both(slowDisk, slowLogs))
	during := c.judges[0].Verdict()
	c.run(window+minProbation, both(slowDisk, quickLogs))
	if after := c.judges[0].Verdict(); !during.HasSlowLogs || after.HasSlowLogs || after.Cause != Disk {
		t.Errorf("got %+v, and then %+v", during, after)
	}
}

func TestSlowDiskOfABusierNodeIsOnlyReported(t *testing.T) {
	usual := load(200, 3*ms, 2000)
	for name, test := range map[string]struct {
		change     condition
		isReported bool
	}{
		"a tenth more bytes":      {logs(load(30, 100*ms, 2200), usual), true},
		"half as much load again": {logs(load(300, 400*ms, 3000), usual), true},
		"equally saturated":       {logs(load(30, 400*ms, 2200), load(30, 300*ms, 2000)), false},
		"busier, but quick":       {logs(load(300, 5*ms, 3000), usual), false},
	} {
		c := cluster{judges: make([]Judge, 3)}
		c.run(window, logs(usual, usual))
		c.run(2*window, test.change)
		for round := range 100 {
			c.run(1, test.change)
			if j := &c.judges[0]; j.Verdict() != (Verdict{}) || (j.LogsWarning() != "") != test.isReported {
				t.Fatalf("%s, round %d: the verdict is %+v, and the warning %q", name, round, j.Verdict(), j.LogsWarning())
			}
		}
		c.run(2*window, logs(usual, usual))
		if warning := c.judges[0].LogsWarning(); warning != "" {
			t.Errorf("%s: after the fault has ended, the warning is %q", name, warning)
		}
	}
}
