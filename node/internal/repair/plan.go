package repair

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Plan answers [MakePlan]. It is immutable.
type Plan struct {
	Err   error
	State metadata.State
	// Self is the node that made the plan.
	Self raftactor.Peer
	// Lost are the partitions that can't elect a leader, in the order of kind and number.
	Lost []Lost
	// Undecided are the partitions whose best replica doesn't run, or that changed between the two
	// surveys. Whether they are lost is unknown. Those with a copy that is still unchecked are here, too.
	Undecided []*metadata.KindPartition
	// SetAside are the copies of groups that earlier repairs have replaced.
	SetAside []Holder

	survey *survey
	// copies are those of each partition, also the ones that are set aside.
	copies map[*metadata.KindPartition][]Holder
	// examined has the copies whose nodes were asked for their keys, with nil if no answer came.
	examined map[*Copy]*Examined
	groupID  uint64 // of the new groups; 0 without MakePlan.Reserve
}

// Lost is a partition without a quorum.
type Lost struct {
	Partition *metadata.KindPartition
	// Best has the most complete copy of its group that can be read, if there is any.
	Best Holder
}

// Holder is a node with its copy of a group.
type Holder struct {
	Node    uint64
	Replica uint64
	Copy    *Copy
}

func (h Holder) isUnchecked() bool { return h.Copy.GetUnchecked() }

// PartitionOf returns the partition that has or had a group, or nil.
func (p *Plan) PartitionOf(group string) *metadata.KindPartition {
	id, ok := partition.ParseGroup(group)
	kind, of := p.State.Kind(id.Kind), p.State.KindPartition(id.Kind, id.Partition)
	if !ok || id.KindID < kind.GetId() || id.KindID > kind.Group(of).KindID {
		return nil
	}
	return of
}

// Unused returns a node's copy that takes no part in its partition, because it is set aside or has
// halted.
func (p *Plan) Unused(group string, node uint64) (Holder, error) {
	holders := p.survey.holders[group]
	i := slices.IndexFunc(holders, func(h Holder) bool { return h.Node == node })
	switch {
	case i < 0 || p.PartitionOf(group) == nil:
		return Holder{}, fmt.Errorf("%w: node %d has no copy of a partition's group %.140q", ErrRefused, node, group)
	case holders[i].Copy.GetHalted() == "" && !slices.Contains(p.SetAside, holders[i]):
		return Holder{}, fmt.Errorf("%w: the replica of group %s on node %d is in use", ErrRefused, group, node)
	}
	return holders[i], nil
}

// newPlan is a pure function. lost are the nodes that may be silent.
func newPlan(state metadata.State, s *survey, lost []uint64) *Plan {
	p := &Plan{State: state, survey: s, copies: map[*metadata.KindPartition][]Holder{}, examined: map[*Copy]*Examined{}}
	if missing := slices.DeleteFunc(slices.Sorted(slices.Values(s.silent)), func(id uint64) bool { return slices.Contains(lost, id) }); len(missing) > 0 {
		p.Err = fmt.Errorf("%w: no answer from node %s, which may have newer data: start or upgrade it, or if its data is gone, name it with --lost", ErrRefused, plural.IDs(missing))
		return p
	}
	for _, group := range slices.Sorted(maps.Keys(s.holders)) {
		slices.SortFunc(s.holders[group], mostCompleteFirst)
		of := p.PartitionOf(group)
		if of == nil {
			continue
		}
		if p.copies[of] = append(p.copies[of], s.holders[group]...); state.Kind(of.Kind).Group(of).Name() != group {
			p.SetAside = append(p.SetAside, s.holders[group]...)
		}
	}
	for of := range state.KindPartitions() {
		p.judge(of, s.holders[state.Kind(of.Kind).Group(of).Name()])
	}
	return p
}

// mostCompleteFirst orders logs as an election does (Raft, section 5.4.1).
func mostCompleteFirst(a, b Holder) int {
	return cmp.Or(
		cmp.Compare(b.Copy.GetLastTerm(), a.Copy.GetLastTerm()), cmp.Compare(b.Copy.GetLastIndex(), a.Copy.GetLastIndex()),
		cmp.Compare(b.Copy.GetCommit(), a.Copy.GetCommit()), cmp.Compare(a.Node, b.Node))
}

