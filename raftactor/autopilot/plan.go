package autopilot

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// replica is one member of the group as the leader sees it.
type replica struct {
	peer     *consensus.Peer
	voter    bool
	self     bool // this node's replica, which leads
	caughtUp bool // it has all entries that were committed at the last check
	drains   bool // its node is about to be stopped for good
	silent   time.Duration
	stable   time.Duration // for how long it has been in contact
	zone     string        // empty: unknown
	rack     string        // within the zone; empty: unknown
	rank     Rank
}

// limits are the parameters of a plan.
type limits struct {
	target, replicas                                      int
	contact, deadVoterGrace, deadLearnerGrace, stableTime time.Duration
	keepAbsent                                            bool
}

// plan is the next change of the membership. It is empty if nothing has to be changed, or nothing can be.
type plan struct {
	changes []*consensus.Change
	// nextLeader takes the place of changes if the leader has to hand over first, because it can't give up its own vote.
	nextLeader *consensus.Peer
	reason     string
}

func (p plan) none() bool { return len(p.changes) == 0 && p.nextLeader == nil }

// next returns the next change. newcomers are the nodes without a replica in the group, in the order in which to add them.
func next(members []replica, newcomers []*consensus.Peer, l limits) plan {
	for _, step := range []func() plan{
		func() plan { return replaceSuperseded(members, l) },
		func() plan { return replaceDead(members, l) },
		func() plan { return promote(members, l) },
		func() plan { return releaseDraining(members, l) },
		func() plan { return followRanks(members, l) },
		func() plan { return cleanUp(members, l) },
		func() plan { return add(members, newcomers, l) },
		func() plan { return spread(members, l) },
		func() plan { return spreadOverRacks(members, l) },
	} {
		if p := step(); !p.none() {
			return p
		}
	}
	return plan{}
}

func change(kind consensus.ChangeKind, r replica) *consensus.Change {
	return &consensus.Change{Kind: kind, Peer: r.peer}
}

func promotion(r replica) *consensus.Change {
	return change(consensus.ChangePromote, r)
}

func removal(r replica) *consensus.Change {
	return change(consensus.ChangeRemove, r)
}

func (r replica) inContact(l limits) bool { return r.self || r.silent < l.contact }

// ready reports whether a learner could vote.
func (r replica) ready(l limits) bool {
	return !r.voter && r.caughtUp && r.inContact(l) && r.stable >= l.stableTime
}

// successor returns a learner that can replace a silent replica of the same node.
func successor(of replica, members []replica, l limits) (replica, bool) {
	if of.inContact(l) {
		return replica{}, false
	}
	for _, r := range members {
		if r.peer.GetNodeId() == of.peer.GetNodeId() && r.peer.GetReplica() != of.peer.GetReplica() && r.ready(l) {
			return r, true
		}
	}
	return replica{}, false
}

// replaceSuperseded replaces the old replica of a node that has a new data directory, in one change.
func replaceSuperseded(members []replica, l limits) plan {
	for _, old := range members {
		if !old.voter {
			continue
		}
		r, ok := successor(old, members, l)
		if !ok {
			continue
		}
		p := plan{changes: []*consensus.Change{promotion(r)}, reason: fmt.Sprintf("node %d is back with another data directory", r.peer.GetNodeId())}
		for _, gone := range members {
			if gone.peer.GetNodeId() == r.peer.GetNodeId() && gone.peer.GetReplica() != r.peer.GetReplica() && !gone.inContact(l) {
				p.changes = append(p.changes, removal(gone))
			}
		}
		return p
	}
	return plan{}
}

// replaceDead replaces the voter that has been silent for longest, if that is longer than the grace period. It removes it without a replacement only if there are
// more voters than the target.
func replaceDead(members []replica, l limits) plan {
	var dead *replica
	for i := range members {
		r := &members[i]
		if r.voter && !r.self && r.silent >= l.deadVoterGrace && (dead == nil || r.silent > dead.silent) {
			dead = r
		}
	}
	if dead == nil {
		return plan{}
	}
	reason := fmt.Sprintf("node %d was silent for %v", dead.peer.GetNodeId(), dead.silent.Round(time.Second))
	retirement := removal(*dead)
	if l.keepAbsent {
		retirement = change(consensus.ChangeDemote, *dead)
	}
	voters := voters(members)
	if len(voters) > l.target {
		return plan{changes: []*consensus.Change{retirement}, reason: reason + ", and there are more voters than needed"}
	}
	others := slices.DeleteFunc(voters, func(r replica) bool { return r.peer.GetReplica() == dead.peer.GetReplica() })
	if r, ok := candidate(members, others, l); ok {
		return plan{changes: []*consensus.Change{promotion(r), retirement}, reason: reason}
	}
	return plan{}
}

func voters(members []replica) []replica {
	return slices.DeleteFunc(slices.Clone(members), func(r replica) bool { return !r.voter })
}

// candidate returns the learner to promote in addition to the given voters: from the zone and the rack with the fewest of them,
// then with the highest rank and the lowest node id. A node has only one vote.
func candidate(members, beside []replica, l limits) (replica, bool) {
	var out []replica
	for _, r := range members {
		if r.ready(l) && !r.drains && !slices.ContainsFunc(beside, func(v replica) bool { return v.peer.GetNodeId() == r.peer.GetNodeId() }) {
			out = append(out, r)
		}
	}
	if len(out) == 0 {
		return replica{}, false
	}
	return slices.MinFunc(out, func(a, b replica) int {
		return cmp.Or(cmp.Compare(inZone(beside, a.zone), inZone(beside, b.zone)), cmp.Compare(inRack(beside, a), inRack(beside, b)),
			cmp.Compare(b.rank, a.rank), cmp.Compare(a.peer.GetNodeId(), b.peer.GetNodeId()), cmp.Compare(a.peer.GetReplica(), b.peer.GetReplica()))
	}), true
}

