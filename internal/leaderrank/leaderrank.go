// Package leaderrank decides which replicas should lead a group or a partition of a topic.
//
// Each replica has a [Standing], and [Best] compares them by one [Criterion] after the other. The hosting carries the
// result out for the Raft groups, including the metadata, and the controller does so for topics.
package leaderrank

import "slices"

// Standing is all that counts about a replica. The zero value has no flaw.
type Standing struct {
	// Absent means that its node is down, or doesn't run the kind.
	Absent bool
	// Unable means that it couldn't take new writes, because it is short of room or keeps failing.
	Unable bool
	// Draining means that an operator wants its node to lead nothing.
	Draining bool
	// Slowness is that of its node.
	Slowness
	// Zone is that of its node, or "".
	Zone string
	// Chosen means that an operator has asked for this replica.
	Chosen bool
	// Reach is how many replicas it would keep in sync. Only topics count them.
	Reach int
	// Outside means that an operator prefers another zone.
	Outside bool
	// Preferred means that it is this replica's turn for the sake of balance.
	Preferred bool
	// Eager is the same for all replicas of a group, and doesn't count in the ranking. It means that the preferred replica
	// should get the leadership soon after it is back, however often that has happened.
	Eager bool
	// Owner doesn't count either. It means that the metadata records this replica as the last leader of an eager group.
	Owner bool
}

// IsFlawless reports whether the replica can lead, and is where an operator wants it.
func (s Standing) IsFlawless() bool {
	return !s.Absent && !s.Unable && !s.Draining && s.Delay == 0 && !s.Outside
}

// Criterion is a respect in which one replica can be better than another.
type Criterion uint8

// The criteria, the most important first.
const (
	None Criterion = iota
	Presence
	Ability
	Drain
	Speed
	Choice
	Reach
	Zone
	Balance
)

// IsUrgent reports whether a leader that loses by this criterion should hand over without waiting for calm.
func (c Criterion) IsUrgent() bool { return c != None && c <= Speed }

// String says what is wrong with a leader that loses by this criterion.
func (c Criterion) String() string {
	return [...]string{
		None:     "nothing",
		Presence: "this node doesn't serve the group",
		Ability:  "this node is short of room, or the application's code keeps failing on it",
		Drain:    "this node drains",
		Speed:    "another node would answer sooner",
		Choice:   "an operator has chosen another replica",
		Reach:    "another node reaches more replicas",
		Zone:     "another zone is preferred",
		Balance:  "another replica is preferred, for balance",
	}[c]
}

// beats is a strict order, so some replica always remains unbeaten.
func (c Criterion) beats(a, b *Standing) bool {
	switch c {
	case Presence:
		return !a.Absent && b.Absent
	case Ability:
		return !a.Unable && b.Unable
	case Drain:
		return !a.Draining && b.Draining
	case Speed:
		return a.answersSooner(b)
	case Choice:
		return a.Chosen && !b.Chosen
	case Reach:
		return a.Reach > b.Reach
	case Zone:
		return !a.Outside && b.Outside
	}
	return a.Preferred && !b.Preferred
}

// answersSooner counts a delay of s twice, so that two nodes which are about equally slow don't take turns.
func (s *Standing) answersSooner(other *Standing) bool {
	if s.Zone != "" && s.Zone == other.Zone {
		return 2*s.Delay < other.Delay
	}
	return 2*s.Delay+other.Detour < other.Delay
}

// Best returns the candidates that no other one beats, in their order. That is the argument itself if all are equal.
// If leader is among the others, lost is the criterion by which it has lost. The candidates are ids of any sort.
func Best(candidates []uint64, leader uint64, standingOf func(id uint64) Standing) (best []uint64, lost Criterion) {
	type entry struct {
		Standing
		id     uint64
		beaten bool
	}
	left := make([]entry, 0, 8)
	for _, id := range candidates {
		left = append(left, entry{Standing: standingOf(id), id: id})
	}
	for c := Presence; c <= Balance && len(left) > 1; c++ {
		for i := range left {
			e := &left[i]
			for other := 0; other < len(left) && !e.beaten; other++ {
				e.beaten = c.beats(&left[other].Standing, &e.Standing)
			}
			if e.beaten && e.id == leader {
				lost = c
			}
		}
		left = slices.DeleteFunc(left, func(e entry) bool { return e.beaten })
	}
	if len(left) == len(candidates) {
		return slices.Clip(candidates), None
	}
	for i := range left {
		best = append(best, left[i].id)
	}
	return best, lost
}

// Standings tells the hosting what the partition manager knows about the nodes. It holds until the next one. Local message.
type Standings struct {
	// Of returns the standing of a node in a group, which may be the metadata. It is safe for concurrent use.
	Of func(group string, node uint64) Standing
	// SlownessChanged says that the leaders of all groups should be looked at again.
	SlownessChanged bool
	// LeadsMetadata is true while this node leads the metadata. The manager then sends the message every second.
	LeadsMetadata bool
}

// IgnoreDeadLetterLogging keeps it out of protoactor's log while the node stops.
func (*Standings) IgnoreDeadLetterLogging() {}
