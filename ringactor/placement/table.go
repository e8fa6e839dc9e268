package placement

// Status is the state of a node.
type Status uint8

const (
	// Dead nodes keep their replicas, but are removed from in-sync sets and lose leadership. This is the zero value, so that a node without a status gets nothing.
	Dead Status = iota
	// Left nodes have left the cluster for good. They are treated like Lost ones.
	Left
	// Lost nodes have been dead for so long that their replicas are replaced.
	Lost
	// Unreachable nodes are within their grace period. They keep leadership and replicas, and get nothing new.
	Unreachable
	// Alive nodes can get replicas and leadership.
	Alive
)

// String returns the status in lower case.
func (s Status) String() string {
	switch s {
	case Dead:
		return "dead"
	case Left:
		return "left"
	case Lost:
		return "lost"
	case Unreachable:
		return "unreachable"
	case Alive:
		return "alive"
	}
	return "unknown"
}

// MaxWeight is the highest weight of a node.
const MaxWeight = 1 << 16

// MaxReplicationFactor is the highest number of replicas of a partition.
const MaxReplicationFactor = 16

// Node is a registered node.
type Node struct {
	ID     uint64 // never 0
	Zone   string // nodes without one share the zone ""
	Weight uint32 // share of the load, 0 to MaxWeight; a node with 0 gets nothing new
	Status Status
	Drain  bool     // gets nothing new and gives its leadership and its replicas away
	Kinds  []string // kinds that the node runs, see ReplicaSet.Kind
	Rack   string   // a failure domain within the zone; a node without one shares its rack with nobody
}

func (n *Node) eligible() bool { return n.Status == Alive && !n.Drain && n.Weight > 0 }

// gone reports whether the node is dead or has left.
func (n *Node) gone() bool { return n.Status == Dead || n.lost() }

// lost reports whether the node's replicas are replaced.
func (n *Node) lost() bool { return n.Status == Left || n.Status == Lost }

// Partition is a partition of a topic. One without Replicas is new, and Solve assigns them.
type Partition struct {
	Topic             string
	Index             uint32
	ReplicationFactor int // 1 to MaxReplicationFactor; only used for new partitions
	MinISR            int // the in-sync set never shrinks below it
	Leader            uint64
	Replicas          []uint64
	ISR               []uint64
	// ImmediateSync means that replicas have no data to catch up with, so that they are in sync as soon as they are alive.
	ImmediateSync bool
	// UncleanElection allows the election of a replica outside of the in-sync set if no other is alive.
	UncleanElection bool
	// LeaderRestarted means that the leader has restarted since its election.
	LeaderRestarted bool
}

// Config configures a run of [Solve].
type Config struct {
	// BalanceLeaders moves leadership between live in-sync replicas until it is spread evenly.
	BalanceLeaders bool
}

// Reason is why a move is planned.
type Reason uint8

const (
	// Assign assigns replicas and a leader to a new partition.
	Assign Reason = iota + 1
	// ReplicaDead removes dead replicas from the in-sync set.
	ReplicaDead
	// ReplicaSynced adds live replicas to the in-sync set.
	ReplicaSynced
	// LeaderDead elects an in-sync replica because the leader is dead.
	LeaderDead
	// UncleanElection elects a replica that was not in sync, because no in-sync replica was alive.
	UncleanElection
	// LeaderRestarted elects the same node again, so that the new epoch fences its earlier process.
	LeaderRestarted
	// LeaderDrained moves leadership away from a draining node.
	LeaderDrained
	// LeaderBalance moves leadership to spread the load evenly.
	LeaderBalance

	// NodeDown replaces the replica of a node that has been dead for too long, or that is dead and drained while the partition moves.
	NodeDown
	// NodeLeft replaces the replica of a node that has left or is unknown.
	NodeLeft
	// NewDirectory creates a replica again on a node that has lost its data.
	NewDirectory
	// ReplicaMissing adds a replica to a partition that has too few.
	ReplicaMissing
	// NodeDrained moves a replica away from a draining node.
	NodeDrained
	// KindRemoved moves a replica away from a node that doesn't run the kind.
	KindRemoved
	// ZoneSpread moves a replica out of a zone that has too many of the partition.
	ZoneSpread
	// NodeJoined moves a replica to a node that has less than half of its share.
	NodeJoined
	// ReplicaBalance moves a replica to spread the load evenly.
	ReplicaBalance
	// ReplicaSurplus removes replicas after the replication factor was lowered.
	ReplicaSurplus
	// Reassigned moves replicas to the nodes that an operator has chosen.
	Reassigned
	// ReplicaBroken replaces a replica that keeps failing or doesn't catch up, although its node runs.
	ReplicaBroken
	// RackSpread moves a replica out of a rack that has too many of the partition.
	RackSpread
	// DiskFilling moves the replica of a log away from a disk that is nearly full.
	DiskFilling
	// RoomLacking takes back a move whose new replica has no room.
	RoomLacking
)

// String returns the reason in words.
func (r Reason) String() string {
	switch r {
	case Assign:
		return "assign new partition"
	case ReplicaDead:
		return "replica dead"
	case ReplicaSynced:
		return "replica is back in sync"
	case LeaderDead:
		return "leader dead"
	case UncleanElection:
		return "unclean election"
	case LeaderRestarted:
		return "leader restarted"
	case LeaderDrained:
		return "leader drains"
	case LeaderBalance:
		return "balance leaders"
	case NodeDown:
		return "node down too long"
	case ReplicaSurplus:
		return "too many replicas"
	case Reassigned:
		return "reassigned"
	case ReplicaBroken:
		return "replica is broken"
	case NodeLeft:
		return "node left"
	case NewDirectory:
		return "node has a new directory"
	case ReplicaMissing:
		return "too few replicas"
	case NodeDrained:
		return "node drains"
	case KindRemoved:
		return "node does not run the kind"
	case ZoneSpread:
		return "spread over zones"
	case RackSpread:
		return "spread over racks"
	case DiskFilling:
		return "disk is filling up"
	case RoomLacking:
		return "target has no room"
	case NodeJoined:
		return "node joined"
	case ReplicaBalance:
		return "balance replicas"
	}
	return "unknown"
}

// urgency orders the moves of a plan. A caller that makes only the first moves thus elects leaders first.
func (r Reason) urgency() int {
	switch r {
	case LeaderDead, UncleanElection, LeaderRestarted:
		return 0
	case LeaderDrained:
		return 2
	case LeaderBalance:
		return 3
	}
	return 1
}

// Move is a change of one partition. Replicas, ISR and Leader are those after the change. In an Assign, the leader is the first replica.
type Move struct {
	Topic    string
	Index    uint32
	Reason   Reason
	Replicas []uint64
	ISR      []uint64
	Leader   uint64
}

// Stuck is a partition that has no electable replica, or for which there are too few nodes.
type Stuck struct {
	Topic string
	Index uint32
	Cause string
}

// Plan is the result of [Solve]. The moves must be made in their order, which has the most urgent first. A partition can have several.
type Plan struct {
	Moves []Move
	Stuck []Stuck
}
