package topic

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/destructive"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Client manages the cluster's topics through one node. It is safe for concurrent use. Its methods block, so
// an actor must not call them; actors use [Subscribe].
//
// A request has until its context ends, or 10 seconds if that has no deadline. It waits for half of that time
// if the metadata has no leader. Errors match those of
// package partition, such as [partition.ErrNotFound] and [partition.ErrInvalid]. A change that fails had no
// effect, unless the error is [partition.ErrUnknownOutcome]. A change returns once it is committed, and the
// moves and elections that it causes come later. When the node stops, all calls end at once.
type Client struct {
	system *actor.ActorSystem
	stale  bool
	share  *partition.Share
}

// NewClient returns a client for the node that runs an actor system. It is the same as the node's method Topics.
func NewClient(system *actor.ActorSystem) *Client { return &Client{system: system} }

// Stale returns a client that reads this node's copy of the metadata. That works without a majority, but may
// miss the latest changes. Otherwise a read sees every change that was committed before it began.
func (c *Client) Stale() *Client { return &Client{system: c.system, stale: true, share: c.share} }

// Within returns a client that creates and grows topics on behalf of a team. Beyond the team's share, that fails with
// [partition.ErrInvalid] and the reason [partition.ReasonShare].
func (c *Client) Within(share metadata.Share) *Client {
	limited := *c
	limited.share = &partition.Share{
		Names:           share.Names,
		Prefixes:        share.Prefixes,
		ReplicasPerNode: uint32(share.ReplicasPerNode),
	}
	return &limited
}

// Config describes a new topic. Only Partitions is required.
type Config struct {
	Partitions int
	// ReplicationFactor defaults to the cluster's setting.
	ReplicationFactor int
	// MinInSync is the smallest number of replicas that must have a write. By default it is a majority of them,
	// and follows later changes of the factor. It then rises once all partitions have enough replicas in sync.
	MinInSync int
	// UncleanElection lets an offline partition lose acknowledged writes in order to get a leader.
	UncleanElection bool
	// Adopt is the id of a tracked topic with this name that a restore has forgotten. The new topic takes
	// over the data that nodes still store under that id. If there is none, see [Description.UnknownID].
	Adopt string
	// Settings are the topic's first settings, such as &topic.Settings{"log.max_age": "7d"}.
	Settings *Settings
}

// Create creates a topic, which is tracked if a node declares replicas for its name. The partitions of a tracked
// topic get leaders once their replicas have opened. Errors: [partition.ErrAlreadyExists], [partition.ErrNotEnoughNodes].
// A program that needs a topic when it starts calls [Client.Ensure] instead.
func (c *Client) Create(ctx context.Context, name string, cfg Config) error {
	request, err := cfg.request(name, c.share)
	if err != nil {
		return err
	}
	return c.control(ctx, request)
}

func (cfg Config) request(name string, share *partition.Share) (*partition.CreateTopic, error) {
	id, err := hex.DecodeString(cfg.Adopt)
	if err != nil || len(id) != 0 && len(id) != metadata.TopicIDSize {
		return nil, invalid("the id to adopt is %.50q, want 32 hexadecimal digits", cfg.Adopt)
	}
	if err := cmp.Or(checkName(name), checkRange("the number of partitions", cfg.Partitions, 1, metadata.MaxPartitions), checkReplication(cfg.ReplicationFactor, cfg.MinInSync)); err != nil {
		return nil, err
	}
	return &partition.CreateTopic{
		Name: name, Partitions: uint32(cfg.Partitions), ReplicationFactor: uint32(cfg.ReplicationFactor),
		MinIsr: uint32(cfg.MinInSync), UncleanElection: cfg.UncleanElection, Id: id, Adopt: len(id) > 0, Settings: cfg.Settings.request(),
		Share: share,
	}, nil
}

// Describe returns a topic.
func (c *Client) Describe(ctx context.Context, name string) (Description, error) {
	if err := checkName(name); err != nil {
		return Description{}, err
	}
	a, err := c.read(ctx, &metadata.GetTopic{Name: name})
	if err != nil {
		return Description{}, err
	}
	view, _ := a.Result.(*metadata.TopicView)
	return describeWithWarnings(a, view), nil
}

