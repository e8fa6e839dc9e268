package kafkagroups

import (
	"cmp"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// Each member of a share group (KIP-932) gets all partitions of its topics, so the group assigns nothing and never
// rebalances. It only keeps its members for tools and limits, and its name from other types of groups. Who holds which
// record is in package delivery. A share group never expires, because it may have dead records or settings.

// ShareProtocol is the protocol type of share groups, and Kafka's name for their type.
const ShareProtocol = "share"

// checkType refuses a request that is meant for another type of group, with the code that Kafka has for it.
func (g group) checkType(message proto.Message) Code {
	switch message.(type) {
	case *groupspb.ShareHeartbeat, *groupspb.OpenShare:
		if !g.IsShare && (g.exists() || g.isMarked()) {
			return otherType
		}
	case *groupspb.Join:
		if g.IsShare {
			return InconsistentProtocol
		}
	case *groupspb.Sync, *groupspb.Heartbeat, *groupspb.Leave:
		if g.IsShare {
			return UnknownMember
		}
	case *groupspb.ConsumerHeartbeat, *groupspb.Commit, *groupspb.CheckCommit, *groupspb.DeleteOffsets:
		if g.IsShare {
			return NoSuchGroup
		}
	}
	return 0
}

// otherType refuses a share group's request for a name that another type of group has.
const otherType = InconsistentProtocol

func (g group) becomeShare(owner string) {
	g.Format = shareFormat
	g.IsShare = true
	g.ProtocolType = ShareProtocol
	g.Owner = cmp.Or(g.Owner, owner)
}

func (g group) openShare(m *groupspb.OpenShare) Code {
	switch {
	case m.NeedsEmpty && len(g.Members) > 0:
		return NotEmpty
	case g.IsShare:
	case m.MayCreate:
		g.becomeShare(m.Owner)
	default:
		return NoSuchGroup
	}
	return 0
}

// shareHeartbeat writes nothing unless a member or its subscription changes. A member keeps the epoch of its join.
func (g group) shareHeartbeat(h *groupspb.ShareHeartbeat) *groupspb.Answer {
	m, epoch := g.member(h.Caller.Member), h.Caller.Generation
	switch {
	case epoch == JoinEpoch:
		return g.joinShare(m, h)
	case m == nil: // also if the group doesn't exist, as in consumerHeartbeat
		return answerWith(UnknownMember)
	case epoch == LeaveEpoch:
		g.removeAll([]*groupspb.Member{m})
		return &groupspb.Answer{Generation: LeaveEpoch}
	case epoch != m.Epoch:
		return answerWith(FencedEpoch)
	case h.Names != nil && !g.subscribeShare(m, h.Names.Names, 0):
		return answerWith(GroupFull)
	}
	return g.shareAnswer(m)
}

// joinShare replaces old, which may be nil.
func (g group) joinShare(old *groupspb.Member, h *groupspb.ShareHeartbeat) *groupspb.Answer {
	m := proto.CloneOf(h.Member)
	if old == nil && len(g.Members) >= MaxMembers {
		return answerWith(GroupFull)
	}
	m.Epoch = g.LastEpoch%math.MaxInt32 + 1
	m.AnsweredMs = g.now()
	if !g.subscribeShare(m, h.Names.GetNames(), proto.Size(m)) {
		return answerWith(GroupFull)
	}
	g.becomeShare(h.Owner)
	g.Cluster = cmp.Or(g.Cluster, h.Caller.Cluster)
	g.LastEpoch = m.Epoch
	g.replace(old, m)
	g.tidyShare()
	return g.shareAnswer(m)
}

// subscribeShare reports false, and changes nothing, if the group has no room for the topics and so many further bytes.
// The caller adds a new member to the group afterwards.
func (g group) subscribeShare(m *groupspb.Member, names []string, growth int) bool {
	wanted := &groupspb.Subscription{Names: names}
	wanted.Key = hashOf(wanted)
	isNew := subscriptionIn(g.Group, wanted.Key) == nil
	if isNew {
		growth += proto.Size(wanted)
	}
	if growth > 0 && g.SizeVT()+growth > maxSeatedBytes {
		return false
	}
	if isNew {
		g.Subscriptions = append(g.Subscriptions, wanted)
	}
	m.Subscription = wanted.Key
	if slices.Contains(g.Members, m) {
		g.tidyShare()
	}
	return true
}

// tidyShare follows each change of the members or their topics.
func (g group) tidyShare() {
	isWanted := map[uint64]bool{}
	for _, m := range g.Members {
		isWanted[m.Subscription] = true
	}
	g.Subscriptions = slices.DeleteFunc(g.Subscriptions, func(s *groupspb.Subscription) bool { return !isWanted[s.Key] })
	g.Phase = groupspb.Phase_PHASE_STABLE
	if len(g.Members) == 0 {
		g.Phase = groupspb.Phase_PHASE_EMPTY
	}
}

func (g group) shareAnswer(m *groupspb.Member) *groupspb.Answer {
	subscription := proto.CloneOf(g.subscription(m.Subscription))
	return &groupspb.Answer{Generation: m.Epoch, IntervalMs: m.HeartbeatMs, Subscription: subscription}
}

func (g group) describeShare(withMembers bool) *groupspb.Group {
	if withMembers {
		return proto.CloneOf(g.Group)
	}
	return &groupspb.Group{Format: g.Format, IsShare: true, Owner: g.Owner, Phase: g.Phase}
}

// TopicsOf returns the names of the topics to which a member of a share group subscribes.
func TopicsOf(g *groupspb.Group, m *groupspb.Member) []string {
	return subscriptionIn(g, m.Subscription).GetNames()
}
