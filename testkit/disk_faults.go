package testkit

import "time"

const (
	// writeErrChance is that of each write while a disk fails some.
	writeErrChance = 0.3
	// damageChance is that of each record while a disk damages some.
	damageChance = 0.1
	// rebuildTime is how long an operator leaves the replicas of a damaged disk to themselves.
	rebuildTime = 3 * time.Second
)

// onlySnapshots, as the Arg of a "writeerr", spares the log.
const onlySnapshots = 1

// changeDisk changes the model of a node's disk.
func (n *Node) changeDisk(change func(*DiskModel)) {
	m := n.disk.Model()
	change(&m)
	n.disk.SetModel(m)
}

// failWrites lets writes fail for a while. A node stops when a write to its log fails, and is
// started again. Snapshots and checkpoints that fail must be repeated later.
func (c *chaos) failWrites(n *Node, f Fault) {
	w := c.world
	if f.Arg != onlySnapshots && !c.canSpare(n) {
		return
	}
	w.Record(Event{Kind: f.Kind, Node: n.ID()})
	n.changeDisk(func(m *DiskModel) {
		if f.Arg == onlySnapshots {
			m.SnapshotErr = 2 * writeErrChance
		} else {
			m.WriteErr = writeErrChance
		}
	})
	w.After(f.During, func() {
		n.changeDisk(func(m *DiskModel) { m.WriteErr, m.SnapshotErr = 0, 0 })
		if n.disk.Failing() {
			n.Restart()
		}
	})
}

// damagedDisk is the one disk that may have damage at a time.
type damagedDisk struct {
	node   *Node
	halted bool // a replica of it has
}

// damage damages the state files of a node, and for a while some of the records that it writes.
// The replicas that find out must halt and be rebuilt, and nothing wrong may be served.
func (c *chaos) damage(n *Node, f Fault) {
	w := c.world
	if c.damaged != nil || c.repairing || !c.canSpare(n) {
		return
	}
	d := &damagedDisk{node: n}
	c.damaged = d
	w.Record(Event{Kind: "bad disk", Node: n.ID()})
	for i, group := range n.disk.Groups() {
		if f.Arg>>(i%8*2)&3 != 0 {
			n.disk.DamageState(group)
		}
	}
	n.changeDisk(func(m *DiskModel) { m.Damage = damageChance })
	w.After(f.During, func() {
		if c.damaged == d {
			n.changeDisk(func(m *DiskModel) { m.Damage = 0 })
		}
	})
	w.After(f.During+rebuildTime, func() { c.mend(d) })
}

// mend ends the damage, as if it had been the controller's fault. The node gets no empty disk,
// because it may have the only copy of something by now. Nothing is deleted before a rebuild, so it
// must go on with what it has.
func (c *chaos) mend(d *damagedDisk) {
	if d == nil || c.damaged != d {
		return
	}
	n := d.node
	restarts := n.Up() && (d.halted || n.disk.Damaged())
	if restarts {
		n.Crash(KeepPageCache)
	}
	c.damaged = nil
	n.changeDisk(func(m *DiskModel) { m.Damage = 0 })
	if n.disk.Mend(); restarts {
		n.Restart()
	}
}

// damageOf returns nil unless a fault of the plan has damaged the node's disk.
func (c *chaos) damageOf(n *Node) *damagedDisk {
	if c.damaged != nil && c.damaged.node == n {
		return c.damaged
	}
	return nil
}

// refusedDisk is called when a node doesn't start on its disk.
func (c *chaos) refusedDisk(n *Node) {
	if d := c.damageOf(n); d != nil {
		c.world.After(100*time.Millisecond, func() { c.mend(d) })
	}
}
