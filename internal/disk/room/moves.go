package room

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"
)

// headroomPercent is the part of the logs' room that a move leaves for the appends to the disk's other logs.
// The controller's limits for moves, in package topicelections, lie below it.
const headroomPercent = 5

// CountLogs notes that the open logs on the disk have grown by some bytes, or shrunk. It never blocks.
func (d *Disk) CountLogs(bytes int64) {
	if d != nil {
		d.logBytes.Add(bytes)
	}
}

// LogUse returns what the logs take, and what they may take until appends are refused. The room of other files counts
// for neither, so small logs on a laptop's nearly full disk can still move. It never blocks.
func (d *Disk) LogUse() (used, capacity int64, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	used, left := d.logBytes.Load(), d.appendRoom()
	if d.full {
		left = min(left, 0)
	}
	return used, max(used+left, 0), d.known && d.holdsLogs
}

// AdmitCopy is Admit for the bytes that a move brings, which must leave the headroom free. A refusal doesn't make the disk full.
func (d *Disk) AdmitCopy(bytes int) bool {
	if d == nil {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	left := d.appendRoom()
	headroom := (d.logBytes.Load() + max(left, 0)) * headroomPercent / 100
	if d.known && left-int64(bytes) < headroom {
		return false
	}
	return d.grant(bytes, true)
}

// Of returns the disks of a system's node, in the order of their first use.
func Of(system *actor.ActorSystem) []*Disk {
	if s, ok := system.Extensions.Get(extensionID).(*Disks); ok {
		return s.All()
	}
	return nil
}

type systemKey struct{}

// WithSystem returns a context for listing a storage, which lets the storage call [ForLogs]. That is how a new node
// knows its disk before the first replica moves there.
func WithSystem(ctx context.Context, system *actor.ActorSystem) context.Context {
	return context.WithValue(ctx, systemKey{}, system)
}

// SystemIn returns the system of [WithSystem], or nil.
func SystemIn(ctx context.Context) *actor.ActorSystem {
	system, _ := ctx.Value(systemKey{}).(*actor.ActorSystem)
	return system
}
