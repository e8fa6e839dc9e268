package kafka

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func init() {
	on(0, 12, (*call).metadata)
	on(0, 4, (*call).findCoordinator)
}

const (
	// noEpoch stands for a leader's epoch, because ours have 64 bits.
	noEpoch = -1
	// freshTimeout is how long Metadata waits for the majority, before it answers from this node's copy.
	freshTimeout = 500 * time.Millisecond
	// partitionCost is the memory that one partition takes while Metadata is answered, with its topic.Partition.
	partitionCost = 640
)

func (c *call) findCoordinator(r *kmsg.FindCoordinatorRequest, out *kmsg.FindCoordinatorResponse) {
	for _, key := range r.CoordinatorKeys {
		out.Coordinators = append(out.Coordinators, c.coordinatorOf(key, r.CoordinatorType))
	}
	if r.Version < 4 {
		b := c.coordinatorOf(r.CoordinatorKey, r.CoordinatorType)
		out.ErrorCode, out.ErrorMessage = b.ErrorCode, b.ErrorMessage
		out.NodeID, out.Host, out.Port = b.NodeID, b.Host, b.Port
	}
}

func (c *call) coordinatorOf(key string, sort int8) kmsg.FindCoordinatorResponseCoordinator {
	err := errTransactions
	if sort == 0 {
		err = c.checkDescribeGroup(key)
	}
	if err != nil {
		return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, Port: -1, ErrorCode: codeOf(err, nil), ErrorMessage: messageOf(err)}
	}
	b := c.clientView().forKey(key)
	return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: b.NodeID, Host: b.Host, Port: b.Port}
}

// controller names this node if it can, because any node takes the changes of topics.
func (v *brokerView) controller() int32 {
	if v.has(v.self.NodeID) {
		return v.self.NodeID
	}
	return v.list[0].NodeID
}

// metadata reads from the majority rather than from the server's copy of the topics, so that a client sees what it has
// just changed through another node.
func (c *call) metadata(r *kmsg.MetadataRequest, out *kmsg.MetadataResponse) {
	// Clients ask as soon as a broker dies, and some don't ask again for seconds. This node often learns of the death only
	// while it reads from the majority, so the view is taken after that read.
	view := sync.OnceValue(c.clientView)
	defer func() { c.addBrokers(view(), out) }()

	var names []string
	var ids [][16]byte
	for _, t := range r.Topics {
		if t.TopicID != [16]byte{} {
			ids = append(ids, t.TopicID)
		} else if t.Topic != nil {
			names = append(names, *t.Topic)
		}
	}
	wantsAll := r.Topics == nil || r.Version == 0 && len(r.Topics) == 0
	if c.reserve(c.topics.countPartitions(names, wantsAll || len(ids) > 0, c.mayDescribe)*partitionCost) != nil {
		return
	}
	var err error
	switch {
	case wantsAll:
		err = c.eachTopic(func(d topic.Description) { out.Topics = append(out.Topics, c.topicMetadata(view(), d.Name, d)) })
	case len(ids) > 0: // Kafka then ignores the names too
		out.Topics, err = c.topicsByID(view, ids)
	default:
		out.Topics = c.topicsByName(view, names, r.AllowAutoTopicCreation || r.Version < 4)
	}
	if err != nil {
		c.conn.close() // the answer has no place for an error, and a part of the list would look like deletions
	}
	c.addOperations(r, out)
}

func (c *call) addBrokers(view *brokerView, out *kmsg.MetadataResponse) {
	out.Brokers, out.ControllerID = view.list, view.controller()
	if c.principal.Role == "" { // it needs a broker to make sense of the answer, but learns nothing about the others
		out.Brokers, out.ControllerID = []broker{view.self}, view.self.NodeID
	} else {
		out.ClusterID = new(c.Node.ClusterID())
	}
}

func (c *call) topicsByName(view func() *brokerView, names []string, mayCreate bool) (found []kmsg.MetadataResponseTopic) {
	reader := &freshReader{client: c.Node.Topics()}
	seen := map[string]bool{}
	for _, name := range names {
		if seen[name] {
			continue
		}
		seen[name] = true
		d, err := c.describeOrCreate(reader, name, mayCreate)
		t := c.topicMetadata(view(), name, d)
		t.ErrorCode = codeOf(err, kerr.LeaderNotAvailable)
		found = append(found, t)
	}
	return found
}

// topicsByID treats a topic that the client may not see as unknown, so that an id doesn't give its name away.
func (c *call) topicsByID(view func() *brokerView, ids [][16]byte) (found []kmsg.MetadataResponseTopic, _ error) {
	places := map[[16]byte]int{}
	for _, id := range ids {
		if _, isRepeated := places[id]; !isRepeated {
			places[id] = len(found)
			t := kmsg.NewMetadataResponseTopic()
			t.TopicID, t.ErrorCode = id, kerr.UnknownTopicID.Code
			found = append(found, t)
		}
	}
	return found, c.eachTopic(func(d topic.Description) {
		if i, isWanted := places[uuidOf(d.ID)]; isWanted {
			found[i] = c.topicMetadata(view(), d.Name, d)
		}
	})
}

// eachTopic visits the topics that the client may see, in the order of their names. A client that hasn't signed in gets
// an error, because an empty list would look like an empty cluster.
func (c *call) eachTopic(visit func(topic.Description)) error {
	if c.principal.Role == "" {
		return c.forbid(kerr.ClusterAuthorizationFailed, "")
	}
	client := c.Node.Topics()
	ctx, cancel := context.WithTimeout(c.ctx, freshTimeout)
	defer cancel()
	list, more, err := client.List(ctx, topic.Page{})
	client = client.Stale()
	if err != nil {
		list, more, err = client.List(c.ctx, topic.Page{})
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
		list, more, err = client.List(c.ctx, topic.Page{After: list[len(list)-1].Name})
	}
	return err
}

// describeOrCreate creates a topic only for a client that may write to it. A mistyped name in a consumer creates nothing,
// unless the consumer is an admin, as everybody is without tokens.
func (c *call) describeOrCreate(reader *freshReader, name string, mayCreate bool) (topic.Description, error) {
	if !c.mayDescribe(name) {
		return topic.Description{}, c.forbid(kerr.TopicAuthorizationFailed, name)
	}
	d, err := reader.describe(c.ctx, name)
	partitions := c.Node.Config().Kafka.CreatePartitions
	if !errors.Is(err, errNoTopic) || !mayCreate || partitions == 0 || !c.principal.Role.MayProduce(name) || !c.brokers.view.Load().stores(name) {
		return d, err
	}
	_, err = c.createTopic(c.ctx, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: int32(partitions), ReplicationFactor: -1}, false)
	if !errors.Is(err, partition.ErrAlreadyExists) {
		c.audit(name, codeOf(err, kerr.LeaderNotAvailable), "created on first use")
		if err != nil { // the answer has no place for a text, so only the log can say why
			c.meters.refused(notCreated, zap.String("remote", c.conn.remote), zap.String("topic", name), zap.Error(err))
			return d, kerr.LeaderNotAvailable // nodes may yet join
		}
	}
	return describe(c.ctx, c.Node.Topics(), name)
}

// A freshReader describes the topics of one request. It asks the majority for the first, which brings this node's copy up to
// date for the others.
type freshReader struct {
	client            *topic.Client
	hasAsked, isStale bool
}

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
