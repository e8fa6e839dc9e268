// Package discovery tells clients which brokers exist, and which of them leads each partition.
package discovery

import (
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
)

// Handlers answers the requests with which clients find brokers and leaders.
type Handlers struct {
	Node    kafkalink.Node
	Brokers *cluster.Brokers
	Topics  *cluster.Topics
	Meters  *meters.Meters
	// Create makes a topic with the cluster's defaults.
	Create func(c *wire.Call, name string, partitions int) error

	recent recentPartitions
}

// Metadata serves versions 0 to 12. Topics can also be named by their ids (KIP-516).
//
// Kafka answers from the broker's cache with the live brokers, and each partition's leader, replicas and in-sync set. It creates
// an unknown topic if both the client and the broker allow that.
//
// We differ in these points:
//   - We first check our copy with the metadata's majority, so that a client sees what it has just changed through
//     another node. The requests of a node share those checks.
//   - The leader that we name is only advice, because any node serves any partition (leaders.go). Leader epochs are -1.
//   - If all nodes share one address, there is a single broker, with the id 0.
//   - Topics that aren't logs are hidden, and there is no __consumer_offsets.
//   - An unknown id has an empty name, where Kafka sends null.
func (h *Handlers) Metadata(c *wire.Call, r *kmsg.MetadataRequest, out *kmsg.MetadataResponse) {
	var names []string
	var ids [][16]byte
	for _, t := range r.Topics {
		if t.TopicID != [16]byte{} {
			ids = append(ids, t.TopicID)
		} else if t.Topic != nil {
			names = append(names, *t.Topic)
		}
	}
	var listings []listing
	var err error
	switch {
	case r.Topics == nil || r.Version == 0 && len(r.Topics) == 0:
		listings, err = h.allTopics(c)
	case len(ids) > 0: // Kafka then ignores the names too
		listings, err = h.topicsByID(c, ids)
	default:
		listings, err = h.topicsByName(c, names, r.AllowAutoTopicCreation || r.Version < 4)
	}
	if err == nil {
		err = c.Reserve(memoryFor(listings))
	}
	if err != nil {
		c.CloseConnection() // the answer has no place for an error, and a part of the list would look like deletions
		return
	}
	// Clients ask as soon as a broker dies, and some don't ask again for seconds. This node often learns of the death
	// only while it waits for the majority, so the view is taken after that.
	view := h.Brokers.ForListener(c.ListenerIndex())
	h.addBrokers(c, view, out)
	for _, l := range listings {
		out.Topics = append(out.Topics, h.topicMetadata(c.ListenerIndex(), view, l))
		c.AnswerSize += l.encodedSize()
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

// allTopics refuses a client that hasn't signed in, because an empty list would look like an empty cluster.
func (h *Handlers) allTopics(c *wire.Call) (all []listing, _ error) {
	if err := c.CheckSignedIn(); err != nil {
		return nil, err
	}
	s, err := h.Topics.Latest(c.Ctx)
	if err != nil {
		return nil, err
	}
	for t := range s.Logs(c) {
		all = append(all, listingOf(s, t))
	}
	return all, nil
}

// topicsByID treats a topic that the client may not see as unknown, so that an id doesn't give its name away.
func (h *Handlers) topicsByID(c *wire.Call, ids [][16]byte) (found []listing, _ error) {
	places := map[[16]byte]int{}
	for _, id := range ids {
		if _, isRepeated := places[id]; !isRepeated {
			places[id] = len(found)
			// The name is empty. A Java consumer with a pattern asks for its topics by their ids, and after a null
			// name it never finds another topic.
			found = append(found, listing{id: id, err: kerr.UnknownTopicID})
		}
	}
	all, err := h.allTopics(c)
	for _, l := range all {
		if i, isWanted := places[l.id]; isWanted {
			found[i] = l
		}
	}
	return found, err
}

func (h *Handlers) topicsByName(c *wire.Call, names []string, mayCreate bool) (found []listing, _ error) {
	snapshot := sync.OnceValues(func() (cluster.Snapshot, error) { return h.Topics.Latest(c.Ctx) })
	seen := map[string]bool{}
	for _, name := range names {
		if seen[name] {
			continue
		}
		seen[name] = true
		if !c.MayDescribeTopic(name) {
			found = append(found, listing{name: name, err: c.Forbid(kerr.TopicAuthorizationFailed, name)})
			continue
		}
		s, err := snapshot()
		if err != nil {
			return nil, err
		}
		l := lookUp(s, name)
		if mayCreate && errors.Is(l.err, cluster.ErrNoTopic) && h.mayCreate(c, name) {
			l = h.create(c, name)
		}
		found = append(found, l)
	}
	return found, nil
}

// mayCreate is true only for a client that may write to the topic. A mistyped name in a consumer creates nothing,
// unless the consumer is an admin, as everybody is without tokens.
func (h *Handlers) mayCreate(c *wire.Call, name string) bool {
	return h.Node.Config().Kafka.CreatePartitions > 0 && c.Principal.Role.MayProduce(name) &&
		h.Brokers.Current().Stores(name)
}

func (h *Handlers) create(c *wire.Call, name string) listing {
	err := h.Create(c, name, h.Node.Config().Kafka.CreatePartitions)
	if !errors.Is(err, partition.ErrAlreadyExists) {
		c.Audit(name, errcode.Of(err, kerr.LeaderNotAvailable), "created on first use")
		if errors.Is(err, kerr.PolicyViolation) { // the team's share is used up, which the log already says
			return listing{name: name, err: err}
		}
		if err != nil { // the answer has no place for a text, so only the log can say why
			h.Meters.Refused(meters.NotCreated, zap.String("remote", c.Remote()), zap.String("topic", name), zap.Error(err))
			return listing{name: name, err: kerr.LeaderNotAvailable} // nodes may yet join
		}
	}
	s, err := h.Topics.Confirmed(c.Ctx)
	if err != nil {
		return listing{name: name, err: err}
	}
	return lookUp(s, name)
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
