package client

import "context"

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
	// Uncommitted counts those of them that have a member and events, but no offset yet.
	Uncommitted int `json:"uncommitted,omitempty"`
	// Problem says why nothing is known about the partitions.
	Problem string `json:"problem,omitempty"`
	// Stopped says why the group waits for a reset after a restore.
	Stopped string `json:"stopped,omitempty"`

	Members    []KafkaMember         `json:"members,omitempty"`
	Partitions []KafkaGroupPartition `json:"partitions,omitempty"`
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
	// Member is the id of the member that the partition is assigned to. It is empty unless the group is stable.
	Member string `json:"member,omitempty"`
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
