package kafkagroups

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// While a group has one classic member, it is a classic group. That is how it changes its protocol in a rolling deployment.
//
// A rebalance clears all targets, so the members with seats give up everything, and they count as joined once they hold
// nothing. The leader sees them with made-up subscriptions, and what it assigns to them becomes their targets. So no
// classic member gets a partition that a seat still holds. When the last classic member has gone, our assignors take over.

// resumeClassicRebalance must follow when a member with a seat has given up partitions, because the next generation may wait for that.
func (g group) resumeClassicRebalance() {
	if g.Phase == groupspb.Phase_PHASE_JOINING {
		g.rebalance()
	}
}

// streamsProtocol is the name of the assignor of Kafka Streams.
const streamsProtocol = "stream"

func isStreams(m *groupspb.Member) bool { return slices.Contains(m.Protocols, streamsProtocol) }

// needsUserData reports whether a classic member, apart from the one that is being replaced, has an assignor that
// exchanges data of its own with the members. A made-up subscription has none, and the leader of Streams dies of that.
//
// Like Kafka, we tell by the user data in an assignment. A group has no assignments while its leader computes them, so
// we know Streams by its name too.
func (g group) needsUserData(replaced *groupspb.Member) bool {
	return slices.ContainsFunc(g.Members, func(m *groupspb.Member) bool {
		return m != replaced && !hasSeat(m) && (isStreams(m) || hasUserData(g.assignmentOf(m)))
	})
}

// hasUserData is false for a malformed assignment.
func hasUserData(assignment []byte) bool {
	r := kbin.Reader{Src: assignment}
	r.Int16() // the version
	for topics := r.ArrayLen(); topics > 0 && r.Ok(); topics-- {
		r.Span(int(r.Int16()))        // the name
		r.Span(4 * int(r.ArrayLen())) // the partitions
	}
	return len(r.NullableBytes()) > 0
}

// adoptTargets makes a leader's assignment the targets of a member with a seat.
func (g group) adoptTargets(m *groupspb.Member, assignment []byte) {
	wanted := map[string]*groupspb.Table{}
	for _, t := range g.Tables {
		if slices.Contains(t.WantedBy, m.Subscription) {
			wanted[t.Topic] = t
		}
	}
	for name, p := range Assigned(assignment) {
		if t := wanted[name]; uint64(p) < uint64(len(t.GetTarget())) {
			t.Target[p] = m.Seat
		}
	}
}

// classicSubscriptionsBytes returns what the made-up subscriptions of some members add to the leader's answer.
func (g group) classicSubscriptionsBytes(members []*groupspb.Member) (bytes int) {
	sizes := map[uint64]int{}
	for _, m := range members {
		if !hasSeat(m) {
			continue
		}
		if sizes[m.Subscription] == 0 {
			sizes[m.Subscription] = len(classicSubscription(g.Group, m.Subscription))
		}
		bytes += sizes[m.Subscription]
	}
	return bytes
}

// fitsClassicLeader reports whether the leader's answer stays within its limit if m, with the topics of r, takes the place of old.
func (g group) fitsClassicLeader(old, m *groupspb.Member, r *groupspb.Resolution) bool {
	others := slices.DeleteFunc(slices.Clone(g.Members), func(other *groupspb.Member) bool { return other == old })
	bytes := int(m.Bytes) + g.classicSubscriptionsBytes(others)
	for _, other := range others {
		bytes += int(other.Bytes)
	}
	for _, topic := range r.GetTopics() {
		bytes += 2 + len(topic.Name)
	}
	return bytes <= maxMembersBytes
}

// classicSubscription encodes the topics of a subscription as a classic consumer does, in version 0.
func classicSubscription(g *groupspb.Group, key uint64) []byte {
	var topics []byte
	count := 0
	for _, t := range g.Tables {
		if slices.Contains(t.WantedBy, key) {
			topics = appendString(topics, t.Topic)
			count++
		}
	}
	return classicList(count, topics)
}

// classicAssignment encodes partitions as a classic leader does, in version 0.
func classicAssignment(assigned []*groupspb.TopicPartitions) []byte {
	var topics []byte
	for _, t := range assigned {
		topics = appendInt32(appendString(topics, t.Topic), len(t.Partitions))
		for _, p := range t.Partitions {
			topics = appendInt32(topics, int(p))
		}
	}
	return classicList(len(assigned), topics)
}

func classicList(count int, elements []byte) []byte {
	const noUserData = -1
	version := []byte{0, 0}
	return appendInt32(append(appendInt32(version, count), elements...), noUserData)
}

func appendInt32(to []byte, n int) []byte {
	return binary.BigEndian.AppendUint32(to, uint32(n)) //nolint:gosec // Kafka's numbers are signed
}

func appendString(to []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(to, uint16(len(s))), s...) //nolint:gosec // it is the name of a topic
}
