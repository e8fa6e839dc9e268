package world

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	cmap "github.com/orcaman/concurrent-map"

	"github.com/hupe1980/rivven-cluster/actors"
)

// An actor system costs 2.85 MiB with protoactor's 1024 maps of 32 shards, and a world makes one for every life of every host.
func init() { cmap.SHARD_COUNT = 1 }

// useOneMap replaces protoactor's 1024 maps of processes by one, because nearly always one goroutine uses them. It keeps them if a new system has other
// processes than these two.
func useOneMap(s *actors.System) {
	registry, one, count := s.ProcessRegistry, cmap.New(), 0
	for _, id := range []string{"deadletter", "eventstream"} {
		if process, ok := registry.GetLocal(id); ok {
			one.Set(id, process)
		}
	}
	for _, m := range registry.LocalPIDs.LocalPIDs {
		count += m.Count()
	}
	if count == one.Count() {
		registry.LocalPIDs.LocalPIDs = []cmap.ConcurrentMap{one}
	}
}

// Host is a computer that runs one process after the other, each with an actor system of its own. Such a process is a life of the host:
// messages and timers of an earlier life never arrive.
type Host struct {
	world     *World
	id        int
	addresses []string
	system    *actors.System
	env       *env // of the present or last life
	up        bool
	life      int // counts starts and stops
	probes    int // counts them, for their names

	spent   time.Duration // by the present turn, see World.Spend
	paused  bool
	busy    bool       // paused only because a turn takes time
	ready   []*mailbox // actors that have a message, while the host is paused
	delayed []func()   // what happened to the host while it was paused, in order

	ppm                  int           // how much faster its clocks run, in parts per million
	rateSince, rateStart time.Duration // when the rate changed last, in the world's time and in the host's
	jump                 time.Duration // of the wall clock, in sum
}

// NewHost adds a host with those addresses. It is down until [Host.Boot].
func (w *World) NewHost(addresses ...string) *Host {
	h := &Host{world: w, id: len(w.hosts) + 1, addresses: addresses}
	w.hosts = append(w.hosts, h)
	return h
}

// HostAt returns the host with an address, nil for none.
func (w *World) HostAt(address string) *Host {
	for _, h := range w.hosts {
		if slices.Contains(h.addresses, address) {
			return h
		}
	}
	return nil
}

// World returns the world that the host belongs to.
func (h *Host) World() *World { return h.world }

// ID is the host's number, from 1.
func (h *Host) ID() int { return h.id }

// Up reports whether a process runs.
func (h *Host) Up() bool { return h.up }

// Paused reports whether the process is stopped for a while.
func (h *Host) Paused() bool { return h.paused && !h.busy }

// Life is the number of the present life. It changes when a process starts and when it ends.
func (h *Host) Life() int { return h.life }

// System is the actor system of the present life.
func (h *Host) System() *actor.ActorSystem { return h.system.ActorSystem }

// Boot begins a life: it makes an actor system whose actors take their turns from the world, and their time and randomness too.
func (h *Host) Boot(options ...actors.Option) *actors.System {
	h.env.end()
	h.up = true
	h.life++
	life := h.life
	options = append(options, actors.WithMailbox(func() actor.Mailbox { return &mailbox{host: h, life: life} }))
	h.env = newEnv(h)
	h.system = actors.NewSystem(h.env, options...)
	h.env.system = h.system.ActorSystem
	useOneMap(h.system)
	return h.system
}

// Kill ends the present life at once: none of its actors gets another turn, and the contexts of its
// tasks end.
func (h *Host) Kill() {
	h.up, h.paused, h.ready, h.delayed = false, false, nil, nil
	h.life++
	h.env.end()
}

// Awake reports whether a life still runs and is not paused.
func (h *Host) Awake(life int) bool { return h.life == life && h.up && !h.paused }

// WhenAwake calls f in that life of the host: now, or at the end of a pause. It never calls f where the life ends first.
func (h *Host) WhenAwake(life int, f func()) {
	if h.life != life || !h.up {
		return
	}
	if h.paused {
		h.delayed = append(h.delayed, func() { h.WhenAwake(life, f) })
		return
	}
	f()
}

