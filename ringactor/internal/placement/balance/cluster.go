package balance

import "slices"

// Node is a node that is up, and may get replicas.
type Node struct {
	ID         uint64
	Zone       string
	Weight     uint32 // above 0
	Processors uint32 // above 0
	Kinds      []string

	// ProcessorUse is the thousandths of a processor that its process has really had, 0 if unknown.
	ProcessorUse uint32
	// FreeBytes is the room on its disk.
	FreeBytes uint64
}

// Partition is a partition of a durable kind.
type Partition struct {
	Kind     string
	Index    uint32
	Replicas []uint64
	// Leader is the node that has reported the load, or 0 if no node has. Preferred is the node that should lead.
	Leader    uint64
	Preferred uint64
	// Home is the node that should lead all partitions of its kind, or 0.
	Home uint64
	// LeaderZone is the zone that its leader must stay in, or "".
	LeaderZone string

	Bytes uint64
	// Busy and Sustained are thousandths of a processor: on average, and at least, for half a minute.
	Busy      uint32
	Sustained uint32
	HotKey    bool
	// Hops counts what its transactions send to other partitions of its kind in a second, and Turns all its turns.
	Hops, Turns uint32

	// MaySplit says that its kind allows a split, and that it is ready for one.
	MaySplit bool
	// Quiet says that no replica of its kind moves, and that none of its partitions splits.
	Quiet bool
}

func (n *Node) runs(p *Partition) bool { return slices.Contains(n.Kinds, p.Kind) }

func (n *Node) mayLead(p *Partition) bool {
	return n.runs(p) && (p.LeaderZone == "" || p.LeaderZone == n.Zone)
}

// ID returns the name of the partition.
func (p *Partition) ID() PartitionID { return PartitionID{p.Kind, p.Index} }