// judge adds a partition to the plan unless its group has a quorum. The voters are those that its
// leader or its most complete replica knows: the others may have missed a change.
func (p *Plan) judge(of *metadata.KindPartition, holders []Holder) {
	working := slices.DeleteFunc(slices.Clone(holders), func(h Holder) bool { return h.Copy.GetHalted() != "" })
	for i, h := range working {
		if (i == 0 || h.Copy.GetLeads()) && hasQuorum(h.Copy, working) {
			return
		}
	}
	switch best := slices.IndexFunc(holders, func(h Holder) bool { return !h.Copy.GetUnreadable() }); {
	case len(working) == len(holders) && p.canBeCreated(of):
	case len(working) > 0 && len(working[0].Copy.GetVoters()) == 0, p.mayRegainQuorum(holders, working), slices.ContainsFunc(holders, Holder.isUnchecked):
		p.Undecided = append(p.Undecided, of)
	case best >= 0:
		p.Lost = append(p.Lost, Lost{Partition: of, Best: holders[best]})
	default:
		p.Lost = append(p.Lost, Lost{Partition: of})
	}
}

// mayRegainQuorum reports whether a leader has a majority once it has sent its state to the running
// voters without one. What it commits then would not be in the copy.
func (p *Plan) mayRegainQuorum(holders, working []Holder) bool {
	running := slices.Clone(working)
	for _, node := range slices.Sorted(maps.Keys(p.survey.replicas)) {
		if !slices.ContainsFunc(holders, func(h Holder) bool { return h.Node == node }) {
			running = append(running, Holder{Node: node, Replica: p.survey.replicas[node]})
		}
	}
	return slices.ContainsFunc(working, func(h Holder) bool { return h.Copy.GetLeads() && hasQuorum(h.Copy, running) })
}

// hasQuorum reports whether the working replicas are a majority of the voters that a copy knows, in
// both halves of a joint configuration.
func hasQuorum(c *Copy, working []Holder) bool {
	isMajority := func(voters []uint64) bool {
		votes := 0
		for _, h := range working {
			if slices.Contains(voters, h.Replica) {
				votes++
			}
		}
		return 2*votes > len(voters)
	}
	return isMajority(c.GetVoters()) && (len(c.GetOutgoingVoters()) == 0 || isMajority(c.GetOutgoingVoters()))
}

// canBeCreated reports whether a partition is new, and a majority of its initial voters runs.
func (p *Plan) canBeCreated(of *metadata.KindPartition) bool {
	running := 0
	for _, r := range of.Replicas {
		if p.survey.replicas[r.NodeId] == r.Replica {
			running++
		}
	}
	return of.SettledVersion == 0 && 2*running > len(of.Replicas)
}

// hostOf returns a node for the empty replica of a partition, if possible one that runs the kind.
func (p *Plan) hostOf(of *metadata.KindPartition) Holder {
	var host Holder
	for n := range p.State.Nodes() {
		if p.survey.replicas[n.NodeId] == n.Replica && (host.Node == 0 || slices.Contains(n.Kinds, of.Kind)) {
			host = Holder{Node: n.NodeId, Replica: n.Replica}
		}
	}
	return host
}

// canRun reports whether a node can have a replica of a kind.
func canRun(n *metadata.Node, k *metadata.Kind) bool {
	return n != nil && (k.GetType() != metadata.KindMachine || slices.Contains(n.GetKinds(), k.GetName()))
}

// confirmedBy keeps the lost partitions that an earlier plan found in the same state.
func (p *Plan) confirmedBy(earlier *Plan) *Plan {
	before := make(map[*metadata.KindPartition]*Copy, len(earlier.Lost))
	for _, l := range earlier.Lost {
		before[l.Partition] = l.Best.Copy
	}
	var confirmed []Lost
	for _, l := range p.Lost {
		if c, ok := before[l.Partition]; ok && sameEnd(c, l.Best.Copy) {
			confirmed = append(confirmed, l)
		} else {
			p.Undecided = append(p.Undecided, l.Partition)
		}
	}
	p.Lost = confirmed
	return p
}

func sameEnd(a, b *Copy) bool {
	return a.GetLastTerm() == b.GetLastTerm() && a.GetLastIndex() == b.GetLastIndex()
}
