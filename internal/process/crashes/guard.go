package crashes

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
)

const (
	// TickEvery is how often an alert guard needs a call of Tick.
	TickEvery = 100 * time.Millisecond
	// alertFor is for how long a death is remembered.
	alertFor = time.Hour
	// Turns are too many to note all. But one that has ended a process comes again as soon as there is a new
	// leader, so they are noted for watchFor from then, and at most watchedTurns of them.
	watchFor     = 10 * time.Second
	watchedTurns = 1 << 16
	// maxRecords bounds the records of a node. Those with the most deaths stay.
	maxRecords = 1 << 14
	// reportFor is for how long Status names work that was set aside.
	reportFor = 10 * time.Minute

	longAgo = -alertFor
)

// Guard decides which of the app's work may run on a node. A nil Guard lets everything run. Safe for concurrent use.
type Guard struct {
	env    actors.Env
	log    *zap.Logger
	paused bool

	// These spare the normal path the lock.
	alert   atomic.Bool
	screens atomic.Bool // turns and commands need a look
	holds   atomic.Bool // see HoldsTurns

	mu         sync.Mutex
	notes      notes
	alertUntil time.Duration
	diedUntil  time.Duration // while this node announces its death
	watchUntil time.Duration
	watchLeft  int

	own       map[uint64]ownRecord
	peers     map[uint64]*peer  // by node id
	known     map[uint64]record // the sum of own and peers
	acquitted []acquittal
	changed   bool // since the last call of Announcement
	// refused has the turns that were set aside.
	refused map[uint64]refusal

	court     court
	suspect   sighting
	setAside  sighting
	suspects  actors.Gauge
	setAsides actors.Counter
}

type refusal struct {
	verdict Verdict
	until   time.Duration // moves on while clients keep sending the input
}

type ownRecord struct {
	record
	offset int64
}

// sighting is a piece that Status reports until a time.
type sighting struct {
	Description
	until time.Duration
}

func (s sighting) at(now time.Duration) Description {
	if now >= s.until {
		return Description{}
	}
	return s.Description
}

var extensionID = extensions.NextExtensionID()

// ExtensionID implements protoactor's extensions.Extension.
func (*Guard) ExtensionID() extensions.ExtensionID { return extensionID }

// Of returns the guard that was registered as an extension of an actor system, or nil.
func Of(system *actor.ActorSystem) *Guard {
	g, _ := system.Extensions.Get(extensionID).(*Guard)
	return g
}

// Config is the configuration of a guard.
type Config struct {
	Env     actors.Env
	Log     *zap.Logger
	Metrics actors.Metrics
	// File may be nil. The node then learns nothing from its own deaths.
	File File
	// Paused lets nothing run.
	Paused bool
}

// Open reads what the last process has left in the file, and notes there that this one is running. A file that
// fails is logged and given up, because the node can do its work without it.
func Open(cfg Config) *Guard {
	g := &Guard{
		env: cfg.Env, log: cfg.Log, paused: cfg.Paused,
		own: map[uint64]ownRecord{}, peers: map[uint64]*peer{}, refused: map[uint64]refusal{},
		court:     court{lastAttempt: longAgo, lastOrdinary: longAgo},
		suspects:  cfg.Metrics.Gauge("rivven_app_suspects", "Pieces of work that were open when processes died twice or more, and are not acquitted."),
		setAsides: cfg.Metrics.Counter("rivven_app_set_aside_total", "Times that work was not run, because it keeps ending its process."),
	}
	g.notes = notes{file: cfg.File, failed: func(err error) {
		g.log.Error("the file of crash notes has failed, so this node can't tell which work ends its process", zap.Error(err))
	}}
	if found := g.renewFile(); found != nil {
		g.inherit(found)
	}
	g.sum()
	return g
}

func (g *Guard) renewFile() *remains {
	file := g.notes.file
	if file == nil {
		return nil
	}
	contents, err := file.ReadAll()
	if err == nil {
		err = file.Clear()
	}
	if err != nil {
		g.notes.abandon(err)
		return nil
	}
	g.notes.write(0, header(file.BootID()))
	return parseNotes(contents, file.BootID())
}

func (g *Guard) inherit(found *remains) {
	found.count()
	ids := gravestFirst(found.records)
	for _, id := range ids[:min(len(ids), maxRecords)] {
		own := ownRecord{found.records[id], g.notes.take()}
		g.own[id] = own
		g.notes.put(own.offset, own.slot(id))
	}
	now := g.env.Boot()
	g.alertUntil, g.diedUntil, g.changed = now+alertFor, now+alertFor, true
	g.watch(now)
	g.log.Info("the last process has died, so this one notes which work it runs", zap.Int("open_work", len(found.open)))
}

