package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// lookupTimeout is how long a request waits for the metadata's majority to say whether a topic exists.
	lookupTimeout = 2 * time.Second
	// freshTimeout is how long Metadata waits for the majority, before it answers from this node's copy.
	freshTimeout = 500 * time.Millisecond
	// PartitionCost is the memory that one partition takes while Metadata is answered, with its topic.Partition.
	PartitionCost = 640
)

// Find returns a tracked topic. If this node knows no such topic, or none with the given partition, it asks the metadata's
// majority, because the client may just have changed the topic through another node. The result may still lack the partition.
func (ts *Topics) Find(ctx context.Context, name string, partition int32) (*Topic, error) {
	ts.mu.RLock()
	t := ts.byName[name]
	ts.mu.RUnlock()
	if t != nil && int(partition) < t.partitions {
		return t, nil
	}
	d, err := ts.Describe(ctx, name)
	switch {
	case err == nil:
		return infoOf(d, len(d.Partitions)), nil
	case t != nil:
		return t, nil
	case errors.Is(err, kerr.InvalidTopicException): // Kafka checks a name only where it could create the topic
		return nil, ErrNoTopic
	}
	return nil, err
}

// A Lookup finds one topic for all its partitions in a request, so that missing ones don't each cost a question to the majority.
type Lookup struct {
	Topics *Topics
	Name   string

	info *Topic
	// Err may be set from the start, to refuse all partitions.
	Err     error
	isFresh bool
}

// Find returns an error unless the topic has the partition.
func (l *Lookup) Find(ctx context.Context, partition int32) (*Topic, error) {
	if l.Err == nil && !l.isFresh && (l.info == nil || int(partition) >= l.info.partitions) {
		l.info, l.Err = l.Topics.Find(ctx, l.Name, partition)
		l.isFresh = l.Err == nil && int(partition) >= l.info.partitions
	}
	if l.Err != nil {
		return nil, l.Err
	}
	return l.info, l.info.CheckPartition(partition)
}

// Describe asks the metadata's majority about a topic.
func (ts *Topics) Describe(ctx context.Context, name string) (topic.Description, error) {
	return describe(ctx, ts.client(), name)
}

// describe hides the topics that store no events.
func describe(ctx context.Context, client *topic.Client, name string) (topic.Description, error) {
	if err := metadata.ValidTopicName(name); err != nil {
		return topic.Description{}, errcode.Refuse(kerr.InvalidTopicException, "%v", err)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	d, err := client.Describe(ctx, name)
	if errors.Is(err, partition.ErrNotFound) || err == nil && !d.Tracked {
		return topic.Description{}, ErrNoTopic
	}
	return d, err
}

// ErrNoTopic is also the error for a topic that stores no events, because clients must not see those.
var ErrNoTopic = errcode.Refuse(kerr.UnknownTopicOrPartition, "the topic doesn't exist, or is no log")

// A Viewer is a client, whose role decides which topics it may see.
type Viewer interface {
	// CheckSignedIn refuses a client without a valid token.
	CheckSignedIn() error
	MayDescribeTopic(topic string) bool
}

// Each visits the topics that the client may see, in the order of their names. A client that hasn't signed in gets
// an error, because an empty list would look like an empty cluster.
func (ts *Topics) Each(ctx context.Context, c Viewer, visit func(topic.Description)) error {
	if err := c.CheckSignedIn(); err != nil {
		return err
	}
	client := ts.client()
	fresh, cancel := context.WithTimeout(ctx, freshTimeout)
	defer cancel()
	list, more, err := client.List(fresh, topic.Page{})
	client = client.Stale()
	if err != nil {
		list, more, err = client.List(ctx, topic.Page{})
	}
	for err == nil {
		for _, d := range list {
			if d.Tracked && c.MayDescribeTopic(d.Name) {
				visit(d)
			}
		}
		if !more {
			return nil
		}
		list, more, err = client.List(ctx, topic.Page{After: list[len(list)-1].Name})
	}
	return err
}

// A FreshReader describes the topics of one request. It asks the majority for the first, which brings this node's copy up to
// date for the others.
type FreshReader struct {
	client            *topic.Client
	hasAsked, isStale bool
}

// NewFreshReader returns a reader for one request.
func (ts *Topics) NewFreshReader() *FreshReader { return &FreshReader{client: ts.client()} }

// Describe falls back on this node's copy if the majority doesn't answer in time. A topic that the copy lacks then gets
// LEADER_NOT_AVAILABLE, because only the majority can say that it doesn't exist.
func (r *FreshReader) Describe(ctx context.Context, name string) (topic.Description, error) {
	if !r.hasAsked {
		fresh, cancel := context.WithTimeout(ctx, freshTimeout)
		defer cancel()
		d, err := describe(fresh, r.client, name)
		r.hasAsked = !errors.Is(err, kerr.InvalidTopicException)
		if err == nil || errors.Is(err, ErrNoTopic) || !r.hasAsked {
			return d, err
		}
		r.isStale = true
	}
	d, err := describe(ctx, r.client.Stale(), name)
	if r.isStale && errors.Is(err, ErrNoTopic) {
		return d, kerr.LeaderNotAvailable
	}
	return d, err
}
