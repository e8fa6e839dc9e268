package kafkagroups

import (
	"cmp"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// In Kafka's consumer protocol (KIP-848), the group assigns the partitions, and a member sends only heartbeats. Such a
// member has a seat, which is the number that stands for it in the group's tables (tables.go).
//
// A partition moves in three heartbeats. Say that ann holds partitions 0 and 1 in epoch 1, and bob joins:
//
//	request                 answer              partition 1 afterwards
//	bob: epoch 0            epoch 2, []         target bob, held by ann
//	ann: epoch 1            epoch 1, [0]        ann is revoking it
//	ann: epoch 1, owns [0]  epoch 3, [0]        free
//	bob: epoch 2            epoch 4, [1]        held by bob since epoch 4
//
// Ann reads partition 0 all the while. Every answer has the whole assignment, so a lost answer needs no repair.

// The member epochs that have a meaning of their own.
const (
	// JoinEpoch asks for a seat.
	JoinEpoch = 0
	// LeaveEpoch gives the seat up.
	LeaveEpoch = -1
	// AwayEpoch keeps the seat of a static member for its next process, until the session ends.
	AwayEpoch = -2
)

const (
	// ConsumerSession is the session timeout in the consumer protocol, whose clients can't choose one. It is Kafka's default.
	ConsumerSession   = 45 * time.Second
	consumerSessionMs = int32(ConsumerSession / time.Millisecond)
	// A member sends a heartbeat every calmIntervalMs, or every hurriedIntervalMs while it waits for a partition.
	// librdkafka gives up a heartbeat after one interval, so that must not be shorter.
	calmIntervalMs, hurriedIntervalMs = 5000, 1000
	// maxEpoch leaves room for the epochs that one turn draws.
	maxEpoch = math.MaxInt32 - 2
)

// hasSeat reports whether a member uses the consumer protocol. m may be nil.
func hasSeat(m *groupspb.Member) bool { return m.GetSeat() != 0 }

// IsConsumerGroup reports whether a group has members, and all of them use the consumer protocol. Any other group is classic.
func IsConsumerGroup(g *groupspb.Group) bool {
	return len(g.Members) > 0 && !hasClassicMember(g.Members)
}

func hasClassicMember(members []*groupspb.Member) bool {
	return slices.ContainsFunc(members, func(m *groupspb.Member) bool { return !hasSeat(m) })
}

// consumerHeartbeat writes nothing unless a member, a subscription or a partition changes.
func (g group) consumerHeartbeat(h *groupspb.ConsumerHeartbeat) *groupspb.Answer {
	g.wrapEpochs()
	epoch := h.Caller.Generation
	if epoch == JoinEpoch {
		return g.joinWithSeat(h)
	}
	// A group that doesn't exist answers UnknownMember too. Kafka's GROUP_ID_NOT_FOUND would be fatal for Java's
	// client, and a restore could cause it.
	m, code := g.identify(h.Caller.Member, h.Caller.Instance)
	switch {
	case code != 0:
		return answerWith(code)
	case !hasSeat(m):
		return answerWith(UnknownMember)
	case epoch == LeaveEpoch:
		g.remove(m)
		g.rebalance()
		return &groupspb.Answer{Generation: LeaveEpoch}
	case epoch == AwayEpoch:
		g.releaseAll(m)
		m.Epoch = AwayEpoch
		g.resumeClassicRebalance()
		return &groupspb.Answer{Generation: AwayEpoch}
	case epoch > m.Epoch:
		return answerWith(FencedEpoch)
	case epoch < m.JoinEpoch:
		// A late copy of the member's join has freed its partitions. It must drop them without another commit.
		return answerWith(FencedEpoch)
	case g.isCalm():
		h := g.index.holdings[m.Seat]
		return g.answerAssigning(m, h.assigned, h.isWaiting || !g.index.isConsumerGroup)
	}
	// With the previous epoch, the client may have lost our answer, and won't repeat a new subscription once we
	// answer. With a still older epoch the request is late, and must not bring an old subscription back.
	if epoch >= m.PreviousEpoch {
		wanted := subscriptionAfter(subscriptionIn(g.Group, m.Subscription), h)
		if g.needsTopics(wanted, h.Resolution) {
			return &groupspb.Answer{Code: int32(needsResolution), Subscription: wanted}
		}
		if code := g.update(m, wanted, h); code != 0 {
			return answerWith(code)
		}
	}
	// Any older epoch gets the last answer again, because its list of owned partitions may be out of date.
	if epoch == m.Epoch {
		g.reconcile(m, h.Owned)
	}
	g.removeOverdue()
	if g.member(m.Id) == nil {
		return answerWith(UnknownMember)
	}
	return g.heartbeatAnswer(m)
}

// joinWithSeat takes in a client that owns nothing. If its id or its instance is already a member, it inherits that
// seat with its targets, so that nobody else is disturbed.
func (g group) joinWithSeat(h *groupspb.ConsumerHeartbeat) *groupspb.Answer {
	c := h.Caller
	sameID := g.member(c.Member)
	old := cmp.Or(g.staticMember(c.Instance), sameID)
	switch {
	case sameID != nil && (sameID != old || !hasSeat(sameID)): // the id is taken
		return answerWith(UnreleasedInstance)
	case hasSeat(old) && old.Id != c.Member && old.Epoch != AwayEpoch: // the instance's last process may still run
		return answerWith(UnreleasedInstance)
	case len(g.Members) > 0 && g.ProtocolType != ConsumerProtocol:
		return answerWith(InconsistentProtocol)
	case !hasSeat(old) && g.needsUserData(old):
		return answerWith(InconsistentProtocol)
	case old == nil && len(g.Members) >= MaxMembers:
		return answerWith(GroupFull)
	}
	m := &groupspb.Member{
		Id: c.Member, Instance: c.Instance, Client: h.Client, Host: h.Host,
		SessionMs: consumerSessionMs, RebalanceMs: h.GetRebalanceMs(), AnsweredMs: g.now(),
	}
	if hasSeat(old) {
		m.Seat, m.Subscription = old.Seat, old.Subscription
	} else {
		m.Seat = g.freeSeat()
	}
	m.Bytes = int32(proto.Size(m)) //nolint:gosec // its texts are limited
	wanted := subscriptionAfter(nil, h)
	if !g.hasRoom(old, m, wanted, h.Resolution) {
		return answerWith(GroupFull)
	}
	g.Format = format
	g.ProtocolType = ConsumerProtocol
	g.Owner = cmp.Or(g.Owner, h.Owner)
	g.Cluster = cmp.Or(g.Cluster, c.Cluster)
	g.noteArrival(c.KnownLoss)
	g.replace(old, m)
	g.releaseAll(m)
	m.JoinEpoch = g.raiseEpoch(m)
	if g.subscribe(m, wanted, h.Resolution) { // as it does for each new seat
		g.rebalance()
	} else {
		g.resumeClassicRebalance()
	}
	g.grantFreeTargets(m, m.Epoch)
	return g.heartbeatAnswer(m)
}

// freeSeat returns the lowest number that no member has. Low numbers keep the tables small.
func (g group) freeSeat() int32 {
	isTaken := map[int32]bool{}
	for _, m := range g.Members {
		isTaken[m.Seat] = true
	}
	seat := int32(1)
	for isTaken[seat] {
		seat++
	}
	return seat
}

// update applies the settings that a heartbeat carries.
func (g group) update(m *groupspb.Member, wanted *groupspb.Subscription, h *groupspb.ConsumerHeartbeat) Code {
	present := subscriptionIn(g.Group, m.Subscription)
	if wanted.Key != present.Key || isNews(h.Resolution, present) {
		if !g.hasRoom(m, m, wanted, h.Resolution) {
			return GroupFull
		}
		g.subscribe(m, wanted, h.Resolution)
		g.rebalance()
	}
	if h.RebalanceMs != nil {
		m.RebalanceMs = *h.RebalanceMs
	}
	return 0
}

// removeOverdue removes the members that have been revoking for longer than their rebalance timeouts. It needs no timer,
// because the members that wait for those partitions send heartbeats. The holder may not: franz-go sends none while its app blocks.
func (g group) removeOverdue() {
	var overdue []*groupspb.Member
	now := g.now()
	for _, m := range g.Members {
		if m.RevokeByMs != 0 && m.RevokeByMs < now {
			overdue = append(overdue, m)
		}
	}
	g.removeAll(overdue)
}

// wrapEpochs begins again with epoch 1 before the counter overflows. All members with seats then have to join again.
func (g group) wrapEpochs() {
	if g.LastEpoch >= maxEpoch {
		g.removeAll(slices.DeleteFunc(slices.Clone(g.Members), func(m *groupspb.Member) bool { return !hasSeat(m) }))
		g.LastEpoch = 0
	}
}

func (g group) removeAll(members []*groupspb.Member) {
	for _, m := range members {
		g.remove(m)
	}
	if len(members) > 0 {
		g.rebalance()
	}
}

func (g group) heartbeatAnswer(m *groupspb.Member) *groupspb.Answer {
	// In a classic group, each rebalance waits for this member's next heartbeat.
	return g.answerAssigning(m, g.assignedTo(m), g.awaitsTargets(m) || !IsConsumerGroup(g.Group))
}

func (g group) answerAssigning(m *groupspb.Member, all []*groupspb.TopicPartitions, hurries bool) *groupspb.Answer {
	a := &groupspb.Answer{Generation: m.Epoch, Assigned: all, IntervalMs: calmIntervalMs}
	a.Subscription = proto.CloneOf(g.subscription(m.Subscription))
	if hurries {
		a.IntervalMs = hurriedIntervalMs
	}
	return a
}