// Locate returns one partition with its leader, at a cost that doesn't depend on the size of its topic. If the key has
// no TopicID, it stands for the present topic with that name.
//
// The answer comes from this node's copy of the metadata, so it needs no majority, but may miss the latest election.
// Locate reads like [Client.Describe] only if that copy lacks the partition, or a creation or deletion through this node.
func (c *Client) Locate(ctx context.Context, key Key) (Partition, error) {
	if err := checkName(key.Topic); err != nil {
		return Partition{}, err
	}
	lags := c.system != nil && topicview.Of(c.system).Lags(key.Topic)
	a, err := c.read(ctx, nil)
	if err != nil {
		return Partition{}, err
	}
	t, p := a.State.Topic(key.Topic), a.State.Partition(key.Topic, key.Partition)
	if id := hex.EncodeToString(t.GetId()); p != nil && !lags && cmp.Or(key.TopicID, id) == id {
		return describePartition(a, t, p, Key{key.Topic, id, key.Partition}), nil
	}
	if a, err = c.read(ctx, &metadata.GetTopic{Name: key.Topic}); err != nil {
		return Partition{}, err
	}
	view, _ := a.Result.(*metadata.TopicView)
	id := hex.EncodeToString(view.GetTopic().GetId())
	switch {
	case cmp.Or(key.TopicID, id) != id:
		return Partition{}, notFound("topic %q has the id %s, not %.50q", key.Topic, id, key.TopicID)
	case uint64(key.Partition) >= uint64(len(view.GetPartitions())):
		return Partition{}, notFound("partition %v does not exist: the topic has %d", key, len(view.GetPartitions()))
	}
	return describePartition(a, view.Topic, view.Partitions[key.Partition], Key{key.Topic, id, key.Partition}), nil
}

// Page selects the topics whose names begin with Prefix and sort after After.
type Page struct {
	Prefix, After string
	// Limit is the most topics to return. With 0, as many are returned as fit into one answer.
	Limit uint32
}

// List returns topics in the order of their names. If more is true, call it again with the last name as After.
func (c *Client) List(ctx context.Context, page Page) (topics []Description, more bool, err error) {
	if err := cmp.Or(checkText("prefix", page.Prefix), checkText("name to list after", page.After)); err != nil {
		return nil, false, err
	}
	a, err := c.read(ctx, &metadata.ListTopics{Prefix: page.Prefix, After: page.After, Limit: page.Limit})
	if err != nil {
		return nil, false, err
	}
	list, _ := a.Result.(*metadata.TopicList)
	for _, view := range list.GetTopics() {
		topics = append(topics, describeWithWarnings(a, view))
	}
	return topics, list.GetMore(), nil
}

// AddPartitions adds partitions until the topic has total of them, so it is safe to repeat. No data moves to
// the new partitions, and partitions can't be removed.
func (c *Client) AddPartitions(ctx context.Context, name string, total int) error {
	if err := cmp.Or(checkName(name), checkRange("the number of partitions", total, 1, metadata.MaxPartitions)); err != nil {
		return err
	}
	return c.control(ctx, &partition.GrowTopic{Name: name, Partitions: uint32(total), Share: c.share})
}

// Update lists the settings to change. A field with its zero value keeps the setting. See [Config] for their meaning.
type Update struct {
	ReplicationFactor int
	MinInSync         int
	UncleanElection   *bool
	Settings          *SettingsChange
	// MinInSyncFollows returns to the default minimum, which follows the factor. It can't be given with MinInSync.
	MinInSyncFollows bool
}

