package hosting

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
)

// member is a replica in the group's configuration, as its leader sees it.
type member struct {
	peer     *consensus.Peer
	match    uint64 // up to where it has acknowledged the log
	voter    bool
	self     bool                // this node's replica, which leads
	caughtUp bool                // it has all entries that were committed at the last check
	lagging  bool                // it is so far behind that proposals would wait for a transfer to it
	silent   bool                // it was not heard for a while
	standing leaderrank.Standing // apart from what the wanted replicas say
}

func (m member) id() uint64 { return m.peer.GetReplica() }

// situation is everything that decides what a leader does next.
type situation struct {
	members []member // in ascending order of replica ids
	wanted  []consensus.HostedReplica
	// avoid are replicas that did not answer, or did not take over leadership, a short time ago.
	avoid map[uint64]bool
	// busy is true if this node leads too many groups that copy their state to a new replica.
	busy bool
	// partition is the group's number within its kind.
	partition uint32
}

const waitsForCopySlot = "other groups copy their state first"

// plan is the next step towards the wanted replicas. At most one of its fields is set, except for lost and reason.
type plan struct {
	transfer *consensus.Peer      // hand over leadership to it
	add      *consensus.Peer      // add it as a learner
	changes  []*consensus.Change  // change the members at once
	copies   *consensus.Peer      // wait until this new replica has copied the state
	lost     leaderrank.Criterion // accompanies transfer if that replica ranks higher
	settled  bool                 // the members are the wanted ones
	reason   string               // why, or what the group waits for
}

func (s situation) find(id uint64) (member, bool) {
	i := slices.IndexFunc(s.members, func(m member) bool { return m.id() == id })
	if i < 0 {
		return member{}, false
	}
	return s.members[i], true
}

func (s situation) want(id uint64) (consensus.HostedReplica, bool) {
	i := slices.IndexFunc(s.wanted, func(r consensus.HostedReplica) bool { return r.Peer.GetReplica() == id })
	if i < 0 {
		return consensus.HostedReplica{}, false
	}
	return s.wanted[i], true
}

// hasLearner reports whether a new replica copies the state, or waits for its vote.
func (s situation) hasLearner() bool {
	return slices.ContainsFunc(s.members, func(m member) bool { return !m.voter && !m.silent && !s.avoid[m.id()] })
}

// next returns the next step. The order matters: callers of a group whose leader doesn't serve it get errors, so leadership moves first. Then replicas are added, and
// when these have caught up, one change gives them their votes and removes those that are no longer wanted.
func next(s situation) plan {
	if len(s.wanted) == 0 {
		return plan{reason: "no replicas are wanted"}
	}
	i := slices.IndexFunc(s.members, func(m member) bool { return m.self })
	if i < 0 {
		return plan{reason: "another replica has to take over leadership"} // this one was just removed
	}
	_, stays := s.want(s.members[i].id())
	if to, lost := s.nextLeader(); lost.IsUrgent() {
		return plan{transfer: to, lost: lost, reason: lost.String()}
	}
	if p, ok := s.addMissing(); ok {
		return p
	}
	for _, m := range s.members {
		if _, wanted := s.want(m.id()); wanted && !m.voter && !m.caughtUp && !m.silent && !s.avoid[m.id()] {
			return plan{copies: m.peer, reason: fmt.Sprintf("node %d copies the state", m.peer.GetNodeId())}
		}
	}
	changes := s.change()
	if !stays && (len(changes) > 0 || s.complete()) && !s.promotesNextOwner(changes) {
		if to := s.successor(s.members[i]); to != nil {
			return plan{transfer: to, reason: "this node's replica is no longer wanted"}
		}
	}
	switch {
	case len(changes) > 0:
		return plan{changes: changes, reason: "other replicas are wanted"}
	case stays && s.complete() && len(s.members) == len(s.wanted):
		return plan{settled: true}
	}
	return plan{reason: s.missing()}
}

// promotesNextOwner reports whether changes give the preferred replica of an eager group its vote. A leader that has to go
// waits for that, or the group would move twice.
func (s situation) promotesNextOwner(changes []*consensus.Change) bool {
	return slices.ContainsFunc(changes, func(c *consensus.Change) bool {
		standing := s.standingOf(c.GetPeer().GetReplica())
		return c.GetKind() == consensus.ChangePromote && standing.Eager && standing.Preferred
	})
}

// addMissing adds the first wanted replica that is not a member.
func (s situation) addMissing() (plan, bool) {
	for _, r := range s.wanted {
		if _, ok := s.find(r.Peer.GetReplica()); ok || s.avoid[r.Peer.GetReplica()] {
			continue
		}
		if s.busy {
			return plan{reason: waitsForCopySlot}, true
		}
		return plan{add: r.Peer, reason: "its replica is wanted"}, true
	}
	return plan{}, false
}

// change promotes the new replicas and removes those that are no longer wanted. The number of voters doesn't fall below what is wanted, or what it was if that is less:
// where new replicas are missing, old ones keep their votes, and silent ones are removed first. This replica never removes itself.
func (s situation) change() []*consensus.Change {
	var out []*consensus.Change
	var surplus []member
	voters, staying := 0, 0
	for _, m := range s.members {
		_, wanted := s.want(m.id())
		if m.voter {
			voters++
		}
		switch {
		case wanted && m.voter:
			staying++
		case wanted && m.caughtUp && !m.silent && !s.avoid[m.id()]:
			staying++
			out = append(out, &consensus.Change{Kind: consensus.ChangePromote, Peer: m.peer})
		case !wanted && m.voter:
			surplus = append(surplus, m)
		case !wanted:
			out = append(out, &consensus.Change{Kind: consensus.ChangeRemove, Peer: m.peer})
		}
	}
	slices.SortStableFunc(surplus, func(a, b member) int { return cmp.Compare(rank(a), rank(b)) })
	keep := max(min(voters, len(s.wanted))-staying, 0)
	for _, m := range surplus[min(keep, len(surplus)):] {
		if !m.self {
			out = append(out, &consensus.Change{Kind: consensus.ChangeRemove, Peer: m.peer})
		}
	}
	return out
}

// rank orders voters that are no longer wanted: the first ones keep their votes for longest.
func rank(m member) int {
	switch {
	case m.self:
		return 0
	case !m.silent:
		return 1
	}
	return 2
}

// complete reports whether all wanted replicas vote.
func (s situation) complete() bool {
	return !slices.ContainsFunc(s.wanted, func(r consensus.HostedReplica) bool {
		m, ok := s.find(r.Peer.GetReplica())
		return !ok || !m.voter
	})
}

// missing names the nodes whose replicas don't vote yet.
func (s situation) missing() string {
	var nodes []string
	for _, r := range s.wanted {
		if m, ok := s.find(r.Peer.GetReplica()); !ok || !m.voter {
			nodes = append(nodes, fmt.Sprint(r.Peer.GetNodeId()))
		}
	}
	if len(nodes) == 0 {
		return "another replica has to take over leadership"
	}
	return "no answer from the replica of node " + strings.Join(nodes, ", ")
}
