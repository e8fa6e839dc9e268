package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// lookupTimeout is how long a request waits for the metadata's majority to say whether a topic exists.
	lookupTimeout = 2 * time.Second
	// freshTimeout is how long Metadata waits for the majority, before it answers from this node's copy.
	freshTimeout = 500 * time.Millisecond
	// partitionCost is the memory that one partition takes while Metadata is answered, with its topic.Partition.
	partitionCost = 640
)

// find returns a tracked topic. If this node knows no such topic, or none with the given partition, it asks the metadata's
// majority, because the client may just have changed the topic through another node. The result may still lack the partition.
func (ts *topics) find(ctx context.Context, name string, partition int32) (*topicInfo, error) {
	ts.mu.RLock()
	t := ts.byName[name]
	ts.mu.RUnlock()
	if t != nil && int(partition) < t.partitions {
		return t, nil
	}
	d, err := ts.describe(ctx, name)
	switch {
	case err == nil:
		return infoOf(d, len(d.Partitions)), nil
	case t != nil:
		return t, nil
	case errors.Is(err, kerr.InvalidTopicException): // Kafka checks a name only where it could create the topic
		return nil, errNoTopic
	}
	return nil, err
}

// A topicLookup finds one topic for all its partitions in a request, so that missing ones don't each cost a question to the majority.
type topicLookup struct {
	topics *topics
	name   string

	info *topicInfo
	// err may be set from the start, to refuse all partitions.
	err     error
	isFresh bool
}

// find returns an error unless the topic has the partition.
func (l *topicLookup) find(ctx context.Context, partition int32) (*topicInfo, error) {
	if l.err == nil && !l.isFresh && (l.info == nil || int(partition) >= l.info.partitions) {
		l.info, l.err = l.topics.find(ctx, l.name, partition)
		l.isFresh = l.err == nil && int(partition) >= l.info.partitions
	}
	if l.err != nil {
		return nil, l.err
	}
	return l.info, l.info.check(partition)
}

// describe asks the metadata's majority about a topic.
func (ts *topics) describe(ctx context.Context, name string) (topic.Description, error) {
	return describe(ctx, ts.client(), name)
}

// describe hides the topics that store no events.
func describe(ctx context.Context, client *topic.Client, name string) (topic.Description, error) {
	if err := metadata.ValidTopicName(name); err != nil {
		return topic.Description{}, refuse(kerr.InvalidTopicException, "%v", err)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	d, err := client.Describe(ctx, name)
	if errors.Is(err, partition.ErrNotFound) || err == nil && !d.Tracked {
		return topic.Description{}, errNoTopic
	}
	return d, err
}

var errNoTopic = refuse(kerr.UnknownTopicOrPartition, "the topic doesn't exist, or is no log")

// A viewer is a client, whose role decides which topics it may see.
type viewer interface {
	// checkSignedIn refuses a client without a valid token.
	checkSignedIn() error
	mayDescribe(topic string) bool
}

// each visits the topics that the client may see, in the order of their names. A client that hasn't signed in gets
// an error, because an empty list would look like an empty cluster.
func (ts *topics) each(ctx context.Context, c viewer, visit func(topic.Description)) error {
	if err := c.checkSignedIn(); err != nil {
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
			if d.Tracked && c.mayDescribe(d.Name) {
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

// A freshReader describes the topics of one request. It asks the majority for the first, which brings this node's copy up to
// date for the others.
type freshReader struct {
	client            *topic.Client
	hasAsked, isStale bool
}

// newFreshReader returns a reader for one request.
func (ts *topics) newFreshReader() *freshReader { return &freshReader{client: ts.client()} }

func (r *freshReader) describe(ctx context.Context, name string) (topic.Description, error) {
	if !r.hasAsked {
		fresh, cancel := context.WithTimeout(ctx, freshTimeout)
		defer cancel()
		d, err := describe(fresh, r.client, name)
		r.hasAsked = !errors.Is(err, kerr.InvalidTopicException)
		if err == nil || errors.Is(err, errNoTopic) || !r.hasAsked {
			return d, err
		}
		r.isStale = true
	}
	d, err := describe(ctx, r.client.Stale(), name)
	if r.isStale && errors.Is(err, errNoTopic) {
		return d, kerr.LeaderNotAvailable
	}
	return d, err
}
