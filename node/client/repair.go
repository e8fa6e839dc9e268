package client

import (
	"context"
	"io"
	"net/url"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// RepairOptions says from what partitions without a quorum are repaired. A surviving replica is
// used unless the backup is newer.
type RepairOptions struct {
	// Lost are the stopped nodes whose data is gone. All other nodes must run.
	Lost []uint64
	// Backup is optional. It is read from its start for each node that is asked.
	Backup io.ReaderAt
	// OtherCluster accepts a backup with another cluster id, such as one from before a restore.
	OtherCluster bool
	// Empty lets a partition start without state if there is neither a replica nor a backup of it.
	Empty bool
	// Group and Node, if set, name a copy that is set aside or has halted. Only its partition is
	// repaired, from that copy, even if it has a quorum.
	Group string
	Node  uint64
}

// RepairSource is where the state of a repaired partition comes from.
type RepairSource string

// The sources of a repair.
const (
	RepairFromReplica RepairSource = "replica"
	RepairFromBackup  RepairSource = "backup"
	RepairEmpty       RepairSource = "empty"
	RepairNone        RepairSource = "none" // the partition is not repaired
)

// Repair is the plan of a repair, or its result.
type Repair struct {
	Partitions []PartitionRepair `json:"partitions"`
	// SetAside is what earlier repairs have left on the nodes that run.
	SetAside []SetAsideCopy `json:"set_aside"`
	// BackupCreated is when the backup was taken, zero without one.
	BackupCreated time.Time `json:"backup_created,omitzero"`
}

// PartitionRepair is the repair of one partition.
type PartitionRepair struct {
	Kind      string       `json:"kind"`
	Partition uint32       `json:"partition"`
	Source    RepairSource `json:"source"`
	Node      uint64       `json:"node,omitempty" openapi:"NodeID"` // that gets the first replica
	Index     uint64       `json:"index,omitempty"`                 // of the last log entry that is kept
	MayLose   string       `json:"may_lose,omitempty"`              // in words
	Problem   string       `json:"problem,omitempty"`               // why the partition is not repaired
}

// SetAsideCopy is a node's data of a group that a repair has replaced.
type SetAsideCopy struct {
	Group string `json:"group"`
	Node  uint64 `json:"node" openapi:"NodeID"`
	Term  uint64 `json:"term"`  // of its last log entry
	Index uint64 `json:"index"` // of its last log entry
	Bytes uint64 `json:"bytes"`
}

// PlanRepair returns what [Client.ApplyRepair] would do now. Only ctx limits the time.
func (c *Client) PlanRepair(ctx context.Context, o RepairOptions) (*Repair, error) {
	r := o.prepare(Operations.PlanRepair())
	r.write = false
	return r.send(ctx, c)
}

// ApplyRepair gives each partition that has lost its quorum a new group. Acknowledged writes may
// be lost. With the call, the caller confirms that the lost nodes are stopped. Partitions with a
// Problem are not repaired, and the call can be repeated. Only ctx limits the time.
func (c *Client) ApplyRepair(ctx context.Context, o RepairOptions) (*Repair, error) {
	r := o.prepare(Operations.ApplyRepair())
	r.query.Set("confirm_stopped", "true")
	return r.send(ctx, c)
}

// AcceptRepairs ends the finding [CauseTransactionsTorn] for all repairs and recoveries so far. It changes no key.
func (c *Client) AcceptRepairs(ctx context.Context) error {
	return errorOf(Invoke(ctx, c, Operations.AcceptRepairs(), nil, nil))
}

// DeleteSetAside deletes the copies that repairs have set aside, and returns them. All nodes but
// the lost ones must run.
func (c *Client) DeleteSetAside(ctx context.Context, lost ...uint64) (*Repair, error) {
	return RepairOptions{Lost: lost}.prepare(Operations.DeleteSetAside()).send(ctx, c)
}

func (o RepairOptions) prepare(op operation.Of[none, *Repair]) prepared[*Repair] {
	query := url.Values{}
	for _, id := range o.Lost {
		query.Add("lost", strconv.FormatUint(id, 10))
	}
	if o.OtherCluster {
		query.Set("other_cluster", "true")
	}
	if o.Empty {
		query.Set("empty", "true")
	}
	if o.Group != "" || o.Node != 0 {
		query.Set("group", o.Group)
		query.Set("node", strconv.FormatUint(o.Node, 10))
	}
	r := prepare(op, nil, query)
	r.upload = o.Backup
	return r
}
