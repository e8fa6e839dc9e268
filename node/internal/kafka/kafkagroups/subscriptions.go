package kafkagroups

import (
	"slices"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// Only the group knows a member's subscription, because clients send it only when it changes. Only the nodes know the
// topics. So each answer carries the subscription, and the node resolves it in its copy of the metadata. If it finds
// other topics than the group has, it repeats the heartbeat with them. That covers topics that come, grow and go.

const (
	// maxSeatedBytes limits the state of a group with seats. A durable actor's state has at most 1 MiB, and the
	// rest is left for what grows without a check, such as epochs.
	maxSeatedBytes = 896 << 10
	// cellBytes is the most that a partition takes in a table, and emptyCellBytes the least.
	cellBytes, emptyCellBytes = 2 + 2 + 5 + 1, 4
	// tableBytes is what a table takes without its texts, cells and keys.
	tableBytes, keyBytes = 24, 8
)

// subscriptionAfter applies the fields of a heartbeat to a subscription, which is nil for a join.
// An absent field means unchanged, and an empty field means none.
func subscriptionAfter(old *groupspb.Subscription, h *groupspb.ConsumerHeartbeat) *groupspb.Subscription {
	s := &groupspb.Subscription{Names: old.GetNames(), Pattern: old.GetPattern(), Assignor: old.GetAssignor(), Role: h.Role}
	if h.Names != nil {
		s.Names = slices.Clone(h.Names.Names)
	}
	if h.Pattern != nil {
		s.Pattern = *h.Pattern
	}
	if h.Assignor != nil {
		s.Assignor = *h.Assignor
	}
	s.Key = hashOf(s)
	return s
}

func hashOf(m proto.Message) uint64 {
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m) // the client has checked the texts
	return xxhash.Sum64(encoded)
}

// subscriptionIn returns the subscription with a key, or nil.
func subscriptionIn(g *groupspb.Group, key uint64) *groupspb.Subscription {
	if i := slices.IndexFunc(g.Subscriptions, func(s *groupspb.Subscription) bool { return s.Key == key }); i >= 0 {
		return g.Subscriptions[i]
	}
	return nil
}

// subscription is like subscriptionIn, but uses the index if there is one.
func (g group) subscription(key uint64) *groupspb.Subscription {
	if g.isCalm() {
		return g.index.subscriptions[key]
	}
	return subscriptionIn(g.Group, key)
}

// NewResolution says that a subscription covers these topics at an index of the metadata. All nodes must list them in the same order.
func NewResolution(s *groupspb.Subscription, topics []*groupspb.Topic, metadataIndex uint64) *groupspb.Resolution {
	return &groupspb.Resolution{Subscription: s.Key, Topics: topics, TopicsHash: hashOf(&groupspb.Resolution{Topics: topics}), MetadataIndex: metadataIndex}
}

// isNews reports whether r, which may be nil, changes the topics of s. A node whose copy of the metadata lags must not take topics away.
func isNews(r *groupspb.Resolution, s *groupspb.Subscription) bool {
	return r != nil && r.Subscription == s.Key && r.TopicsHash != s.TopicsHash && r.MetadataIndex >= s.MetadataIndex
}

// subscribe gives a member a subscription, and reports whether the group has to rebalance.
func (g group) subscribe(m *groupspb.Member, wanted *groupspb.Subscription, r *groupspb.Resolution) bool {
	hasChanged := m.Subscription != wanted.Key
	m.Subscription = wanted.Key
	s := subscriptionIn(g.Group, wanted.Key)
	if s == nil {
		s = wanted
		g.Subscriptions = append(g.Subscriptions, s)
	}
	if !isNews(r, s) {
		return hasChanged
	}
	s.TopicsHash, s.MetadataIndex = r.TopicsHash, r.MetadataIndex
	for _, t := range g.Tables {
		t.WantedBy = slices.DeleteFunc(t.WantedBy, func(key uint64) bool { return key == s.Key })
	}
	tables := g.tablesByID()
	for _, topic := range r.Topics {
		t := tables[topic.Id]
		if t == nil {
			t = &groupspb.Table{Topic: topic.Name, TopicId: topic.Id}
			g.Tables = append(g.Tables, t)
		}
		t.WantedBy = append(t.WantedBy, s.Key)
		for len(t.Target) < int(topic.Partitions) {
			t.Target = append(t.Target, 0)
			t.Holder = append(t.Holder, 0)
			t.Since = append(t.Since, 0)
			t.IsRevoking = append(t.IsRevoking, false)
		}
	}
	return true
}

// needsTopics reports whether a heartbeat brings a subscription that is new to the group, but not its topics. Applying
// it would take all partitions from the member until the node has repeated the heartbeat.
func (g group) needsTopics(wanted *groupspb.Subscription, r *groupspb.Resolution) bool {
	return subscriptionIn(g.Group, wanted.Key) == nil && r.GetSubscription() != wanted.Key
}

// hasRoom reports whether the group stays within its limits if m takes the place of old, which may be nil or m itself,
// and subscribes. It counts each cell at its largest, so that no later handover can fail for lack of room.
func (g group) hasRoom(old, m *groupspb.Member, wanted *groupspb.Subscription, r *groupspb.Resolution) bool {
	cells := 0
	for _, t := range g.Tables {
		cells += len(t.Target)
	}
	growth := int(m.Bytes - old.GetBytes())
	s := subscriptionIn(g.Group, wanted.Key)
	if s == nil {
		s = wanted
		growth += proto.Size(wanted)
	}
	wantedCells := 0
	if isNews(r, s) {
		tables := g.tablesByID()
		for _, topic := range r.Topics {
			t := tables[topic.Id]
			if t == nil {
				growth += tableBytes + len(topic.Name) + len(topic.Id)
			}
			if !slices.Contains(t.GetWantedBy(), s.Key) {
				growth += keyBytes
			}
			growth += cellBytes * max(int(topic.Partitions)-len(t.GetTarget()), 0)
			wantedCells += int(topic.Partitions)
		}
	}
	switch {
	case wantedCells > MaxOffsets:
		return false
	case hasClassicMember(g.Members) && !g.fitsClassicLeader(old, m, r):
		return false
	}
	return growth <= 0 || g.SizeVT()+cells*(cellBytes-emptyCellBytes)+growth <= maxSeatedBytes
}
