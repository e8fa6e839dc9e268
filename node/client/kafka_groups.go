package client

import (
	"context"
	"time"
)

// KafkaGroups is the list of the consumer groups of Kafka's clients.
type KafkaGroups struct {
	Groups []KafkaGroup `json:"groups"` // by name, and without their members and partitions
}

// KafkaGroup says how far a consumer group of Kafka's clients has got in its topics.
type KafkaGroup struct {
	Name string `json:"name"`
	// Owner is the name of the token that has first used the group, or its host if there are no tokens.
	Owner string `json:"owner,omitempty"`
	// State is Empty, PreparingRebalance, CompletingRebalance, Reconciling or Stable, as in Kafka.
	State       string `json:"state"`
	Generation  int32  `json:"generation"`
	MemberCount int    `json:"member_count"`
	// Topics lists the topics in which the group has offsets or assigned partitions.
	Topics []string `json:"topics"`
	// Lag counts the events after the committed offsets, in all partitions whose lag is known.
	Lag uint64 `json:"lag"`
	// Unknown counts the partitions whose lag isn't known, because their logs haven't answered or because they are uncommitted.
	Unknown int `json:"unknown"`
	// Uncommitted counts those of them that have events, but no offset yet. The group may begin at their start or at their end.
	Uncommitted int `json:"uncommitted,omitempty"`
	// TopicLags divides Lag, Unknown and Uncommitted among the Topics.
	TopicLags []KafkaTopicLag `json:"topic_lags,omitempty"`
	// LastCommit is when a commit last changed one of its offsets, if that is known.
	LastCommit time.Time `json:"last_commit,omitzero"`
	// LagPerSecond says how fast the lag has grown in about the last minute. It is negative while the group catches up.
	LagPerSecond float64 `json:"lag_per_second,omitempty"`
	// StalledSince is set if the lag has grown at least 30 seconds ago, and the group has committed nothing since.
	StalledSince time.Time `json:"stalled_since,omitzero"`
	// Problem says why nothing is known about the partitions.
	Problem string `json:"problem,omitempty"`
	// Stopped says why the group waits for a reset after a restore.
	Stopped string `json:"stopped,omitempty"`
	// Queue is nil unless it is a share group, whose Lag counts the unfinished records.
	Queue *QueueFigures `json:"queue,omitempty"`

	Members    []KafkaMember         `json:"members,omitempty"`
	Partitions []KafkaGroupPartition `json:"partitions,omitempty"`
	// History has the lag of about the last ten minutes, the oldest first. A list of groups leaves it out.
	History []KafkaLagSample `json:"history,omitempty"`
}

// KafkaTopicLag is a consumer group's lag in one topic. For its figures, see [KafkaGroup].
type KafkaTopicLag struct {
	Topic       string `json:"topic"`
	Lag         uint64 `json:"lag"`
	Unknown     int    `json:"unknown,omitempty"`
	Uncommitted int    `json:"uncommitted,omitempty"`
	// FirstUncommitted has the numbers of up to ten of the uncommitted partitions.
	FirstUncommitted []uint32 `json:"first_uncommitted,omitempty"`
}

// KafkaLagSample is a consumer group's lag at one time.
type KafkaLagSample struct {
	Time time.Time `json:"time"`
	Lag  uint64    `json:"lag"`
}

// KafkaMember is a member of a consumer group. Its client has chosen all texts but the host.
type KafkaMember struct {
	ID string `json:"id"`
	// Instance is the group.instance.id of a static member.
	Instance string `json:"instance,omitempty"`
	Client   string `json:"client"`
	Host     string `json:"host"`
}

// KafkaGroupPartition is a consumer group's progress in one partition.
type KafkaGroupPartition struct {
	Topic     string `json:"topic"`
	Partition uint32 `json:"partition"`
	// Offset is the offset of the next event. It is nil until the group has committed one.
	Offset *uint64 `json:"offset,omitempty"`
	// Lag counts the events after the offset. It is nil without an offset, or if the log hasn't answered.
	Lag *uint64 `json:"lag,omitempty"`
	// Committed is when a commit last changed the offset, if that is known.
	Committed time.Time `json:"committed,omitzero"`
	// Member is the id of the member that the partition is assigned to. It is empty unless the group is stable.
	Member string `json:"member,omitempty"`
	// Queue is nil unless the group is a share group. Offset is then that of the first unfinished record.
	Queue *QueueFigures `json:"queue,omitempty"`
}

// ResetKafkaGroup says where to move the offsets of a consumer group.
type ResetKafkaGroup struct {
	// Topic is empty for all topics in which the group has offsets. With a topic, the group needn't exist yet.
	Topic string `json:"topic,omitempty"`
	// To names the place. If it also names partitions, there must be only one topic.
	To ResetConsumer `json:"to"`
}

// KafkaGroupReset is the result of a reset.
type KafkaGroupReset struct {
	Moves  []KafkaOffsetMove `json:"moves"`
	DryRun bool              `json:"dry_run,omitempty"`
}

// KafkaOffsetMove has a group's offset in a partition before and after a reset.
type KafkaOffsetMove struct {
	Topic     string `json:"topic"`
	Partition uint32 `json:"partition"`
	// From is nil if the group had no offset.
	From *uint64 `json:"from,omitempty"`
	To   uint64  `json:"to"`
}

// KafkaGroups lists the consumer groups of Kafka's clients with their lags.
func (c *Client) KafkaGroups(ctx context.Context) (*KafkaGroups, error) {
	return Invoke(ctx, c, Operations.ListKafkaGroups(), nil, nil)
}

// KafkaGroup returns the members of a consumer group, and the offset, lag and member of each partition.
func (c *Client) KafkaGroup(ctx context.Context, name string) (*KafkaGroup, error) {
	return Invoke(ctx, c, Operations.GetKafkaGroup(), nil, nil, name)
}

// ResetKafkaGroup moves the offsets of a consumer group. It fails with [CodeRefused] while the group has members.
func (c *Client) ResetKafkaGroup(ctx context.Context, name string, r ResetKafkaGroup) (*KafkaGroupReset, error) {
	return Invoke(ctx, c, Operations.ResetKafkaGroup(), &r, nil, name)
}

// DeleteKafkaGroup deletes a consumer group with its offsets. It fails with [CodeRefused] while the group has members.
func (c *Client) DeleteKafkaGroup(ctx context.Context, name string) error {
	return errorOf(Invoke(ctx, c, Operations.DeleteKafkaGroup(), nil, nil, name))
}
