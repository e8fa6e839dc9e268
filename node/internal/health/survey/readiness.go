package survey

import (
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/raftactor/hosting"
)

// sampleSize is the number of this node's replicas that a check of its readiness asks first.
const sampleSize = 8

// GetReadiness asks whether the node's replicas let it be ready. The answer is a [*Readiness].
type GetReadiness struct{}

// Readiness answers GetReadiness.
type Readiness struct {
	Missing string // "" if the node is ready
}

// checkReadiness needs a view until the node's replicas have caught up once. From then on it is
// enough that one of them has a leader, so that probes cost no messages between nodes.
func (s *surveyor) checkReadiness(ctx actor.Context, then func(missing string)) {
	fromView := func(v *View) {
		if !s.caughtUp {
			if missing := v.catchingUp(); missing != "" {
				then(missing)
				return
			}
			s.caughtUp = true
		}
		then(v.outage())
	}
	if !s.caughtUp {
		s.withView(ctx, fromView)
		return
	}
	hostedGroups(ctx, func(groups []hosting.Group, _ error) {
		sample := make([]hosting.Group, min(len(groups), sampleSize))
		for i := range sample {
			sample[i] = groups[i*len(groups)/len(sample)]
		}
		describe(ctx, sample, func(replicas []*Replica) {
			if len(replicas) == 0 || slices.ContainsFunc(replicas, func(r *Replica) bool { return r.Leader != 0 }) {
				then("")
				return
			}
			s.withView(ctx, fromView)
		})
	})
}

// conflictsAlone reports whether this node's types conflict while those of another node don't. A deployment that waits for
// readiness must stop then. If all nodes conflict, that would only take their other kinds away too.
func (v *View) conflictsAlone() bool {
	conflicts := func(n *node) bool {
		return slices.ContainsFunc(n.problems, func(p *Problem) bool { return p.Cause == finding.ProgramsConflict.Cause })
	}
	isSelfInConflict := slices.ContainsFunc(v.nodes, func(n *node) bool { return n.id == v.self && conflicts(n) })
	return isSelfInConflict && slices.ContainsFunc(v.nodes, func(n *node) bool { return n.reported && !conflicts(n) })
}

// wantsHere reports whether a group should have a voter on this node, and that one matches.
func (v *View) wantsHere(g *Group, matches func(member) bool) bool {
	return slices.ContainsFunc(g.wanted, func(m member) bool { return m.node.id == v.self && matches(m) })
}

// catchingUp says which replicas of this node don't vote or have not caught up. Lost groups don't
// count, because waiting doesn't help. Nor do those of the app, which may start them later,
// nor the metadata if only an operator can give this node its vote back.
func (v *View) catchingUp() string {
	if !v.current {
		return v.doubt()
	}
	if v.conflictsAlone() {
		return `this node's program would misread what a kind stores: see "rivven-node status"`
	}
	behind := v.filter(func(g *Group) bool {
		if g == v.Groups[0] && v.local.TargetVoters == 0 {
			return false
		}
		return g.State != client.GroupLost && v.wantsHere(g, below(caughtUp)) && !isAppGroup(g.Name)
	})
	if len(behind) == 0 {
		return v.topicsCatchingUp()
	}
	return fmt.Sprintf("this node is not yet a voter that has caught up in %s, such as %s", groupCount(len(behind)), behind[0].example())
}

// outage says that all replicas of kinds on this node have halted, or that it has some and no
// partition of any kind works. Otherwise it returns "".
func (v *View) outage() string {
	own := v.filter(func(g *Group) bool { return g.Kind != nil && v.wantsHere(g, atLeast(dataLost)) })
	hasHalted := func(g *Group) bool { return v.wantsHere(g, func(m member) bool { return m.standing == halted }) }
	switch {
	case len(own) == 0:
	case count(own, hasHalted) == len(own):
		return "all replicas of kinds on this node have halted, such as that of " + own[0].title()
	case v.allPartitionsDown():
		return "all partitions are down, such as " + own[0].example()
	}
	return ""
}

func (v *View) allPartitionsDown() bool {
	created := v.filter(func(g *Group) bool { return g.Partition.GetSettledVersion() > 0 })
	return len(created) > 0 && count(created, (*Group).isDown) == len(created)
}
