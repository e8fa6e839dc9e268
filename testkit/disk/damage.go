package disk

import (
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// damage is the set of records that are damaged. A record stays damaged until it is written again, truncated or compacted away.
type damage struct {
	entries   map[string]map[uint64]bool
	hard      map[string]bool
	snapshots map[string]map[uint64]bool
	states    map[string]map[uint64]bool // a state file is damaged as a whole
}

// DamageEntry damages one entry of a group's log on disk.
func (d *Disk) DamageEntry(group string, index uint64) {
	d.host.World().Count("damage")
	d.damage.entries = set(d.damage.entries, group, index)
}

// DamageHardState damages a group's hard state on disk. A running node has it in memory: the next life finds out.
func (d *Disk) DamageHardState(group string) {
	d.host.World().Count("damage")
	if d.damage.hard == nil {
		d.damage.hard = make(map[string]bool)
	}
	d.damage.hard[group] = true
}

// DamageSnapshot damages the file of a group's snapshot at an index.
func (d *Disk) DamageSnapshot(group string, index uint64) {
	d.host.World().Count("damage")
	d.damage.snapshots = set(d.damage.snapshots, group, index)
}

// Mend makes all damaged records readable again.
func (d *Disk) Mend() { d.damage = damage{} }

// Damaged reports whether any record on the disk is damaged.
func (d *Disk) Damaged() bool { return !d.damage.none() }

func set(of map[string]map[uint64]bool, group string, index uint64) map[string]map[uint64]bool {
	if of == nil {
		of = make(map[string]map[uint64]bool)
	}
	if of[group] == nil {
		of[group] = make(map[uint64]bool)
	}
	of[group][index] = true
	return of
}

func (m *damage) none() bool { return len(m.entries)+len(m.hard)+len(m.snapshots)+len(m.states) == 0 }

func (m *damage) entry(group string, index uint64) bool    { return m.entries[group][index] }
func (m *damage) snapshot(group string, index uint64) bool { return m.snapshots[group][index] }

// first is what a scan of the whole log finds first. Snapshots are read when they are opened.
func (m *damage) first() error {
	for _, group := range slices.Sorted(maps.Keys(m.hard)) {
		return &logstore.DamageError{Group: group, Detail: "hard state: checksum does not match"}
	}
	for _, group := range slices.Sorted(maps.Keys(m.entries)) {
		for _, index := range slices.Sorted(maps.Keys(m.entries[group])) {
			return &logstore.DamageError{Group: group, Index: index, Detail: "checksum does not match"}
		}
	}
	return nil
}

// damageWrite draws for each record of a write whether it is damaged, and forgets the damage of the records that it replaced.
func (d *Disk) damageWrite(w *logstore.GroupWrite) {
	if d.model.Damage == 0 && d.damage.none() {
		return
	}
	if w.HardState != nil || w.Remove {
		delete(d.damage.hard, w.Group)
	}
	if damaged := d.damage.entries[w.Group]; damaged != nil {
		state := d.durable.State(w.Group)
		maps.DeleteFunc(damaged, func(index uint64, _ bool) bool {
			rewritten := len(w.Entries) > 0 && index >= w.Entries[0].GetIndex()
			return rewritten || index < state.FirstIndex || index > state.LastIndex
		})
		if len(damaged) == 0 {
			delete(d.damage.entries, w.Group)
		}
	}
	if w.HardState != nil && d.drawDamage() {
		d.DamageHardState(w.Group)
	}
	for _, e := range w.Entries {
		if d.drawDamage() {
			d.DamageEntry(w.Group, e.GetIndex())
		}
	}
}

func (d *Disk) drawSnapshotDamage(ref logstore.SnapshotRef) {
	delete(d.damage.snapshots[ref.Group], ref.Index)
	if d.drawDamage() {
		d.DamageSnapshot(ref.Group, ref.Index)
	}
}

func (d *Disk) drawDamage() bool {
	return d.model.Damage > 0 && d.rand.damage.Float64() < d.model.Damage
}
