package topicelections

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// These limits are percentages of the room that logs may use on a disk. A node pauses its copying at 95.
const (
	// balancePercent limits the moves that only even out counts. It lies far below hotPercent, so that they never undo a shedding.
	balancePercent = 70
	// A disk above hotPercent sheds replicas. Spreading over zones and racks may fill a disk up to it.
	hotPercent = 85
	// repairPercent limits repairs, drains and higher replication factors, and rescuePercent those of a partition that can't write.
	repairPercent = 90
	rescuePercent = 93
	// A move that would end above cancelPercent is cancelled. No limit is that high, so the move doesn't start again.
	cancelPercent = 94
)

// Room is a node's report on its disks for logs. It never changes.
type Room struct{ Disks []*Disk }

// Disk describes one disk, in bytes.
type Disk struct {
	used, capacity int64
	largest        []LogSize
	sizes          map[partitionKey]int64 // of largest
	// unlisted describes each of the other logs. It is unknown if there are none.
	unlisted logSize
	// inLogs adds up the listed and the other logs.
	inLogs int64
}

// LogSize is the size of a node's copy of a partition.
type LogSize struct {
	Topic     string
	Partition uint32
	Bytes     int64
}

// logSize is what the reports say about a log. The two numbers differ only if the log is too small to be listed.
type logSize struct {
	known        bool
	likely, most int64
}

// NewDisk describes a disk on which logs take used of capacity bytes. largest is in descending order, and leaves out a number of others.
func NewDisk(used, capacity int64, largest []LogSize, others int) *Disk {
	d := &Disk{used: used, capacity: capacity, largest: largest, sizes: make(map[partitionKey]int64, len(largest))}
	rest := used
	for _, l := range largest {
		d.sizes[partitionKey{l.Topic, l.Partition}] = l.Bytes
		d.inLogs += l.Bytes
		rest -= l.Bytes
	}
	if others > 0 && len(largest) > 0 {
		most := largest[len(largest)-1].Bytes
		d.unlisted = logSize{known: true, likely: min(max(rest, 0)/int64(others), most), most: most}
		d.inLogs += d.unlisted.likely * int64(others)
	}
	return d
}

// lack returns by how much the capacity must grow, so that further bytes don't take the disk above maxPercent. With 80
// of 100 GB used, 19 more at 90 % need a capacity of 110 GB, so 10 GB are lacking.
func (d *Disk) lack(further, maxPercent int64) int64 {
	return max((d.used+further)*100/maxPercent-d.capacity, 0)
}

func (d *Disk) isHot() bool { return d.lack(0, hotPercent) > 0 }

// diskFor returns the disk on which a node keeps a topic, or nil if it reports none. If nothing tells which of several
// disks that is, it assumes the one with the least room.
func (r *Room) diskFor(topic string) *Disk {
	switch {
	case r == nil || len(r.Disks) == 0:
		return nil
	case len(r.Disks) == 1:
		return r.Disks[0]
	}
	for _, d := range r.Disks {
		if slices.ContainsFunc(d.largest, func(l LogSize) bool { return l.Topic == topic }) {
			return d
		}
	}
	return slices.MinFunc(r.Disks, func(a, b *Disk) int { return cmp.Compare(a.capacity-a.used, b.capacity-b.used) })
}

// sizeOf returns the size of a partition's largest copy that is in sync. It is unknown for an app's own storage, and if
// only older nodes have the partition.
func (c *Cluster) sizeOf(p *metadata.Partition) (size logSize) {
	var estimate logSize
	for _, node := range p.Isr {
		d := c.Rooms[node].diskFor(p.Topic)
		if d == nil {
			continue
		}
		if bytes, listed := d.sizes[keyOf(p)]; listed {
			bytes = max(bytes, size.most)
			size = logSize{known: true, likely: bytes, most: bytes}
		} else if d.unlisted.known && !p.CopyOn(node).GetOwnProtocol() {
			estimate = d.unlisted
		}
	}
	return cmp.Or(size, estimate)
}

// yetToCopy returns how much of a partition with some bytes is missing from the disk's report.
func (d *Disk) yetToCopy(p *metadata.Partition, node uint64, bytes int64) int64 {
	stored, listed := d.sizes[keyOf(p)]
	if !listed && slices.Contains(p.Isr, node) {
		stored = d.unlisted.most
	}
	return max(bytes-stored, 0)
}