// Close notes that the process has not died. The next one starts without suspicions of its own.
func (g *Guard) Close() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	file := g.notes.file
	if file == nil {
		return nil
	}
	g.notes.file = nil
	return file.Clear()
}

// Paused reports whether the operator has paused all of the app's code.
func (g *Guard) Paused() bool { return g != nil && g.paused }

// Alert reports whether Begin has anything to do for an attempt.
func (g *Guard) Alert() bool { return g != nil && g.alert.Load() }

// ScreensTurns is Alert for turns and commands.
func (g *Guard) ScreensTurns() bool { return g != nil && g.screens.Load() }

// HoldsTurns reports whether leaders are to begin no turn now, because a trial needs the process to itself.
func (g *Guard) HoldsTurns() bool { return g != nil && g.holds.Load() }

// Watch is called when a node takes over work that another process may have died of.
func (g *Guard) Watch() {
	if !g.Alert() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.env.Boot()
	g.watch(now)
	g.publish(now)
}

func (g *Guard) watch(now time.Duration) { g.watchUntil, g.watchLeft = now+watchFor, watchedTurns }

func (g *Guard) watches(now time.Duration) bool { return now < g.watchUntil && g.watchLeft > 0 }

// publish sets the flags that are read without the lock.
func (g *Guard) publish(now time.Duration) {
	alert := g.paused || now < g.alertUntil || len(g.refused) > 0
	g.alert.Store(alert)
	g.screens.Store(alert && (g.paused || g.watches(now) || len(g.known)+len(g.refused)+len(g.court.trials) > 0))
	g.holds.Store(g.court.holdsTurns())
}

// Status is what an operator must know.
type Status struct {
	// Suspect is on trial, or waits for that.
	Suspect Description
	// SetAside is the last piece that was set aside lately.
	SetAside Description
}

// Tick does what depends on time. It is needed every TickEvery while the guard is alert.
func (g *Guard) Tick() Status {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.env.Boot()
	g.notes.write(aliveOffset, binary.BigEndian.AppendUint32(nil, milliseconds(now)))
	g.endWindows(now)
	g.expire(now)
	g.publish(now)
	if !g.alert.Load() {
		return Status{}
	}
	status := Status{Suspect: g.suspect.at(now), SetAside: g.setAside.at(now)}
	if len(g.court.trials) > 0 {
		status.Suspect = g.court.trials[0].description
	}
	return status
}

// expire forgets what is older than its time.
func (g *Guard) expire(now time.Duration) {
	maps.DeleteFunc(g.refused, func(_ uint64, r refusal) bool { return now >= r.until })
	for len(g.acquitted) > 0 && now >= g.acquitted[0].until {
		g.acquitted, g.changed = g.acquitted[1:], true
	}
	expired := g.diedUntil != 0 && now >= g.diedUntil
	if expired {
		for _, id := range slices.Sorted(maps.Keys(g.own)) {
			g.notes.release(g.own[id].offset)
		}
		clear(g.own)
		g.diedUntil, g.changed = 0, true
	}
	for _, node := range slices.Sorted(maps.Keys(g.peers)) {
		if p := g.peers[node]; len(p.records) > 0 && now >= p.until {
			p.records, expired = nil, true
		}
	}
	if expired {
		g.sum()
	}
}

// sum adds up the records of all nodes.
func (g *Guard) sum() {
	g.known = g.ownRecords()
	for _, node := range slices.Sorted(maps.Keys(g.peers)) {
		records := g.peers[node].records
		for _, id := range slices.Sorted(maps.Keys(records)) {
			g.known[id] = g.known[id].plus(records[id])
		}
	}
	g.court.suspects = 0
	for _, id := range slices.Sorted(maps.Keys(g.known)) {
		if g.known[id].deaths >= suspectAfter {
			g.court.suspects++
		}
	}
	g.suspects.Set(float64(g.court.suspects))
	g.publish(g.env.Boot())
}

func (g *Guard) ownRecords() map[uint64]record {
	records := make(map[uint64]record, len(g.own))
	for _, id := range slices.Sorted(maps.Keys(g.own)) {
		records[id] = g.own[id].record
	}
	return records
}

// forget removes what is known against a piece. It reports whether other nodes have announced any of that.
func (g *Guard) forget(id uint64) (announced bool) {
	if own, ok := g.own[id]; ok {
		g.notes.release(own.offset)
		delete(g.own, id)
		g.changed = true
	}
	for _, node := range slices.Sorted(maps.Keys(g.peers)) {
		records := g.peers[node].records
		announced = announced || records[id].deaths > 0
		delete(records, id)
	}
	if g.known[id].deaths >= suspectAfter {
		g.court.suspects--
		g.suspects.Set(float64(g.court.suspects))
	}
	delete(g.known, id)
	delete(g.refused, id)
	return announced
}
