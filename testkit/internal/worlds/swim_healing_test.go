package worlds_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/swimactor/swim"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// After any faults that end, all views agree within a minute: each member that runs sees exactly those that run, alive, with their own latest
// records. Most seeds have 2 to 9 members, every tenth has 32. As many seeds as are asked for are run with whole nodes as well, under all
// faults that the kit knows; without a number there are fewer.
func TestHealing(t *testing.T) {
	first, count := swimSeeds(t, 20)
	t.Run("members", func(t *testing.T) {
		faults, slowest, slowestSeed := make(map[string]int), time.Duration(0), uint64(0)
		for seed := first; seed < first+uint64(count); seed++ {
			took, hash := healed(t, seed, faults)
			if took > slowest {
				slowest, slowestSeed = took, seed
			}
			if seed > first {
				continue
			}
			if again, twice := healed(t, seed, nil); again != took || twice != hash {
				t.Fatalf("seed %d is not deterministic: %v %x and %v %x", seed, took, hash, again, twice)
			}
		}
		t.Logf("%d seeds, %v; the slowest agreed %v after the last fault, seed %d", count, faults, slowest, slowestSeed)
	})
	t.Run("whole nodes", func(t *testing.T) {
		testkit.Run(t, endingAtRest(testkit.Scenario{
			Nodes: 5, For: 60 * time.Second, Chaos: testkit.Mixed, Net: lossy,
			Setup: func(w *testkit.World) {
				w.Eventually("all members see each other", 60*time.Second, testkit.AllSeeEachOther)
			},
		}))
	})
}

// healed runs one seed and says how long after the faults the views agreed.
func healed(t *testing.T, seed uint64, faults map[string]int) (time.Duration, uint64) {
	t.Helper()
	w := newSwimWorld(t, seed)
	c := &swimChaos{w: w, r: rand.New(rand.NewPCG(seed, 0)), generation: 1, faults: faults}
	c.count = 2 + c.r.IntN(8)
	if seed%10 == 0 {
		c.count = 32
	}
	w.startAll(c.count)
	for range 1 + c.r.IntN(6) {
		c.strike()
		w.run(time.Duration(c.r.Int64N(int64([]time.Duration{2, 20, 20, 120}[c.r.IntN(4)] * time.Second))))
	}
	c.end()
	took := w.await(time.Minute, "all views agree", w.apart)
	w.await(2*time.Minute, "the members come to rest", w.unrest)
	return took, w.hash
}

// unrest runs the world for a while, and says what a member has done meanwhile beside its routine, or still has to do.
func (w *swimWorld) unrest() string {
	troubles := func(s swim.Stats) [6]uint64 {
		return [...]uint64{s.ProbesMissed, s.Relays, s.Suspicions, s.Refutations, s.Failures, s.Conflicts}
	}
	up := w.up()
	if len(up) < 2 { // it keeps its news until it has somebody to tell
		return ""
	}
	var before []swim.Stats
	for _, m := range up {
		before = append(before, m.core.Stats())
	}
	w.run(10 * time.Second)
	for i, m := range up {
		if s := m.core.Stats(); s.Queued > 0 || s.Awareness > 0 || s.Isolated || troubles(s) != troubles(before[i]) {
			return fmt.Sprintf("%d has gone from %+v to %+v", m.record.ID, before[i], s)
		}
	}
	return ""
}

// swimChaos draws faults; one replaces the one before of the same kind.
type swimChaos struct {
	w          *swimWorld
	r          *rand.Rand
	count      int
	generation uint64
	twins      []*swimMember
	overheard  []overheard
	faults     map[string]int
}

// overheard is a message that is sent again later.
type overheard struct {
	id      uint64
	address string
	wire    []byte
}

func (c *swimChaos) any() uint64         { return 1 + c.r.Uint64N(uint64(c.count)) }
func (c *swimChaos) member() *swimMember { return c.w.at(c.any()) }

// next is a generation above all before.
func (c *swimChaos) next(id uint64) swim.Record {
	c.generation++
	return swimRecord(id, c.generation)
}

