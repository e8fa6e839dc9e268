package autoscale

import "slices"

// Node is a node that is up, and may get replicas.
type Node struct {
	ID         uint64
	Zone       string
	Rack       string // within the zone, or ""
	Weight     uint32 // above 0
	Processors uint32 // above 0
	Kinds      []string

	// ProcessorUse is the CPU time that the node's process has used, in thousandths of a processor, or 0 if unknown.
	ProcessorUse uint32
	// FreeBytes is the free space on the node's disk.
	FreeBytes uint64
}

// Partition is a partition of a durable kind.
type Partition struct {
	Kind     string
	Index    uint32
	Replicas []uint64
	// Racks lists the racks that have a replica, for the nodes that name theirs.
	Racks []Rack
	// Leader is the node that has reported the load, or 0 if no node has. Preferred is the node that should lead.
	Leader    uint64
	Preferred uint64
	// Home is the node that should lead all partitions of its kind, or 0.
	Home uint64
	// LeaderZone is the zone that the partition's leader must stay in, or "".
	LeaderZone string

	Bytes uint64
	// Busy is the partition's average load over half a minute, and Sustained its lowest load in that time. Both are in
	// thousandths of a processor.
	Busy      uint32
	Sustained uint32
	HotKey    bool
	// Hops counts the messages per second that the partition's transactions send to other partitions of its kind. Turns
	// counts the partition's turns per second.
	Hops, Turns uint32

	// MaySplit says that the kind allows automatic splits, and that this partition is ready to split.
	MaySplit bool
	// Quiet says that no partition of the same kind is moving a replica or splitting.
	Quiet bool
}

func (n *Node) runs(p *Partition) bool { return slices.Contains(n.Kinds, p.Kind) }

func (n *Node) mayLead(p *Partition) bool {
	return n.runs(p) && (p.LeaderZone == "" || p.LeaderZone == n.Zone)
}

// ID returns the name of the partition.
func (p *Partition) ID() PartitionID { return PartitionID{p.Kind, p.Index} }

// Rack is a failure domain within a zone.
type Rack struct{ Zone, Name string }

// keepsRacksApart reports whether a replica can move between two nodes without joining another in its rack.
func (p *Partition) keepsRacksApart(from, to *Node) bool {
	return to.Rack == from.Rack || !slices.Contains(p.Racks, Rack{to.Zone, to.Rack})
}
