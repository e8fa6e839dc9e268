package client

import (
	"context"
	"net/url"
	"strconv"
)

// RaftNode lists the Raft groups of one node, and the state of its log store.
type RaftNode struct {
	NodeID uint64   `json:"node_id"`
	Groups []string `json:"groups"` // by name
	Disk   RaftDisk `json:"disk"`
}

// RaftDisk is the state of a node's log store. Times are those of write batches until they are durable.
type RaftDisk struct {
	FileBytes     uint64 `json:"file_bytes"`   // database and journal; 0 if the store has no file
	LiveBytes     uint64 `json:"live_bytes"`   // part of the file that is in use
	QueuedBytes   uint64 `json:"queued_bytes"` // writes that wait for the current batch
	InFlightMicro int64  `json:"in_flight_us"` // age of the batch that is being written; 0 if there is none
	Batches       uint64 `json:"batches"`      // since the start of the node
	MedianMicro   int64  `json:"fsync_median_us"`
	P99Micro      int64  `json:"fsync_p99_us"`
	WorstMicro    int64  `json:"fsync_worst_us"`  // of the last 1,024 batches, like median and p99
	Error         string `json:"error,omitempty"` // why the store stopped
}

// RaftGroup is the state of one group as reported by the nodes that answered.
type RaftGroup struct {
	Group    string        `json:"group"`
	Leader   uint64        `json:"leader"` // node id; 0 if unknown
	Term     uint64        `json:"term"`
	Replicas []RaftReplica `json:"replicas"` // by node id
}

// RaftReplica is one replica of a group. If the replica did not answer, only what the leader knows is set.
type RaftReplica struct {
	NodeID        uint64 `json:"node_id"`
	Replica       string `json:"replica"` // decimal string, because JSON numbers can't hold 64 bits
	Address       string `json:"address"`
	Role          Role   `json:"role"`
	Voter         bool   `json:"voter"`
	Term          uint64 `json:"term"`
	Commit        uint64 `json:"commit"`
	Applied       uint64 `json:"applied"`
	FirstIndex    uint64 `json:"first_index"`
	LastIndex     uint64 `json:"last_index"`
	LogBytes      uint64 `json:"log_bytes"`
	SnapshotIndex uint64 `json:"snapshot_index"`
	SnapshotBytes uint64 `json:"snapshot_bytes"`
	SnapshotAgeMs int64  `json:"snapshot_age_ms"`  // -1: taken before the node started
	WriteMs       int64  `json:"write_ms"`         // age of the oldest write that is not durable yet
	Halted        string `json:"halted,omitempty"` // why the replica has stopped applying entries
	// ApplyLagMs estimates the time that the replica needs to apply the committed entries in its log.
	ApplyLagMs int64 `json:"apply_lag_ms,omitempty"`
	// Problems lists conditions that an operator should look at although the replica runs.
	Problems []string `json:"problems,omitempty"`
	// Lag is what the leader knows of a follower. It is nil for the leader, and if no leader answered.
	Lag *RaftLag `json:"lag,omitempty"`
}

// RaftLag is the distance of a replica to its leader, as the leader sees it.
type RaftLag struct {
	Match        uint64 `json:"match"`   // index up to which its log matches the leader's
	Entries      uint64 `json:"entries"` // number of entries that it may be missing
	Ms           int64  `json:"ms"`      // age of the oldest entry that it may be missing
	Active       bool   `json:"active"`  // has answered recently
	Snapshotting bool   `json:"snapshotting"`
	// SnapshotPercent is how much of the snapshot that is being sent it has, from 0 to 100.
	SnapshotPercent uint32 `json:"snapshot_percent,omitempty"`
}

// RaftTransferred is the answer to a transfer of leadership.
type RaftTransferred struct {
	Leader uint64 `json:"leader"` // node id
	Term   uint64 `json:"term"`
}

// RaftChange is a change of a node's replica in a group.
type RaftChange string

// The changes of a group's members. A new replica starts as a learner. Promotion makes it a voter.
const (
	RaftAddLearner RaftChange = "add-learner"
	RaftPromote    RaftChange = "promote"
	RaftDemote     RaftChange = "demote"
	RaftRemove     RaftChange = "remove"
)

// RaftMembers is the answer to a change of the members: the node ids after the change, and its log index.
type RaftMembers struct {
	Index    uint64   `json:"index"`
	Voters   []uint64 `json:"voters"`
	Learners []uint64 `json:"learners"`
}

// RaftSnapshot is the answer to the request for a snapshot.
type RaftSnapshot struct {
	Index uint64 `json:"index"`
}

// Raft returns the Raft groups and the log store's state of the node that answers.
func (c *Client) Raft(ctx context.Context) (*RaftNode, error) {
	return Invoke(ctx, c, Operations.ListGroups(), nil, nil)
}

// Group is a Raft group of the cluster.
type Group struct {
	client *Client
	name   string
}

// Group returns a Raft group by its name. The requests of the result fail if there is none.
func (c *Client) Group(name string) Group { return Group{c, name} }

// Status returns the state of the group's replicas on all members.
func (g Group) Status(ctx context.Context) (*RaftGroup, error) {
	return Invoke(ctx, g.client, Operations.GetGroup(), nil, nil, g.name)
}

// TransferLeadership transfers the leadership to the replica on a node. With node 0 the leader chooses the replica.
func (g Group) TransferLeadership(ctx context.Context, to uint64) (*RaftTransferred, error) {
	query := url.Values{}
	if to != 0 {
		query.Set("to", strconv.FormatUint(to, 10))
	}
	return Invoke(ctx, g.client, Operations.TransferLeadership(), nil, query, g.name)
}

// TakeSnapshot takes a snapshot of the replica on the node that answers.
func (g Group) TakeSnapshot(ctx context.Context) (*RaftSnapshot, error) {
	return Invoke(ctx, g.client, Operations.TakeSnapshot(), nil, nil, g.name)
}

// ChangeMember changes the membership of a node's replica. replica is the replica id in decimal. It is required only if the node has several replicas in the group,
// because it lost a disk.
func (g Group) ChangeMember(ctx context.Context, change RaftChange, node uint64, replica string) (*RaftMembers, error) {
	query := url.Values{"change": {string(change)}, "node": {strconv.FormatUint(node, 10)}}
	if replica != "" {
		query.Set("replica", replica)
	}
	return Invoke(ctx, g.client, Operations.ChangeGroupMember(), nil, query, g.name)
}