// Update changes all the given settings or none. After a change of the factor, moves add or remove replicas.
// A partition with fewer in-sync replicas than a new MinInSync acknowledges nothing until enough have caught up. The
// default minimum waits for them instead.
func (c *Client) Update(ctx context.Context, name string, u Update) error {
	if u.Settings.isEmpty() {
		u.Settings = nil
	}
	if u == (Update{}) {
		return invalid("the update of topic %.50q is empty: give a replication factor, a minimum, a rule for unclean elections or settings", name)
	}
	if err := checkReplication(u.ReplicationFactor, u.MinInSync); err != nil {
		return err
	}
	if u.MinInSyncFollows && u.MinInSync != 0 {
		return invalid("min in-sync replicas can't both be %d and follow the replication factor", u.MinInSync)
	}
	command := &metadata.UpdateTopicConfig{Name: name, MinimumFollows: u.MinInSyncFollows}
	if u.ReplicationFactor != 0 {
		command.ReplicationFactor = new(uint32(u.ReplicationFactor))
	}
	if u.MinInSync != 0 {
		command.MinIsr = new(uint32(u.MinInSync))
	}
	if u.UncleanElection != nil {
		command.UncleanElection = new(*u.UncleanElection)
	}
	if u.Settings != nil {
		u.Settings.addTo(command)
	}
	err := c.write(ctx, name, command)
	destructive.LogCall(ctx, c.system, destructive.Line{Operation: "topic.Client.Update", Target: name}, err)
	return err
}

// Reassign moves a partition to the given nodes, as many as the replication factor. It also pins the partition
// there, so that it doesn't move for the sake of balance. Without nodes it only removes the pin.
func (c *Client) Reassign(ctx context.Context, name string, partition uint32, nodes []uint64) error {
	if err := checkRange("the number of replicas", len(nodes), 0, metadata.MaxReplicationFactor); err != nil {
		return err
	}
	return c.write(ctx, name, &metadata.MovePartition{Topic: name, Partition: partition, Replicas: slices.Clone(nodes)})
}

// CancelMove takes a moving partition back to its former replicas, and pins it there.
func (c *Client) CancelMove(ctx context.Context, name string, partition uint32) error {
	return c.write(ctx, name, &metadata.CancelMove{Topic: name, Partition: partition})
}

// Election chooses the leader of a partition.
type Election struct {
	// Node should lead whenever it can. With 0 the cluster chooses.
	Node uint64
	// AcceptLoss lets an offline partition go on with a node that is not in sync. Acknowledged writes that
	// this node lacks are lost for good. Without a Node, the running replicas first say where their logs end, and
	// the highest goes on. A partition that has a leader loses writes only if you name a node whose [Copy] is held.
	AcceptLoss bool
}

// Elect asks for another leader. The present one resigns first.
func (c *Client) Elect(ctx context.Context, name string, partition uint32, e Election) error {
	err := c.write(ctx, name, &metadata.ElectLeader{Topic: name, Partition: partition, NodeId: e.Node, AcceptLoss: e.AcceptLoss})
	if e.AcceptLoss {
		line := destructive.Line{Operation: "topic.Client.Elect", Target: fmt.Sprintf("%s/%d", name, partition)}
		destructive.LogCall(ctx, c.system, line, err)
	}
	return err
}

// Track turns an untracked topic into a tracked one, which can't be undone. For each partition in order,
// sources names the node that has its data; the present leader may have none. The other replicas copy from
// that node, and lose whatever it lacks. Errors: [partition.ErrAlreadyExists] if the topic is tracked.
func (c *Client) Track(ctx context.Context, name string, sources []uint64) error {
	if err := checkRange("the number of nodes with a partition's data", len(sources), 1, metadata.MaxPartitions); err != nil {
		return err
	}
	err := c.write(ctx, name, &metadata.TrackTopic{Topic: name, Sources: slices.Clone(sources)})
	destructive.LogCall(ctx, c.system, destructive.Line{Operation: "topic.Client.Track", Target: name}, err)
	return err
}

// Delete deletes a topic. The replicas of a tracked topic receive [Drop], also on nodes that return later.
// It fails with [partition.ErrInvalid] if the topic has the setting log.protected=true.
func (c *Client) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	err := c.control(ctx, &partition.DeleteTopic{Name: name})
	destructive.LogCall(ctx, c.system, destructive.Line{Operation: "topic.Client.Delete", Target: name}, err)
	return err
}
