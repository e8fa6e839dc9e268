package kafkagroups

import (
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// A turn is calm if we know beforehand that it leaves the group's state as it is, although it may change items such as
// offsets. Nearly all heartbeats and commits are calm. Such a turn finds what it needs in an index, and its state isn't
// encoded afterwards, so its cost doesn't depend on the size of the group.
//
// Counting a turn as not calm is always safe. The opposite mistake would lose a change, so the tests of this package
// check each calm turn against the state that it has left behind (export_test.go).

// index has what calm turns would otherwise search for. It is valid until the state changes.
type index struct {
	byID, byInstance map[string]*groupspb.Member
	subscriptions    map[uint64]*groupspb.Subscription
	tablesByName     map[string][]*groupspb.Table
	// holdings has an element for each seat that holds a partition or should get one.
	holdings        map[int32]holding
	isConsumerGroup bool
	// firstRevokeByMs is the earliest time at which a member can be overdue.
	firstRevokeByMs int64
}

// holding sums up what the tables say about one seat.
type holding struct {
	assigned []*groupspb.TopicPartitions
	// isWaiting means that one of its targets isn't assigned to it.
	isWaiting bool
	// isMoving means that its next heartbeat may give it a partition, or take one away.
	isMoving bool
}

func newIndex(state *groupspb.Group) *index {
	g := group{Group: state}
	ix := &index{
		byID:            make(map[string]*groupspb.Member, len(g.Members)),
		byInstance:      map[string]*groupspb.Member{},
		subscriptions:   map[uint64]*groupspb.Subscription{},
		tablesByName:    g.tablesByName(),
		holdings:        map[int32]holding{},
		isConsumerGroup: IsConsumerGroup(state),
		firstRevokeByMs: math.MaxInt64,
	}
	for _, m := range g.Members {
		ix.byID[m.Id] = m
		if m.Instance != "" {
			ix.byInstance[m.Instance] = m
		}
		if m.RevokeByMs != 0 {
			ix.firstRevokeByMs = min(ix.firstRevokeByMs, m.RevokeByMs)
		}
	}
	for _, s := range g.Subscriptions {
		ix.subscriptions[s.Key] = s
	}
	for t, p := range g.cells() {
		ix.addCell(t, p)
	}
	return ix
}

func (ix *index) addCell(t *groupspb.Table, p int) {
	holder, target := t.Holder[p], t.Target[p]
	if holder != 0 {
		h := ix.holdings[holder]
		if !t.IsRevoking[p] {
			h.assigned = appendPartition(h.assigned, t, p)
		}
		h.isMoving = h.isMoving || t.IsRevoking[p] || target != holder
		ix.holdings[holder] = h
	}
	if target != 0 && assignee(t, p) != target {
		h := ix.holdings[target]
		h.isWaiting = true
		h.isMoving = h.isMoving || holder == 0
		ix.holdings[target] = h
	}
}

// mayStayTheSame makes the checks for a calm turn that need no index. [group.hasWork] makes the others.
func (g group) mayStayTheSame(message proto.Message) bool {
	if who := callerOf(message); g.isFromAnotherCluster(who.GetCluster()) || g.crossesLoss(who) {
		return false
	}
	// Storing offsets also sets the format and the owner, and restarts the retention of a group without members.
	onlyStoresOffsets := g.Format == format && g.Owner != "" && len(g.Members) > 0
	switch m := message.(type) {
	case *groupspb.Heartbeat, *groupspb.ReadOffsets, *groupspb.Describe:
		return true
	case *groupspb.Commit, *groupspb.CheckCommit, *ledger.Delivery:
		return onlyStoresOffsets
	case *groupspb.ShareHeartbeat:
		return m.Caller.GetGeneration() > JoinEpoch && m.Names == nil
	case *groupspb.OpenShare:
		return g.IsShare
	case *groupspb.Sync:
		return g.Phase == groupspb.Phase_PHASE_STABLE
	case *groupspb.ConsumerHeartbeat:
		return m.Caller.GetGeneration() > JoinEpoch && g.LastEpoch < maxEpoch
	}
	return false
}

// hasWork reports whether a heartbeat of the consumer protocol may change its member, move a partition, or remove a
// member that is overdue. The group has an index.
func (g group) hasWork(message proto.Message) bool {
	h, isHeartbeat := message.(*groupspb.ConsumerHeartbeat)
	if !isHeartbeat {
		return false
	}
	m, _ := g.identify(h.Caller.Member, h.Caller.Instance)
	if !hasSeat(m) { // it will be refused
		return false
	}
	present := g.subscription(m.Subscription)
	hasNewSettings := subscriptionAfter(present, h).Key != present.Key || isNews(h.Resolution, present) ||
		h.RebalanceMs != nil && *h.RebalanceMs != m.RebalanceMs
	return hasNewSettings || g.index.holdings[m.Seat].isMoving || g.index.firstRevokeByMs < g.now()
}

// isCalm reports whether the turn leaves the state as it is.
func (g group) isCalm() bool { return g.index != nil }