// Pause stops the process for a while, as SIGSTOP does: none of its actors gets a turn, and its timers are late.
func (h *Host) Pause(d time.Duration) {
	if !h.up || h.paused {
		return
	}
	h.world.Record(Event{Kind: "pause", Node: h.id, Detail: d.String()})
	h.stopFor(d)
}

// Spend makes the present turn take time, as on a host with one processor: the host's clocks
// advance, and no other actor there has a turn meanwhile. Call it in a handler or an actor.
func (w *World) Spend(d time.Duration) {
	if w.inTurn == nil {
		panic("world: Spend is called outside of an actor's turn")
	}
	w.inTurn.spent += max(d, 0)
	w.inTurn.env.spent += max(d, 0)
}

// endTurn lets the time pass that a turn has spent.
func (h *Host) endTurn(m *mailbox) {
	spent := h.spent
	if h.world.inTurn, h.spent = nil, 0; spent > 0 && h.up && !h.paused {
		m.spentAt = h.world.now + spent
		h.stopFor(spent)
		h.busy = true
	}
}

func (h *Host) stopFor(d time.Duration) {
	h.paused, h.busy = true, false
	life := h.life
	h.world.ready = slices.DeleteFunc(h.world.ready, func(m *mailbox) bool {
		if m.host == h {
			h.ready = append(h.ready, m)
			return true
		}
		return false
	})
	h.world.After(d, func() {
		if h.life == life {
			h.Resume()
		}
	})
}

// Resume ends a pause early.
func (h *Host) Resume() {
	if !h.paused {
		return
	}
	h.paused = false
	ready, delayed := h.ready, h.delayed
	h.ready, h.delayed = nil, nil
	// As with a fair scheduler, actors that spend time come after the others, and take turns.
	slices.SortStableFunc(ready, func(a, b *mailbox) int { return cmp.Compare(a.spentAt, b.spentAt) })
	for i, m := range ready {
		if m.spentAt == 0 {
			h.world.ready = append(h.world.ready, m)
		} else {
			h.world.Post(time.Duration(i+1), m)
		}
	}
	for _, f := range delayed {
		f()
	}
}

// Skew makes the host's clocks run faster (or slower) by parts per million from now on.
func (h *Host) Skew(ppm int) {
	h.rateStart = h.localTime(h.world.now)
	h.rateSince, h.ppm = h.world.now, ppm
	h.world.Record(Event{Kind: "skew", Node: h.id, Detail: strconv.Itoa(ppm)})
}

// JumpClock moves the host's wall clock.
func (h *Host) JumpClock(d time.Duration) {
	h.jump += d
	h.world.Record(Event{Kind: "jump", Node: h.id, Detail: d.String()})
}

// localTime is what the host's clock shows at a time of the world.
func (h *Host) localTime(now time.Duration) time.Duration {
	since := now - h.rateSince
	if h.ppm == 0 {
		return h.rateStart + since
	}
	return h.rateStart + since + time.Duration(float64(since)*float64(h.ppm)/1e6)
}

// worldDuration is how much of the world's time passes while the host's clock advances by d. It is never too short, so no timer fires
// before its time on the host's own clock.
func (h *Host) worldDuration(d time.Duration) time.Duration {
	if h.ppm == 0 || d <= 0 {
		return d
	}
	now := h.world.now
	g := time.Duration(float64(d) / (1 + float64(h.ppm)/1e6))
	for h.localTime(now+g) < h.localTime(now)+d {
		g++
	}
	return g
}

// Spawn starts an actor in the present life and returns its local PID.
func (h *Host) Spawn(p *actor.Props, name string) (*actor.PID, error) {
	if !h.up {
		return nil, errors.New("node " + strconv.Itoa(h.id) + " is down")
	}
	pid, err := h.system.Root.SpawnNamed(p, name)
	if err != nil {
		return nil, fmt.Errorf("spawn %s on node %d: %w", name, h.id, err)
	}
	return pid, nil
}
