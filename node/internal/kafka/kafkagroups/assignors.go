package kafkagroups

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// The assignors of the consumer protocol, by Kafka's names.
const (
	// UniformAssignor gives all members about as many partitions, and moves as few as it can. It is the default.
	UniformAssignor = "uniform"
	// RangeAssignor gives a member the same partitions of all topics that have the same size and subscribers.
	RangeAssignor = "range"
)

// candidate is a member while the targets are computed. load counts its targets in all topics.
type candidate struct {
	seat         int32
	subscription uint64
	load         int
}

// subscribers are the candidates for one topic. Topics with the same subscriptions share them.
type subscribers struct {
	// all is sorted by seat.
	all []*candidate
	// least caches the candidate with the lowest load. It is valid until the next move, which leastAt counts.
	least   *candidate
	leastAt int
}

// assignTargets sets the targets of a consumer group, with the assignor that most of its members name.
func (g group) assignTargets() {
	if g.Leader != "" || g.Phase != groupspb.Phase_PHASE_STABLE { // it has been a classic group until now
		g.Phase, g.Leader = groupspb.Phase_PHASE_STABLE, ""
		g.turn.Cancel(phaseReminder)
	}
	assignors := map[uint64]string{}
	for _, s := range g.Subscriptions {
		assignors[s.Key] = s.Assignor
	}
	votes := map[string]int{}
	for _, m := range g.Members {
		votes[assignors[m.Subscription]]++
	}
	byTable := subscribersOf(g.Group)
	if votes[RangeAssignor] > votes[UniformAssignor] {
		g.Protocol = RangeAssignor
		assignRanges(g.Tables, byTable)
	} else {
		g.Protocol = UniformAssignor
		assignUniformly(g.Tables, byTable, len(g.Members))
	}
}

// subscribersOf returns the subscribers of each table.
func subscribersOf(g *groupspb.Group) []*subscribers {
	candidates := make([]*candidate, len(g.Members))
	for i, m := range g.Members {
		candidates[i] = &candidate{seat: m.Seat, subscription: m.Subscription}
	}
	slices.SortFunc(candidates, func(a, b *candidate) int { return cmp.Compare(a.seat, b.seat) })
	byTable, shared := make([]*subscribers, len(g.Tables)), map[string]*subscribers{}
	for i, t := range g.Tables {
		keys := fmt.Sprint(t.WantedBy)
		if shared[keys] == nil {
			wanting := slices.DeleteFunc(slices.Clone(candidates), func(c *candidate) bool { return !slices.Contains(t.WantedBy, c.subscription) })
			shared[keys] = &subscribers{all: wanting}
		}
		byTable[i] = shared[keys]
	}
	return byTable
}

// withSeat returns nil unless the member with that seat wants the topic.
func (s *subscribers) withSeat(seat int32) *candidate {
	if i, found := slices.BinarySearchFunc(s.all, seat, func(c *candidate, seat int32) int { return cmp.Compare(c.seat, seat) }); found {
		return s.all[i]
	}
	return nil
}

func (s *subscribers) leastLoaded(moves int) *candidate {
	if s.least == nil || s.leastAt != moves {
		s.least = slices.MinFunc(s.all, func(a, b *candidate) int { return cmp.Compare(a.load, b.load) })
		s.leastAt = moves
	}
	return s.least
}

// assignRanges cuts each topic by seats. Three members get 0-2, 3-4 and 5-6 of seven partitions.
func assignRanges(tables []*groupspb.Table, byTable []*subscribers) {
	for i, t := range tables {
		clear(t.Target)
		members, next := byTable[i].all, 0
		for rank, c := range members {
			count := len(t.Target) / len(members)
			if rank < len(t.Target)%len(members) {
				count++
			}
			for range count {
				t.Target[next] = c.seat
				next++
			}
		}
	}
}

// assignUniformly leaves a partition where it is, unless a member that wants it has at least two partitions fewer.
func assignUniformly(tables []*groupspb.Table, byTable []*subscribers, members int) {
	total := 0
	for i, t := range tables {
		for p := range t.Target {
			c := cmp.Or(byTable[i].withSeat(t.Target[p]), byTable[i].withSeat(t.Holder[p]))
			t.Target[p] = 0
			if c != nil {
				t.Target[p] = c.seat
				c.load++
			}
		}
		if len(byTable[i].all) > 0 {
			total += len(t.Target)
		}
	}
	// The partitions without a target go first, and then those of the fullest members. With the loads 5, 3 and 0, the
	// second member could otherwise give a partition to the third, only to get one from the first.
	b := balancer{tables: tables, byTable: byTable}
	for _, load := range []int{math.MaxInt, total/members + 1, total / members} {
		b.moveFromAbove(load)
	}
	// Members with different subscriptions may need further passes. Each move lowers the sum of the squared loads, so they end.
	for before := -1; before != b.moves; {
		before = b.moves
		b.moveFromAbove(0)
	}
}

// balancer moves targets to the members with the lowest loads, and counts those moves.
type balancer struct {
	tables  []*groupspb.Table
	byTable []*subscribers
	moves   int
}

// moveFromAbove makes one pass. It moves the partitions that have no target, and those whose member has more than load.
func (b *balancer) moveFromAbove(load int) {
	for i, t := range b.tables {
		s := b.byTable[i]
		if len(s.all) == 0 {
			continue
		}
		for p := range t.Target {
			from, to := s.withSeat(t.Target[p]), s.leastLoaded(b.moves)
			if from != nil {
				if from.load <= max(load, to.load+1) {
					continue
				}
				from.load--
			}
			t.Target[p] = to.seat
			to.load++
			b.moves++
		}
	}
}
