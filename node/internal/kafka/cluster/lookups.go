package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// lookupTimeout is how long a request waits for the metadata's majority to say whether a topic exists.
	lookupTimeout = 2 * time.Second
	// PartitionCost is the memory that one partition takes in a topic.Description, and in an answer that is made from
	// it.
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
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	s, found, err := ts.confirmedLog(ctx, name)
	switch {
	case err == nil:
		return infoOf(s.Describe(found), int(found.Partitions)), nil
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

// Outline describes a topic without its partitions, and also returns their number. It needs the metadata's majority.
func (ts *Topics) Outline(ctx context.Context, name string) (_ topic.Description, partitions int, _ error) {
	s, t, err := ts.confirmedLog(ctx, name)
	if err != nil {
		return topic.Description{}, 0, err
	}
	return s.Outline(t), int(t.Partitions), nil
}

func (ts *Topics) confirmedLog(ctx context.Context, name string) (Snapshot, *metadata.Topic, error) {
	if err := CheckName(name); err != nil {
		return Snapshot{}, nil, err
	}
	s, err := ts.Confirmed(ctx)
	if err != nil {
		return s, nil, err
	}
	t, err := s.Log(name)
	return s, t, err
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
	s, err := ts.Latest(ctx)
	if err != nil {
		return err
	}
	for t := range s.Logs(c) {
		visit(s.Describe(t))
	}
	return nil
}
