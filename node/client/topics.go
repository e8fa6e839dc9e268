package client

import (
	"context"
	"iter"
	"net/url"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
)

// TopicMove is a change of a partition's replicas that has not ended.
type TopicMove struct {
	From    []uint64  `json:"from" openapi:"[]NodeID"`
	To      []uint64  `json:"to" openapi:"[]NodeID"`
	Reason  string    `json:"reason"`
	Started time.Time `json:"started,omitzero"` // zero while the move waits for its turn
}

// ReplicaProgress says how far a replica outside the in-sync set has got. The app chooses the unit of offsets.
type ReplicaProgress struct {
	Node     uint64    `json:"node" openapi:"NodeID"`
	Offset   uint64    `json:"offset"`
	Goal     uint64    `json:"goal"`
	Advanced time.Time `json:"advanced,omitzero"` // when Offset last rose
}

// ReplicaCopy says where the log of one replica ends.
type ReplicaCopy struct {
	Node   uint64 `json:"node" openapi:"NodeID"`
	Epoch  uint64 `json:"epoch"`  // the leader epoch of the last record
	Offset uint64 `json:"offset"` // follows the last record
	// Held is true if the copy has turned up after the recovery from a restore, and may have writes that the leader lacks.
	Held bool `json:"held,omitempty"`
}

// UpdateTopic lists the settings of a topic to change. Nil keeps a setting.
type UpdateTopic struct {
	ReplicationFactor *uint32 `json:"replication_factor,omitempty" jsonschema:"minimum=1,maximum=16"`
	MinInSync         *uint32 `json:"min_in_sync,omitempty" jsonschema:"maximum=16"` // 0: a majority, which follows the replication factor
	UncleanElection   *bool   `json:"unclean_election,omitempty"`                    // an offline partition may lose acknowledged writes in order to get a leader
	// Settings changes single keys of the topic's settings.
	Settings *TopicSettingsChange `json:"settings,omitempty"`
}

// TopicSettings is a small map that is created and deleted with its topic, and that the topic's replicas receive. It has
// up to 32 keys, and 4 KiB in all. Keys that begin with "log." belong to the library, which has log.max_age and log.max_bytes.
type TopicSettings map[string]string

// TopicSettingsChange changes some of a topic's settings, and keeps the others. A key can't be in both fields.
type TopicSettingsChange struct {
	Set    map[string]string `json:"set,omitempty"`    // the keys to add or replace
	Remove []string          `json:"remove,omitempty"` // it is no error if the topic lacks one of these keys
}

// UpdateTopic changes all the given settings or none. After a change of the factor, moves add or remove replicas.
func (c *Client) UpdateTopic(ctx context.Context, name string, update UpdateTopic) error {
	return errorOf(Invoke(ctx, c, Operations.UpdateTopic(), &update, nil, name))
}

// AddPartitions adds partitions until a topic has total of them, so it is safe to repeat.
func (c *Client) AddPartitions(ctx context.Context, name string, total uint32) error {
	return errorOf(Invoke(ctx, c, Operations.AddPartitions(), &adminwire.AddPartitions{Total: total}, nil, name))
}

// TrackTopic turns an untracked topic into a tracked one, which can't be undone. For each partition in order,
// sources names the node that has its data. The other replicas lose whatever that node lacks.
func (c *Client) TrackTopic(ctx context.Context, name string, sources []uint64) error {
	return errorOf(Invoke(ctx, c, Operations.TrackTopic(), &adminwire.TrackTopic{Sources: sources}, nil, name))
}

// ReassignPartition begins to move a topic's partition to the given nodes, as many as the replication factor.
// It also pins the partition there, so that it doesn't move for the sake of balance.
func (c *Client) ReassignPartition(ctx context.Context, name string, partition uint32, nodes []uint64) error {
	return errorOf(Invoke(ctx, c, Operations.ReassignPartition(), &adminwire.Reassignment{Nodes: nodes}, nil, name, decimal(uint64(partition))))
}

// UnpinPartition lets the cluster choose the replicas of a topic's partition again.
func (c *Client) UnpinPartition(ctx context.Context, name string, partition uint32) error {
	return errorOf(Invoke(ctx, c, Operations.UnpinPartition(), nil, nil, name, decimal(uint64(partition))))
}

// CancelMove takes a topic's moving partition back to its former replicas, and pins it there.
func (c *Client) CancelMove(ctx context.Context, name string, partition uint32) error {
	return errorOf(Invoke(ctx, c, Operations.CancelMove(), nil, nil, name, decimal(uint64(partition))))
}

// ElectLeader chooses the leader of a topic's partition.
type ElectLeader struct {
	// Node should lead whenever it can. With 0 the cluster chooses.
	Node uint64 `json:"node,omitempty"`
	// AcceptLoss lets an offline partition go on with a node that is not in sync. Acknowledged writes that
	// this node lacks are lost for good. Without a node, the replica whose log ends highest goes on. A partition that
	// has a leader loses writes only if you name a node whose copy is held.
	AcceptLoss bool `json:"accept_loss,omitempty"`
}

// ElectLeader asks for another leader of a topic's partition. It returns before the present one has handed over.
func (c *Client) ElectLeader(ctx context.Context, name string, partition uint32, election ElectLeader) error {
	return errorOf(Invoke(ctx, c, Operations.ElectLeader(), &election, nil, name, decimal(uint64(partition))))
}

// TopicEvent is a change of the watched topics.
type TopicEvent struct {
	Type TopicEventType `json:"type"`
	// Topic is set for TopicChanged and TopicDeleted. It lists only the partitions that are new or have changed.
	Topic *Topic `json:"topic,omitempty"`
}

// TopicEventType says what a TopicEvent means.
type TopicEventType string

// The types of TopicEvent.
const (
	// TopicsReset begins each connection. All watched topics follow in full, each as a TopicChanged, and then a
	// TopicsCurrent. A topic that is not among them does not exist.
	TopicsReset   TopicEventType = "reset"
	TopicsCurrent TopicEventType = "current"
	TopicChanged  TopicEventType = "changed"
	TopicDeleted  TopicEventType = "deleted"
)

// TopicWatchOptions configure [Client.WatchTopics].
type TopicWatchOptions struct {
	// Interrupted is called when the connection is lost, before the client connects again. Optional.
	Interrupted func(error)
}

// WatchTopics returns the assignments of the topics that match a pattern, and then their changes until ctx ends.
// The pattern is a name in which "*" stands for any text. A slow reader skips to the latest assignments. After a
// lost connection the client connects again, like [Client.Events].
func (c *Client) WatchTopics(ctx context.Context, pattern string, o TopicWatchOptions) iter.Seq2[TopicEvent, error] {
	return follow(ctx, c, Operations.WatchTopics(), subscription{query: url.Values{}, interrupted: o.Interrupted}, pattern)
}
