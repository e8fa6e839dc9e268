package kafka

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func init() {
	on(0, 8, (*call).metadata)
	on(0, 2, (*call).findCoordinator)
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
	err := errTransactions
	if r.CoordinatorType == 0 {
		err = c.checkGroup(r.CoordinatorKey)
	}
	if err != nil {
		out.ErrorCode, out.ErrorMessage = codeOf(err, nil), messageOf(err)
		out.NodeID, out.Port = -1, -1
		return
	}
	b := c.brokers.view.Load().forKey(r.CoordinatorKey)
	out.NodeID, out.Host, out.Port = b.NodeID, b.Host, b.Port
}

// metadata reads from the majority rather than from the server's copy of the topics, so that a client sees what it has
// just changed through another node.
func (c *call) metadata(r *kmsg.MetadataRequest, out *kmsg.MetadataResponse) {
	view := c.brokers.view.Load()
	out.Brokers, out.ControllerID = view.list, view.list[0].NodeID
	if view.has(view.self.NodeID) {
		out.ControllerID = view.self.NodeID
	}
	if c.principal.Role == "" { // it needs a broker to make sense of the answer, but learns nothing about the others
		out.Brokers, out.ControllerID = []broker{view.self}, view.self.NodeID
	} else {
		out.ClusterID = new(c.Node.ClusterID())
	}

	var names []string
	for _, t := range r.Topics {
		if t.Topic != nil {
			names = append(names, *t.Topic)
		}
	}
	wantsAll := r.Topics == nil || r.Version == 0 && len(r.Topics) == 0
	if c.reserve(c.topics.countPartitions(names, wantsAll, c.mayDescribe)*partitionCost) != nil {
		return
	}
	if wantsAll {
		out.Topics = c.allTopics(view)
		return
	}
	reader := &freshReader{client: c.Node.Topics()}
	seen := map[string]bool{}
	for _, name := range names {
		if seen[name] {
			continue
		}
		seen[name] = true
		d, err := c.describeOrCreate(reader, name, r.AllowAutoTopicCreation || r.Version < 4)
		t := view.topicMetadata(name, d)
		t.ErrorCode = codeOf(err, kerr.LeaderNotAvailable)
		out.Topics = append(out.Topics, t)
	}
}

func (c *call) allTopics(view *brokerView) (all []kmsg.MetadataResponseTopic) {
	if c.principal.Role == "" {
		return nil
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
				all = append(all, view.topicMetadata(d.Name, d))
			}
		}
		if !more {
			return all
		}
		list, more, err = client.List(c.ctx, topic.Page{After: list[len(list)-1].Name})
	}
	c.conn.close() // the answer has no place for an error, and a part of the list would look like deletions
	return nil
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
	err = c.createTopic(c.ctx, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: int32(partitions), ReplicationFactor: -1}, false)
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

// topicMetadata names a leader for each partition, even while it has none. Any node serves any partition, and waits
// through a failover, whereas a client would use up its retries.
func (v *brokerView) topicMetadata(name string, d topic.Description) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic = &name
	t.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(d.Partitions))
	for i, p := range d.Partitions {
		leader := v.list[i%len(v.list)].NodeID
		candidates := append([]uint64{p.Leader}, p.InSync...)
		if j := slices.IndexFunc(candidates, func(node uint64) bool { return node != 0 && v.has(brokerID(node)) }); j >= 0 {
			leader = brokerID(candidates[j])
		}
		t.Partitions[i] = kmsg.MetadataResponseTopicPartition{
			Partition: int32(i), Leader: leader, LeaderEpoch: noEpoch, Replicas: v.brokerIDs(p.Replicas), ISR: v.brokerIDs(p.InSync),
		}
	}
	return t
}

func (v *brokerView) brokerIDs(nodes []uint64) []int32 {
	if v.isShared {
		return []int32{sharedID}
	}
	ids := make([]int32, len(nodes))
	for i, node := range nodes {
		ids[i] = brokerID(node)
	}
	return ids
}
