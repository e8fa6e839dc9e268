package vitals

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/process/extension"
)

// LogDisks connects the replicas of a node's logs with its checkup. The replicas report their syncs, and the checkup
// says on which nodes the logs have a slow disk. It takes no messages, because a node may have many thousands of
// replicas. All times are on Env.Boot. Safe for concurrent use.
type LogDisks struct {
	slow atomic.Pointer[[]uint64]

	mu      sync.Mutex
	recent  Disk // since the last call of Take
	running int
	// waitingSince is when the last sync ended, or when one began on an idle disk.
	waitingSince time.Duration
}

var logDisksSlot = extension.NewSlot()

// LogDisksOf returns the LogDisks of an actor system.
func LogDisksOf(system *actor.ActorSystem) *LogDisks {
	return extension.Get(system, logDisksSlot, func() *LogDisks { return &LogDisks{} })
}

// BeginSync is called before a log writes and syncs so many bytes. EndSync must follow.
func (d *LogDisks) BeginSync(bytes int, now time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running == 0 {
		d.waitingSince = now
	}
	d.running++
	d.recent.Bytes += uint64(bytes)
}

// EndSync counts a sync.
func (d *LogDisks) EndSync(began, now time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.running--
	d.waitingSince = now
	d.recent.AddSync(now - began)
}

// Take returns the syncs since its last call. If none has ended, the wait so far counts as one, so that a very slow
// disk doesn't look idle.
func (d *LogDisks) Take(now time.Duration) Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	recent := d.recent
	d.recent = Disk{}
	if recent.Syncs == 0 && d.running > 0 {
		recent.AddSync(max(now-d.waitingSince, 0))
	}
	return recent
}

// SetSlow replaces the nodes whose logs have a slow disk. The caller must not change the list afterwards.
func (d *LogDisks) SetSlow(nodes []uint64) { d.slow.Store(&nodes) }

// IsSlow reports whether the logs of a node have a slow disk.
func (d *LogDisks) IsSlow(node uint64) bool {
	slow := d.slow.Load()
	return slow != nil && slices.Contains(*slow, node)
}
