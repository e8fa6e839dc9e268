// Package discovery tells clients which brokers exist, and which of them leads each partition.
package discovery

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkalink"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// Handlers answers the requests with which clients find brokers and leaders.
type Handlers struct {
	Node    kafkalink.Node
	Brokers *cluster.Brokers
	Topics  *cluster.Topics
	Meters  *meters.Meters
	// Create makes a topic with the cluster's defaults.
	Create func(ctx context.Context, name string, partitions int) error
}

// Metadata serves versions 0 to 12. Topics can also be named by their ids (KIP-516).
//
// Kafka answers from the broker's cache with the live brokers, and each partition's leader, replicas and in-sync set. It creates
// an unknown topic if both the client and the broker allow that.
//
// We differ in these points:
//   - We ask the metadata's majority first, so that a client sees what it has just changed through another node.
//   - The leader that we name is only advice, because any node serves any partition (leaders.go). Leader epochs are -1.
//   - If all nodes share one address, there is a single broker, with the id 0.
//   - Topics that aren't logs are hidden, and there is no __consumer_offsets.
//   - An unknown id has an empty name, where Kafka sends null.
func (h *Handlers) Metadata(c *wire.Call, r *kmsg.MetadataRequest, out *kmsg.MetadataResponse) {
	// Clients ask as soon as a broker dies, and some don't ask again for seconds. This node often learns of the death only
	// while it reads from the majority, so the view is taken after that read.
	view := sync.OnceValue(func() *cluster.View { return h.Brokers.ForListener(c.ListenerIndex()) })
	defer func() { h.addBrokers(c, view(), out) }()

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
	if c.Reserve(h.Topics.CountPartitions(names, wantsAll || len(ids) > 0, c.MayDescribeTopic)*cluster.PartitionCost) != nil {
		return
	}
	var err error
	switch {
	case wantsAll:
		err = h.Topics.Each(c.Ctx, c, func(d topic.Description) { out.Topics = append(out.Topics, h.topicMetadata(view(), d.Name, d)) })
	case len(ids) > 0: // Kafka then ignores the names too
		out.Topics, err = h.topicsByID(c, view, ids)
	default:
		out.Topics = h.topicsByName(c, view, names, r.AllowAutoTopicCreation || r.Version < 4)
	}
	if err != nil {
		c.CloseConnection() // the answer has no place for an error, and a part of the list would look like deletions
	}
	addOperations(c, r, out)
}

func (h *Handlers) addBrokers(c *wire.Call, view *cluster.View, out *kmsg.MetadataResponse) {
	out.Brokers, out.ControllerID = view.List, view.Controller()
	if c.Principal.Role == "" { // it needs a broker to make sense of the answer, but learns nothing about the others
		out.Brokers, out.ControllerID = []cluster.Broker{view.Self}, view.Self.NodeID
	} else {
		out.ClusterID = new(h.Node.ClusterID())
	}
}

func (h *Handlers) topicsByName(c *wire.Call, view func() *cluster.View, names []string, mayCreate bool) (found []kmsg.MetadataResponseTopic) {
	reader := h.Topics.NewFreshReader()
	seen := map[string]bool{}
	for _, name := range names {
		if seen[name] {
			continue
		}
		seen[name] = true
		d, err := h.describeOrCreate(c, reader, name, mayCreate)
		t := h.topicMetadata(view(), name, d)
		t.ErrorCode = errcode.Of(err, kerr.LeaderNotAvailable)
		found = append(found, t)
	}
	return found
}

// topicsByID treats a topic that the client may not see as unknown, so that an id doesn't give its name away.
func (h *Handlers) topicsByID(c *wire.Call, view func() *cluster.View, ids [][16]byte) (found []kmsg.MetadataResponseTopic, _ error) {
	places := map[[16]byte]int{}
	for _, id := range ids {
		if _, isRepeated := places[id]; !isRepeated {
			places[id] = len(found)
			t := kmsg.NewMetadataResponseTopic()
			t.TopicID, t.ErrorCode = id, kerr.UnknownTopicID.Code
			// A Java consumer with a pattern asks for its topics by their ids. After a null name, it never finds another topic.
			t.Topic = new("")
			found = append(found, t)
		}
	}
	return found, h.Topics.Each(c.Ctx, c, func(d topic.Description) {
		if i, isWanted := places[cluster.UUIDOf(d.ID)]; isWanted {
			found[i] = h.topicMetadata(view(), d.Name, d)
		}
	})
}

// describeOrCreate creates a topic only for a client that may write to it. A mistyped name in a consumer creates nothing,
// unless the consumer is an admin, as everybody is without tokens.
func (h *Handlers) describeOrCreate(c *wire.Call, reader *cluster.FreshReader, name string, mayCreate bool) (topic.Description, error) {
	if !c.MayDescribeTopic(name) {
		return topic.Description{}, c.Forbid(kerr.TopicAuthorizationFailed, name)
	}
	d, err := reader.Describe(c.Ctx, name)
	partitions := h.Node.Config().Kafka.CreatePartitions
	if !errors.Is(err, cluster.ErrNoTopic) || !mayCreate || partitions == 0 || !c.Principal.Role.MayProduce(name) || !h.Brokers.Current().Stores(name) {
		return d, err
	}
	err = h.Create(c.Ctx, name, partitions)
	if !errors.Is(err, partition.ErrAlreadyExists) {
		c.Audit(name, errcode.Of(err, kerr.LeaderNotAvailable), "created on first use")
		if err != nil { // the answer has no place for a text, so only the log can say why
			h.Meters.Refused(meters.NotCreated, zap.String("remote", c.Remote()), zap.String("topic", name), zap.Error(err))
			return d, kerr.LeaderNotAvailable // nodes may yet join
		}
	}
	return h.Topics.Describe(c.Ctx, name)
}

func addOperations(c *wire.Call, r *kmsg.MetadataRequest, out *kmsg.MetadataResponse) {
	if r.IncludeClusterAuthorizedOperations {
		out.AuthorizedOperations = c.ClusterOperations()
	}
	for i, t := range out.Topics {
		if r.IncludeTopicAuthorizedOperations && t.Topic != nil {
			out.Topics[i].AuthorizedOperations = c.TopicOperations(*t.Topic)
		}
	}
}
