package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
)

// Status returns the state of the cluster as seen by the node that answers.
func (c *Client) Status(ctx context.Context) (*Status, error) {
	return Invoke(ctx, c, Operations.GetStatus(), nil, nil)
}

// StatusSummary is like [Client.Status], but counts the partitions of topics instead of listing them, so its size
// doesn't depend on their number.
func (c *Client) StatusSummary(ctx context.Context) (*Status, error) {
	return Invoke(ctx, c, Operations.GetStatus(), nil, url.Values{"summary": {"true"}})
}

// Members returns the members as seen by the node that answers.
func (c *Client) Members(ctx context.Context) (*Members, error) {
	return Invoke(ctx, c, Operations.ListMembers(), nil, nil)
}

// KeyOwner returns the member that the hash ring assigns a key to, as seen by the node that answers.
func (c *Client) KeyOwner(ctx context.Context, key string) (*Member, error) {
	return Invoke(ctx, c, Operations.GetKeyOwner(), nil, url.Values{"key": {key}})
}

// Ready returns the conditions of the node. If the node is not ready, the error has CodeNotReady and contains them.
func (c *Client) Ready(ctx context.Context) (*Health, error) {
	return Invoke(ctx, c, Operations.CheckReady(), nil, url.Values{"verbose": {"true"}})
}

// Topics returns one page of the topics.
func (c *Client) Topics(ctx context.Context, o ListOptions) (*Topics, error) {
	return Invoke(ctx, c, Operations.ListTopics(), nil, o.query())
}

// Topic reads one topic, linearizably.
func (c *Client) Topic(ctx context.Context, name string) (*Topic, error) {
	return Invoke(ctx, c, Operations.GetTopic(), nil, nil, name)
}

// CreateTopic creates a topic and assigns its partitions.
func (c *Client) CreateTopic(ctx context.Context, topic CreateTopic) (*Topic, error) {
	return c.CreateTopicWith(ctx, topic, TopicOptions{})
}

// CreateTopicWith is [Client.CreateTopic] with options.
func (c *Client) CreateTopicWith(ctx context.Context, topic CreateTopic, o TopicOptions) (*Topic, error) {
	body := &adminwire.CreateTopic{
		Name: topic.Name, Partitions: topic.Partitions, ReplicationFactor: topic.ReplicationFactor,
		MinInSync: o.MinInSync, UncleanElection: o.UncleanElection, Adopt: o.Adopt,
	}
	if o.Settings != nil {
		body.Settings = *o.Settings
	}
	return Invoke(ctx, c, Operations.CreateTopic(), body, nil)
}

// Plan returns the moves of replicas that the cluster would make now, as if the given nodes were draining. It changes nothing.
func (c *Client) Plan(ctx context.Context, draining ...uint64) (*Plan, error) {
	query := url.Values{}
	for _, id := range draining {
		query.Add("drain", strconv.FormatUint(id, 10))
	}
	return Invoke(ctx, c, Operations.GetPlan(), nil, query)
}

// PauseBalance keeps the cluster from starting moves of replicas that only improve their spread. Repairs, drains,
// reassignments and changes of leaders go on.
func (c *Client) PauseBalance(ctx context.Context) error {
	return errorOf(Invoke(ctx, c, Operations.PauseBalance(), nil, nil))
}

// ResumeBalance undoes [Client.PauseBalance]. Both are safe to repeat.
func (c *Client) ResumeBalance(ctx context.Context) error {
	return errorOf(Invoke(ctx, c, Operations.ResumeBalance(), nil, nil))
}

// Kinds returns one page of the kinds of replicated actors.
func (c *Client) Kinds(ctx context.Context, o ListOptions) (*Kinds, error) {
	return Invoke(ctx, c, Operations.ListKinds(), nil, o.query())
}

// Kind returns a kind with its partitions, their replicas and leaders.
func (c *Client) Kind(ctx context.Context, name string) (*Kind, error) {
	return Invoke(ctx, c, Operations.GetKind(), nil, nil, name)
}

// DeleteKind deletes a kind that no node runs any more, with the state of all its keys.
func (c *Client) DeleteKind(ctx context.Context, name string) error {
	return errorOf(Invoke(ctx, c, Operations.DeleteKind(), nil, nil, name))
}