func (c *swimChaos) strike() {
	w := c.w
	kinds := []string{"partition", "one way", "deaf", "mute", "loss", "no datagrams", "pause", "kill", "restart", "mass restart", "wipe", "twin", "leave", "tags", "jump", "replay", "flap", "calm"}
	kind := kinds[c.r.IntN(len(kinds))]
	if c.faults != nil {
		c.faults[kind]++
	}
	switch kind {
	case "partition":
		side := make(map[uint64]int)
		for id := range uint64(c.count) {
			side[id+1] = c.r.IntN(3)
		}
		w.cut = func(from, to *swimMember) bool { return side[from.record.ID] != side[to.record.ID] }
	case "one way":
		a, b := c.any(), c.any()
		w.cut = func(from, to *swimMember) bool { return from.record.ID == a && to.record.ID == b }
	case "deaf":
		a := c.any()
		w.cut = func(_, to *swimMember) bool { return to.record.ID == a }
	case "mute":
		a := c.any()
		w.cut = func(from, _ *swimMember) bool { return from.record.ID == a }
	case "flap":
		a, period := c.any(), time.Second+time.Duration(c.r.Int64N(int64(6*time.Second)))
		w.cut = func(from, to *swimMember) bool {
			return (from.record.ID == a || to.record.ID == a) && w.now/period%2 == 0
		}
	case "loss":
		w.loss = c.r.Float64() / 2
	case "no datagrams":
		a := c.any()
		w.noUDP = func(from, to *swimMember) bool { return from.record.ID == a || to.record.ID == a }
	case "pause":
		for range 1 + c.r.IntN(c.count) {
			c.member().pause()
		}
	case "tags":
		m, tags := c.member(), map[string]string{"t": fmt.Sprintf("%0*d", 1+c.r.IntN(1500), 7)}
		m.handle(func() {
			out, _ := m.core.UpdateTags(m.clock(), tags)
			m.perform(out)
		})
	case "jump":
		c.member().jump(time.Duration(c.r.Int64N(int64(2 * time.Minute))))
	case "calm":
		w.loss, w.cut, w.noUDP = 0, nil, nil
	default:
		c.lives(kind)
	}
}

// lives has the faults in which members end and begin.
func (c *swimChaos) lives(kind string) {
	w := c.w
	switch kind {
	case "kill":
		c.member().down = true
	case "restart":
		w.start(c.next(c.any()), w.seeds()...)
	case "mass restart":
		for id := range uint64(c.count) {
			w.start(c.next(id+1), w.seeds()...)
		}
	case "wipe":
		r := c.next(c.any())
		r.DirectoryID = fmt.Sprintf("directory-after-%d", r.Generation)
		w.start(r, w.seeds()...)
	case "twin":
		r := c.next(c.any())
		r.DirectoryID, r.Address = fmt.Sprintf("twin-%d", r.Generation), fmt.Sprintf("twin%d:9093", r.Generation)
		c.twins = append(c.twins, w.start(r, w.seeds()...))
	case "leave":
		m := c.member()
		m.handle(func() { m.perform(m.core.Leave(m.clock())) })
	case "replay":
		if w.onSend == nil {
			w.onSend = func(from *swimMember, _ swim.Send, wire []byte) {
				if len(c.overheard) < 500 && c.r.IntN(8) == 0 {
					c.overheard = append(c.overheard, overheard{from.record.ID, from.record.Address, wire})
				}
			}
			return
		}
		for _, old := range c.overheard {
			if to := c.member(); to.record.ID != old.id {
				w.after(time.Duration(c.r.Int64N(int64(10*time.Second))), func() { w.deliver(old.id, old.address, to, old.wire) })
			}
		}
	}
}

// end ends every fault. A twin ends too: while it lives, its id is in conflict.
func (c *swimChaos) end() {
	w := c.w
	w.loss, w.cut, w.noUDP = 0, nil, nil
	for _, twin := range c.twins {
		twin.down = true
	}
	for _, m := range w.members {
		if m.paused {
			m.resume()
		}
	}
}
