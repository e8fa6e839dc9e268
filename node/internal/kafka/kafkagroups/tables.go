package kafkagroups

import (
	"cmp"
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// A group has one table for each topic that a member with a seat wants or still holds. These rules always hold:
//
//   - A partition has one cell for its holder, so it can't have two.
//   - It gets a holder only while it has none, and loses its holder only when that member has confirmed it, has joined
//     again, or is gone.
//   - A member's epoch rises whenever it gains or loses a partition, so that its earlier requests can be told apart.

// cells iterates over the partitions of all tables.
func (g group) cells() iter.Seq2[*groupspb.Table, int] {
	return func(yield func(*groupspb.Table, int) bool) {
		for _, t := range g.Tables {
			for p := range t.Target {
				if !yield(t, p) {
					return
				}
			}
		}
	}
}

// assignee returns the seat that is told to read a partition, or 0.
func assignee(t *groupspb.Table, p int) int32 {
	if t.IsRevoking[p] {
		return 0
	}
	return t.Holder[p]
}

func (g group) assignedTo(m *groupspb.Member) (assigned []*groupspb.TopicPartitions) {
	for t, p := range g.cells() {
		if assignee(t, p) == m.Seat {
			assigned = appendPartition(assigned, t, p)
		}
	}
	return assigned
}

// appendPartition must get the partitions of one table in a row.
func appendPartition(list []*groupspb.TopicPartitions, t *groupspb.Table, p int) []*groupspb.TopicPartitions {
	if len(list) == 0 || list[len(list)-1].TopicId != t.TopicId {
		list = append(list, &groupspb.TopicPartitions{Topic: t.Topic, TopicId: t.TopicId})
	}
	last := list[len(list)-1]
	last.Partitions = append(last.Partitions, int32(p)) //nolint:gosec // at most MaxOffsets
	return list
}

func (g group) awaitsTargets(m *groupspb.Member) bool {
	for t, p := range g.cells() {
		if t.Target[p] == m.Seat && assignee(t, p) != m.Seat {
			return true
		}
	}
	return false
}

func release(t *groupspb.Table, p int) {
	t.Holder[p], t.Since[p], t.IsRevoking[p] = 0, 0, false
}

func (g group) releaseAll(m *groupspb.Member) {
	for t, p := range g.cells() {
		if t.Holder[p] == m.Seat {
			release(t, p)
		}
	}
	m.RevokeByMs = 0
}

func (g group) raiseEpoch(m *groupspb.Member) int32 {
	g.LastEpoch++
	m.PreviousEpoch, m.Epoch = m.Epoch, g.LastEpoch
	return m.Epoch
}

// reconcile moves a member towards its targets. It gets nothing new until it has given up all that it must.
// owned is nil unless the member has said what it owns.
//
// Clients send that list only when it has changed. So it counts even in the heartbeat that marks the partitions: a client
// that never began to read them has nothing to confirm later.
func (g group) reconcile(m *groupspb.Member, owned *groupspb.PartitionList) {
	isRevoking := g.markRevoked(m)
	if isRevoking && (owned == nil || g.ownsRevoked(m, owned)) {
		m.RevokeByMs = cmp.Or(m.RevokeByMs, g.now()+int64(m.RebalanceMs))
		return
	}
	if isRevoking {
		for t, p := range g.cells() {
			if t.Holder[p] == m.Seat && t.IsRevoking[p] {
				release(t, p)
			}
		}
		m.RevokeByMs = 0
		g.resumeClassicRebalance()
	}
	hasGained := g.grantFreeTargets(m, g.LastEpoch+1)
	// A loss raises the epoch too, or the member's late commit could overwrite that of the next holder.
	if hasGained || isRevoking {
		g.raiseEpoch(m)
	}
}

// markRevoked marks what a member holds but shouldn't, and reports whether it is revoking anything. A mark stays even if
// the target returns to the member, because its client has begun to give the partition up.
func (g group) markRevoked(m *groupspb.Member) (isRevoking bool) {
	for t, p := range g.cells() {
		if t.Holder[p] == m.Seat {
			t.IsRevoking[p] = t.IsRevoking[p] || t.Target[p] != m.Seat
			isRevoking = isRevoking || t.IsRevoking[p]
		}
	}
	return isRevoking
}

func (g group) ownsRevoked(m *groupspb.Member, owned *groupspb.PartitionList) bool {
	tables := g.tablesByID()
	for _, topic := range owned.Topics {
		t := tables[topic.TopicId]
		for _, p := range topic.Partitions {
			if isHeldBy(t, p, m) && t.IsRevoking[p] {
				return true
			}
		}
	}
	return false
}

// isHeldBy takes any number that a client has sent, and t may be nil.
func isHeldBy(t *groupspb.Table, p int32, m *groupspb.Member) bool {
	return p >= 0 && int(p) < len(t.GetHolder()) && t.Holder[p] == m.Seat
}

func (g group) tablesByID() map[string]*groupspb.Table {
	tables := make(map[string]*groupspb.Table, len(g.Tables))
	for _, t := range g.Tables {
		tables[t.TopicId] = t
	}
	return tables
}

// tablesByName can have several tables for a name, because a deleted topic keeps its table while somebody holds a
// partition of it.
func (g group) tablesByName() map[string][]*groupspb.Table {
	if g.isCalm() {
		return g.index.tablesByName
	}
	tables := map[string][]*groupspb.Table{}
	for _, t := range g.Tables {
		tables[t.Topic] = append(tables[t.Topic], t)
	}
	return tables
}

// grantFreeTargets gives a member those of its targets that nobody holds, and reports whether there were any.
func (g group) grantFreeTargets(m *groupspb.Member, epoch int32) (hasGained bool) {
	for t, p := range g.cells() {
		if t.Target[p] == m.Seat && t.Holder[p] == 0 {
			t.Holder[p], t.Since[p] = m.Seat, epoch
			hasGained = true
		}
	}
	return hasGained
}

// checkEpoch decides whether a member with a seat may commit, by the rule of Kafka 4.4.
//
// The present epoch may commit any partition, because apps commit some that they have given up, and Java's client fails a
// whole commit for one refusal. An older epoch, which a busy client often has, may commit what the member has held since then.
// Say that a member got partition 0 in epoch 3 and partition 1 in epoch 5, and lost partition 2 in epoch 7. Epoch 3
// may then commit partition 0, epoch 5 partitions 0 and 1, and only epoch 7 partition 2.
func (g group) checkEpoch(m *groupspb.Member, c *groupspb.Commit) Code {
	epoch := c.Caller.Generation
	if epoch <= 0 || epoch > m.Epoch {
		return StaleEpoch
	}
	byName := g.tablesByName()
	for _, topic := range c.Topics {
		tables := byName[topic.Topic]
		for _, o := range topic.Offsets {
			i := slices.IndexFunc(tables, func(t *groupspb.Table) bool { return isHeldBy(t, o.Partition, m) })
			switch {
			case i >= 0 && tables[i].TopicId != topic.TopicId:
				// A commit names no topic id. This offset is from a deleted topic, and would skip records of its successor.
				// After StaleEpoch, Java's client would repeat the commit instead of giving the partition up.
				return UnknownTopic
			case epoch == m.Epoch:
			case i < 0 || epoch < tables[i].Since[o.Partition]:
				return StaleEpoch
			}
		}
	}
	return 0
}

func (g group) clearTargets() {
	for _, t := range g.Tables {
		clear(t.Target)
	}
}

// pruneTables forgets the seats, subscriptions and topics that no member has any more.
func (g group) pruneTables() {
	if len(g.Subscriptions) == 0 {
		return
	}
	isSeated, isWanted := map[int32]bool{}, map[uint64]bool{}
	for _, m := range g.Members {
		if hasSeat(m) {
			isSeated[m.Seat], isWanted[m.Subscription] = true, true
		}
	}
	for t, p := range g.cells() {
		if !isSeated[t.Holder[p]] {
			release(t, p)
		}
	}
	for _, t := range g.Tables {
		t.WantedBy = slices.DeleteFunc(t.WantedBy, func(key uint64) bool { return !isWanted[key] })
	}
	g.Subscriptions = slices.DeleteFunc(g.Subscriptions, func(s *groupspb.Subscription) bool { return !isWanted[s.Key] })
	g.Tables = slices.DeleteFunc(g.Tables, func(t *groupspb.Table) bool {
		return len(t.WantedBy) == 0 && !slices.ContainsFunc(t.Holder, func(seat int32) bool { return seat != 0 })
	})
}