// KindUpdate has the settings of a kind that can be changed. Those that are zero stay.
type KindUpdate struct {
	ReplicationFactor uint32 `json:"replication_factor,omitempty" jsonschema:"minimum=1"`
	// AutoSplit says whether the partitions of a durable kind split when they are large or busy.
	AutoSplit *bool `json:"auto_split,omitempty"`
	// AcceptTypes lets the running nodes whose types conflict serve the kind. Stored values that don't fit their types
	// then read as zero, or can't be read.
	AcceptTypes bool `json:"accept_types,omitempty"`
	// Partitions resizes a kind of ordinary actors that has the option Resizable. It can't be combined with the others.
	Partitions uint32 `json:"partitions,omitempty" jsonschema:"minimum=1"`
}

// KindSplit says which partitions split. Without a field their number doubles, which is refused
// while the kind is splitting.
type KindSplit struct {
	// To is the number of partitions that the kind should have. Those with the most keys split.
	To uint32 `json:"to,omitempty" jsonschema:"minimum=1"`
	// Partition is the only one that splits.
	Partition *uint32 `json:"partition,omitempty"`
	// Stop cancels the splits that have not finished. Their keys stay where they are.
	Stop bool `json:"stop,omitempty"`
}

// SplitKind splits partitions of a durable kind while it runs. It returns at once, and the splits
// have finished when KindStatus.Splitting is 0. Then they can't be undone.
func (c *Client) SplitKind(ctx context.Context, name string, split KindSplit) (*KindStatus, error) {
	return Invoke(ctx, c, Operations.SplitKind(), &split, nil, name)
}

// UpdateKind changes a kind. It returns at once, and the cluster then adds or removes replicas.
func (c *Client) UpdateKind(ctx context.Context, name string, update KindUpdate) (*KindStatus, error) {
	return Invoke(ctx, c, Operations.UpdateKind(), &update, nil, name)
}

// DeleteTopic deletes a topic and its partitions.
func (c *Client) DeleteTopic(ctx context.Context, name string) error {
	return errorOf(Invoke(ctx, c, Operations.DeleteTopic(), nil, nil, name))
}

// GetConfig reads a key, linearizably. Calls that overlap may share a request.
func (c *Client) GetConfig(ctx context.Context, key string) (*ConfigEntry, error) {
	return c.read(ctx, key)
}

// GetConfigStale reads a key from the replica of the node that answers. The value may be outdated.
func (c *Client) GetConfigStale(ctx context.Context, key string) (*ConfigEntry, error) {
	return c.getConfig(ctx, key, url.Values{"stale": {"true"}})
}

// PutConfig sets a key unconditionally. Small writes, deletions and transactions that overlap may share a request,
// in which each keeps its own result and deadline.
func (c *Client) PutConfig(ctx context.Context, key string, value []byte) (*ConfigChanged, error) {
	return c.putConfig(ctx, key, value, nil)
}

// CompareAndSetConfig sets a key if its revision is the given one; with revision 0, if the key does not exist. Otherwise it returns
// CodeRevisionMismatch.
func (c *Client) CompareAndSetConfig(ctx context.Context, key string, value []byte, revision uint64) (*ConfigChanged, error) {
	return c.putConfig(ctx, key, value, &revision)
}

// DeleteConfig deletes a key. Deleting a key that does not exist is not an error.
func (c *Client) DeleteConfig(ctx context.Context, key string) (*ConfigChanged, error) {
	return c.deleteConfig(ctx, key, nil)
}

// CompareAndDeleteConfig deletes a key if its revision is the given one. Otherwise it returns CodeRevisionMismatch.
func (c *Client) CompareAndDeleteConfig(ctx context.Context, key string, revision uint64) (*ConfigChanged, error) {
	return c.deleteConfig(ctx, key, &revision)
}

// ListConfig returns one page of the configuration.
func (c *Client) ListConfig(ctx context.Context, o ListOptions) (*ConfigList, error) {
	return Invoke(ctx, c, Operations.ListConfig(), nil, o.query())
}

// ListOptions select a page of topics or configuration keys. Each page is a separate linearizable read.
type ListOptions struct {
	Prefix string
	After  string // only names after this one
	Limit  int    // 0: as many as one answer can hold
	Stale  bool   // read from the replica of the node that answers; may be outdated
}

func (o ListOptions) query() url.Values {
	query := valuesOf(map[string]string{"prefix": o.Prefix, "after": o.After})
	if o.Limit != 0 {
		query.Set("limit", strconv.Itoa(o.Limit))
	}
	if o.Stale {
		query.Set("stale", "true")
	}
	return query
}
