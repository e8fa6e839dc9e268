package worlds_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// These situations must occur in some seeds, or the faults don't reach the cleaner.
const (
	turnEndsAmidBase = "an election or an error ends a pass between its carriers"
	crashAmidBase    = "a node crashes between the carriers of a pass"
	blackoutAmidBase = "the power fails between the carriers of a pass"
	cleanerLacksRoom = "the cleaner lacks room"
	damageIsMended   = "a damaged compacted log is mended"
	absentOneLeads   = "a replica leads after it has missed the life of some tombstones"
)

// cleanerWatch is the metrics of one process. It follows the cleaner's work, so that faults can aim at a pass.
type cleanerWatch struct {
	actors.Metrics
	of   *compaction
	node *testkit.Node
	// appended counts the events of the present turn, until the last carrier is stored.
	appended int
}

type (
	onAdd func()
	onSet func(float64)
)

func (f onAdd) Add(uint64)        { f() }
func (f onSet) Set(value float64) { f(value) }

func (c *compaction) watchCleaners() {
	c.watches = map[*testkit.Node]*cleanerWatch{}
	c.On(testkit.Match{Kind: "turn", Actor: actors.NameRing}, func(e testkit.Event) {
		n := c.Node(e.Node)
		if _, isWatched := actors.Install(n.System(), nil).Metrics().(*cleanerWatch); !isWatched {
			c.watches[n] = &cleanerWatch{Metrics: actors.NoMetrics, of: c, node: n}
			actors.Install(n.System(), nil, actors.WithMetrics(c.watches[n]))
		}
	})
	inside.Of(c.World).OnWarning("a compacted log could not be cleaned", func(fields map[string]any) {
		c.Sometimes(cleanerLacksRoom, strings.Contains(fmt.Sprint(fields["error"]), "needs room"))
	})
	for _, name := range []string{turnEndsAmidBase, crashAmidBase, blackoutAmidBase, cleanerLacksRoom, damageIsMended, absentOneLeads} {
		c.Sometimes(name, false)
	}
}

func (w *cleanerWatch) Counter(name, help string, labels ...string) actors.Counter {
	switch name {
	case "rivven_cleaner_written_bytes_total":
		return onAdd(func() {
			w.appended++
			w.of.hiddenEvents++
			w.of.lastCleaner = w.node
		})
	case "rivven_cleaner_removed_records_total":
		return onAdd(func() { w.appended = 0 })
	case "rivven_topiclog_mended_bytes_total":
		return onAdd(func() { w.of.Sometimes(damageIsMended, true) })
	}
	return w.Metrics.Counter(name, help, labels...)
}

func (w *cleanerWatch) Gauge(name, help string, labels ...string) actors.Gauge {
	if name != "rivven_cleaner_memory_bytes" {
		return w.Metrics.Gauge(name, help, labels...)
	}
	return onSet(func(bytes float64) {
		if bytes == 0 { // the turn is over
			w.of.Sometimes(turnEndsAmidBase, w.isAmidBase())
			w.appended = 0
		}
	})
}

// isAmidBase reports whether the node has stored an opening and a carrier, and is about to store more.
func (w *cleanerWatch) isAmidBase() bool { return w != nil && w.appended > 2 && w.node.Up() }

// awaitPass runs until a cleaner is about to append an opening, a carrier or a closing, and returns its node.
func (c *compaction) awaitPass() *testkit.Node {
	target := c.hiddenEvents + 1 + c.rand.IntN(12)
	if c.RunUntil(func() bool { return c.hiddenEvents >= target }, 10*time.Second) {
		return c.lastCleaner
	}
	return c.anyNode()
}
