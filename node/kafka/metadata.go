package kafka

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkalink"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// discoveryHandlers answers the requests with which clients find brokers and leaders.
type discoveryHandlers struct {
	Node    kafkalink.Node
	brokers *brokers
	topics  *topics
	meters  *meters
	// create makes a topic with the cluster's defaults.
	create func(ctx context.Context, name string, partitions int) error
}

// metadata reads from the majority rather than from the server's copy of the topics, so that a client sees what it has
// just changed through another node.
func (h *discoveryHandlers) metadata(c *call, r *kmsg.MetadataRequest, out *kmsg.MetadataResponse) {
	// Clients ask as soon as a broker dies, and some don't ask again for seconds. This node often learns of the death only
	// while it reads from the majority, so the view is taken after that read.
	view := sync.OnceValue(func() *brokerView { return h.brokers.forListener(c.listenerIndex()) })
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
	if c.reserve(h.topics.countPartitions(names, wantsAll || len(ids) > 0, c.mayDescribe)*partitionCost) != nil {
		return
	}
	var err error
	switch {
	case wantsAll:
		err = h.topics.each(c.ctx, c, func(d topic.Description) { out.Topics = append(out.Topics, h.topicMetadata(view(), d.Name, d)) })
	case len(ids) > 0: // Kafka then ignores the names too
		out.Topics, err = h.topicsByID(c, view, ids)
	default:
		out.Topics = h.topicsByName(c, view, names, r.AllowAutoTopicCreation || r.Version < 4)
	}
	if err != nil {
		c.closeConnection() // the answer has no place for an error, and a part of the list would look like deletions
	}
	addOperations(c, r, out)
}

func (h *discoveryHandlers) addBrokers(c *call, view *brokerView, out *kmsg.MetadataResponse) {
	out.Brokers, out.ControllerID = view.list, view.controller()
	if c.principal.Role == "" { // it needs a broker to make sense of the answer, but learns nothing about the others
		out.Brokers, out.ControllerID = []broker{view.self}, view.self.NodeID
	} else {
		out.ClusterID = new(h.Node.ClusterID())
	}
}

func (h *discoveryHandlers) topicsByName(c *call, view func() *brokerView, names []string, mayCreate bool) (found []kmsg.MetadataResponseTopic) {
	reader := h.topics.newFreshReader()
	seen := map[string]bool{}
	for _, name := range names {
		if seen[name] {
			continue
		}
		seen[name] = true
		d, err := h.describeOrCreate(c, reader, name, mayCreate)
		t := h.topicMetadata(view(), name, d)
		t.ErrorCode = codeOf(err, kerr.LeaderNotAvailable)
		found = append(found, t)
	}
	return found
}

// topicsByID treats a topic that the client may not see as unknown, so that an id doesn't give its name away.
func (h *discoveryHandlers) topicsByID(c *call, view func() *brokerView, ids [][16]byte) (found []kmsg.MetadataResponseTopic, _ error) {
	places := map[[16]byte]int{}
	for _, id := range ids {
		if _, isRepeated := places[id]; !isRepeated {
			places[id] = len(found)
			t := kmsg.NewMetadataResponseTopic()
			t.TopicID, t.ErrorCode = id, kerr.UnknownTopicID.Code
			found = append(found, t)
		}
	}
	return found, h.topics.each(c.ctx, c, func(d topic.Description) {
		if i, isWanted := places[uuidOf(d.ID)]; isWanted {
			found[i] = h.topicMetadata(view(), d.Name, d)
		}
	})
}

// describeOrCreate creates a topic only for a client that may write to it. A mistyped name in a consumer creates nothing,
// unless the consumer is an admin, as everybody is without tokens.
func (h *discoveryHandlers) describeOrCreate(c *call, reader *freshReader, name string, mayCreate bool) (topic.Description, error) {
	if !c.mayDescribe(name) {
		return topic.Description{}, c.forbid(kerr.TopicAuthorizationFailed, name)
	}
	d, err := reader.describe(c.ctx, name)
	partitions := h.Node.Config().Kafka.CreatePartitions
	if !errors.Is(err, errNoTopic) || !mayCreate || partitions == 0 || !c.principal.Role.MayProduce(name) || !h.brokers.current().stores(name) {
		return d, err
	}
	err = h.create(c.ctx, name, partitions)
	if !errors.Is(err, partition.ErrAlreadyExists) {
		c.audit(name, codeOf(err, kerr.LeaderNotAvailable), "created on first use")
		if err != nil { // the answer has no place for a text, so only the log can say why
			h.meters.refused(notCreated, zap.String("remote", c.remote()), zap.String("topic", name), zap.Error(err))
			return d, kerr.LeaderNotAvailable // nodes may yet join
		}
	}
	return h.topics.describe(c.ctx, name)
}

func addOperations(c *call, r *kmsg.MetadataRequest, out *kmsg.MetadataResponse) {
	if r.IncludeClusterAuthorizedOperations {
		out.AuthorizedOperations = c.clusterOperations()
	}
	for i, t := range out.Topics {
		if r.IncludeTopicAuthorizedOperations && t.Topic != nil {
			out.Topics[i].AuthorizedOperations = c.topicOperations(*t.Topic)
		}
	}
}
