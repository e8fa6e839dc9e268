package diagnose

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// Facts is what a node knows about its cluster.
type Facts struct {
	Self     uint64 // id of the node
	Stopping bool
	Joined   bool     // the node belongs to a cluster
	Waits    []string // what prevents it from forming or joining one

	// Group is the name of the single group that the node runs in place of the metadata, or "".
	Group string

	Leader     uint64 // of the metadata group; 0: none is known
	LostQuorum string // describes the missing voters if a majority of them is down
	// SilentLeader is a node that doesn't answer this one, but that a quorum follows as the leader of the metadata; or 0.
	SilentLeader uint64

	Nodes      []Node
	Partitions []Partition

	// Certificate is a warning of package config about the node's certificate, or "".
	Certificate string
	// Blocked is the refusal by a peer that says that this node is blocked, or "".
	Blocked string
	// Findings are problems that the caller has found itself, such as those of observed groups.
	Findings []client.Finding
}

func (f Facts) groupTitle() string {
	if f.Group != "" {
		return "group " + f.Group
	}
	return "the metadata"
}

// Node is one node of the cluster.
type Node struct {
	ID      uint64
	Name    string
	Address string
	State   client.State // according to the membership

	// OtherCluster is true if the last connection to the node was refused for its cluster id.
	OtherCluster bool
	// TooOld is true if the last connection to the node was refused for its release.
	TooOld bool

	// These come from the metadata.
	Registered bool
	Voter      bool // in the metadata group
	Blocked    bool
	Drains     bool
	Zone       string
	Weight     uint32
	Kinds      []string // that the node runs, in ascending order

	// These are announced to the membership. Without that, the level is the registered one. Empty and 0 mean unknown.
	Version      string
	FeatureLevel uint32

	// Replica is what the node's replica of the metadata answered; nil if it did not answer in time.
	Replica *Replica
}

// Replica is the answer of a node's replica of the metadata.
type Replica struct {
	Halted string // why it has stopped; empty while it runs
	// ClockOffset is the clock of the node minus that of this node. The real value differs by at most ClockError.
	ClockOffset, ClockError time.Duration
	WriteAge                time.Duration // age of the oldest write that is not on the disk yet
	DiskFree                int64         // bytes; -1: unknown
}

// Partition is a partition of a topic or a kind.
type Partition struct {
	Name     string // of the topic or the kind
	Kind     bool
	Runners  bool     // only nodes that run the kind can have replicas
	Hosts    []uint64 // unless nil, only these nodes have the code for the topic
	Index    uint32
	Factor   int      // wanted number of replicas
	Replicas []uint64 // node ids
	Leader   uint64   // of a topic's partition; 0: none
	Founding bool     // the replicas of a kind's partition form their group
	Moving   bool     // the last change of the replicas is not complete
	Observed bool     // its replicas were asked, and Facts.Findings says if it is down
	Moved    string   // why the replicas changed last; empty if that is unknown
}

// up reports whether the membership considers the node to be running.
func (n *Node) up() bool { return n.State == client.StateAlive || n.State == client.StateSuspect }

// takes reports whether the node can get new replicas of a partition.
func (n *Node) takes(p *Partition) bool {
	if p.Hosts != nil && !slices.Contains(p.Hosts, n.ID) {
		return false
	}
	return n.up() && n.Registered && !n.Drains && n.Weight > 0 && (!p.Runners || slices.Contains(n.Kinds, p.Name))
}