func inZone(members []replica, zone string) int {
	n := 0
	for _, r := range members {
		if r.zone == zone {
			n++
		}
	}
	return n
}

// inRack counts the members in the rack of a replica. It is 0 if that rack is unknown.
func inRack(members []replica, of replica) int {
	n := 0
	for _, r := range members {
		if of.rack != "" && r.rack == of.rack && r.zone == of.zone {
			n++
		}
	}
	return n
}

func promote(members []replica, l limits) plan {
	now := voters(members)
	if len(now) >= l.target {
		return plan{}
	}
	r, ok := candidate(members, now, l)
	if !ok {
		return plan{}
	}
	return plan{changes: []*consensus.Change{promotion(r)}, reason: fmt.Sprintf("%d voters, the target is %d", len(now), l.target)}
}

// releaseDraining takes the vote from a node that drains if the group would lose its quorum when
// all such nodes stop. It changes nothing while one of the other voters is silent.
func releaseDraining(members []replica, l limits) plan {
	now := voters(members)
	staying := slices.DeleteFunc(slices.Clone(now), func(r replica) bool { return r.drains })
	i := slices.IndexFunc(now, func(r replica) bool { return r.drains && !r.self })
	if i < 0 || 2*len(staying) > len(now) || slices.ContainsFunc(staying, func(r replica) bool { return !r.inContact(l) }) {
		return plan{}
	}
	p := plan{changes: []*consensus.Change{change(consensus.ChangeDemote, now[i])}, reason: fmt.Sprintf("node %d drains", now[i].peer.GetNodeId())}
	if r, ok := candidate(members, now, l); ok {
		p.changes = append(p.changes, promotion(r))
	} else if len(staying) == 0 {
		return plan{}
	}
	return p
}

// cleanUp removes a learner that was silent for long, or whose node has another replica.
func cleanUp(members []replica, l limits) plan {
	for _, r := range members {
		if r.voter || r.inContact(l) {
			continue
		}
		superseded := slices.ContainsFunc(members, func(o replica) bool {
			return o.peer.GetNodeId() == r.peer.GetNodeId() && o.peer.GetReplica() != r.peer.GetReplica() && o.inContact(l)
		})
		kept := l.keepAbsent && len(members) < l.replicas
		if superseded || r.silent >= l.deadLearnerGrace && !kept {
			return plan{changes: []*consensus.Change{removal(r)}, reason: fmt.Sprintf("node %d's learner was silent for %v", r.peer.GetNodeId(), r.silent.Round(time.Second))}
		}
	}
	return plan{}
}

func add(members []replica, newcomers []*consensus.Peer, l limits) plan {
	for _, p := range newcomers {
		taken := slices.ContainsFunc(members, func(r replica) bool { return r.peer.GetNodeId() == p.GetNodeId() && r.inContact(l) })
		if !taken && len(members) < l.replicas {
			return plan{
				changes: []*consensus.Change{{Kind: consensus.ChangeAddLearner, Peer: p}},
				reason:  fmt.Sprintf("node %d has no replica in the group", p.GetNodeId()),
			}
		}
	}
	return plan{}
}

// spread moves a vote to another zone that has at least two voters fewer. It never moves the leader's vote, and moves none while a voter is silent.
func spread(members []replica, l limits) plan {
	now := voters(members)
	if len(now) != l.target || slices.ContainsFunc(now, func(r replica) bool { return !r.inContact(l) || r.zone == "" }) {
		return plan{}
	}
	r, ok := candidate(members, now, l)
	if !ok || r.zone == "" {
		return plan{}
	}
	var from *replica
	for i := range now {
		v := &now[i]
		if !v.self && (from == nil || cmp.Or(inZone(now, v.zone)-inZone(now, from.zone), cmp.Compare(from.rank, v.rank)) > 0) {
			from = v
		}
	}
	if from == nil || inZone(now, from.zone) < inZone(now, r.zone)+2 {
		return plan{}
	}
	return plan{
		changes: []*consensus.Change{promotion(r), change(consensus.ChangeDemote, *from)},
		reason:  fmt.Sprintf("zone %s has %d voters, zone %s %d", from.zone, inZone(now, from.zone), r.zone, inZone(now, r.zone)),
	}
}

// spreadOverRacks is like spread for racks, and leaves the zones at least as even as they are.
func spreadOverRacks(members []replica, l limits) plan {
	now := voters(members)
	if len(now) != l.target || slices.ContainsFunc(now, func(r replica) bool { return !r.inContact(l) }) {
		return plan{}
	}
	for i, from := range now {
		others := slices.Delete(slices.Clone(now), i, i+1)
		r, ok := candidate(members, others, l)
		if !ok || from.self || r.rack == "" || r.peer.GetNodeId() == from.peer.GetNodeId() {
			continue
		}
		if inZone(others, r.zone) <= inZone(others, from.zone) && inRack(others, r) < inRack(others, from) {
			return plan{
				changes: []*consensus.Change{promotion(r), change(consensus.ChangeDemote, from)},
				reason:  fmt.Sprintf("rack %s has %d voters, rack %s %d", from.rack, inRack(now, from), r.rack, inRack(now, r)),
			}
		}
	}
	return plan{}
}
