package world

import (
	"encoding/binary"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// Epoch is what the wall clock of every host shows when a world begins.
var Epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// env is the [actors.Env] of one life of a host. Timers of an earlier life never fire.
type env struct {
	host       *Host
	life       int
	generators int // makes two generators of one name differ
	ids        *rand.Rand
	system     *actor.ActorSystem
	over       atomic.Bool   // the life has ended
	futile     atomic.Int64  // calls since then that no task made
	spent      time.Duration // see World.Spend
}

func newEnv(h *Host) *env {
	e := &env{host: h, life: h.life}
	e.ids = h.world.SeededRand(e.stream("ids"))
	return e
}

func (e *env) stream(name string) string {
	return strconv.Itoa(e.host.id) + "/" + strconv.Itoa(e.life) + "/" + name
}

// Now is the host's wall clock: it has a rate of its own and jumps.
func (e *env) Now() time.Time { return Epoch.Add(e.Boot() + e.host.jump) }

// Boot runs at the host's own rate and never jumps.
func (e *env) Boot() time.Duration { return e.host.localTime(e.host.world.Now() + e.host.spent) }

// Spent returns how long the turns of this life have kept the processor busy.
func (e *env) Spent() time.Duration { return e.spent }

func (e *env) After(d time.Duration, pid *actor.PID, msg any) actors.Timer {
	t := &messageTimer{env: e, due: e.Boot() + max(d, 0), pid: pid, msg: msg}
	e.host.world.schedule(&t.timer, e.host.worldDuration(d), t)
	return t
}

func (e *env) Rand(name string) *rand.Rand {
	e.generators++
	return e.host.world.SeededRand(e.stream(name) + "/" + strconv.Itoa(e.generators))
}

func (e *env) NewID() actors.ID {
	var id actors.ID
	binary.LittleEndian.PutUint64(id[:8], e.ids.Uint64())
	binary.LittleEndian.PutUint64(id[8:], e.ids.Uint64())
	return id
}

// messageTimer delivers a message to an actor of one life.
type messageTimer struct {
	env   *env
	due   time.Duration // on the host's own clock
	pid   *actor.PID
	msg   any
	timer Timer
}

func (t *messageTimer) Stop() bool { return t.timer.Stop() }

// Run delivers the message, unless the host's clock has slowed down since the timer was set.
func (t *messageTimer) Run() {
	h := t.env.host
	if left := t.due - t.env.Boot(); left > 0 {
		h.world.schedule(&t.timer, h.worldDuration(left), t)
		return
	}
	if h.Awake(t.env.life) {
		t.deliver()
		return
	}
	h.WhenAwake(t.env.life, t.deliver)
}

func (t *messageTimer) deliver() { t.env.host.Deliver(t.pid, t.msg) }
