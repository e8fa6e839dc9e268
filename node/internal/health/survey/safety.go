package survey

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// maxRisks limits the groups that a StopCheck names.
	maxRisks = 20
	// kindTag and the name of a kind form the tag by which a member announces the kind.
	kindTag = "kind."
)

// doubt says why the metadata in the view may be outdated. It returns "" if it is current.
func (v *View) doubt() string {
	switch {
	case v.current:
		return ""
	case !v.local.Joined:
		return fmt.Sprintf("node %d does not belong to a cluster yet", v.self)
	case v.Err != nil:
		return fmt.Sprintf("node %d can't read the metadata: %s", v.self, clip(v.Err.Error()))
	case !v.Groups[0].works():
		return "no quorum confirms a leader of " + v.Groups[0].example()
	}
	return fmt.Sprintf("node %d has not caught up with the metadata", v.self)
}

// unregistered names a running node of which the metadata has no record, or an outdated one.
// Replicas may be placed or replaced once it has.
func (v *View) unregistered() string {
	for _, n := range v.nodes {
		if n.meta != nil && n.isUnregistered() && v.singleGroup == "" {
			return fmt.Sprintf("node %d has started, and is not registered yet", n.id)
		}
	}
	return ""
}

// unreported names a node that runs, but has not described all its replicas.
func (v *View) unreported() string {
	for _, n := range v.nodes {
		if n.meta != nil && !n.reported {
			return fmt.Sprintf("node %d has not described its replicas", n.id)
		}
	}
	return ""
}

// uncreated names a kind that a node waits for. During an upgrade it names none, because a kind may
// need the new feature level, and the operator would wait for it before the next node.
func (v *View) uncreated() string {
	levels := map[uint32]bool{}
	for _, n := range v.nodes {
		if level := n.record.GetFeatureLevel(); level > 0 {
			levels[level] = true
		}
	}
	if len(levels) > 1 {
		return ""
	}
	exists := map[string]bool{}
	for _, k := range v.Kinds {
		exists[k.GetKind().GetName()] = true
	}
	for _, n := range v.nodes {
		if n.meta == nil || n.record.GetWeight() == 0 || n.record.GetDrain() {
			continue
		}
		if n.member.GetTags()[ringactor.TagManyKinds] != "" && len(n.record.GetKinds()) == 0 {
			return fmt.Sprintf("node %d has not reported its kinds yet", n.id)
		}
		for _, name := range n.announcedKinds() {
			if !exists[name] {
				return fmt.Sprintf("kind %s is not created yet", name)
			}
		}
	}
	return ""
}

// announcedKinds returns the kinds in the node's tags, and those that it is registered with.
func (n *node) announcedKinds() (names []string) {
	for _, tag := range slices.Sorted(maps.Keys(n.member.GetTags())) {
		if name, ok := strings.CutPrefix(tag, kindTag); ok && metadata.ValidKindName(name) == nil {
			names = append(names, name)
		}
	}
	return append(names, n.record.GetKinds()...)
}

// Redundancy says whether all groups have the voters that they should have, and all tracked topics their replicas.
func (v *View) Redundancy() *client.Redundancy {
	doubt, pending := v.doubt(), cmp.Or(v.unregistered(), v.unreported(), v.uncreated())
	missing := func(lacks func(*Group) bool) string {
		groups := v.filter(lacks)
		if doubt != "" || len(groups) == 0 {
			return cmp.Or(doubt, pending)
		}
		first := groups[max(slices.IndexFunc(groups, (*Group).isDown), 0)]
		return fmt.Sprintf("%d of %d groups have their replicas, but not %s", len(v.Groups)-len(groups), len(v.Groups), first.example())
	}
	conflict := v.conflicted()
	return &client.Redundancy{
		Groups:          Count(v.Groups),
		TopicPartitions: partitionCounts(v.tracked...),
		Missing:         cmp.Or(conflict, missing((*Group).isIncomplete), v.missingOfTopics((*trackedPartition).isIncomplete)),
		MissingOnRunningNodes: cmp.Or(
			conflict,
			missing(func(g *Group) bool { return g.isIncomplete() && !g.lacksOnlyAbsentNodes() }),
			v.missingOfTopics(func(p *trackedPartition) bool { return p.isIncomplete() && !p.lacksOnlyAbsentNodes() }),
		),
	}
}

// lacksOnlyAbsentNodes reports whether the group works, misses a node that doesn't answer, and has
// all that it should have on the others.
func (g *Group) lacksOnlyAbsentNodes() bool {
	return g.works() && slices.ContainsFunc(g.wanted, func(m member) bool { return m.node.meta == nil }) &&
		!slices.ContainsFunc(g.wanted, func(m member) bool { return m.node.meta != nil && m.standing != caughtUp })
}

// CanStop says whether each group keeps a quorum of voters that have caught up if a node stops, and each
// partition of a topic enough replicas. It also refuses a node that might not start again.
func (v *View) CanStop(id uint64) client.StopCheck {
	out := client.StopCheck{Node: id, Answer: client.StopSafe, Reasons: []string{}}
	add := func(answer client.StopAnswer, reason string) {
		if out.Answer != client.StopUnsafe {
			out.Answer = answer
		}
		if len(out.Reasons) < maxRisks {
			out.Reasons = append(out.Reasons, reason)
		} else {
			out.More++
		}
	}
	for _, reason := range v.obstaclesToStart(id) {
		add(client.StopUnsafe, reason)
	}
	if doubt := cmp.Or(v.doubt(), v.unreported()); doubt != "" {
		add(client.StopUnknown, doubt)
		return out
	}
	for _, g := range v.Groups {
		if answer, reason := g.without(id); answer != client.StopSafe {
			add(answer, reason)
		}
	}
	for _, p := range v.needing(id) {
		add(client.StopUnsafe, p.needs(id))
	}
	for _, t := range v.Topics {
		if t.GetTopic().GetTracked() {
			continue
		}
		for _, p := range t.GetPartitions() {
			takesOver := func(other uint64) bool { return other != id && v.node(other).meta != nil && !v.node(other).stopping }
			if slices.Contains(p.GetIsr(), id) && !slices.ContainsFunc(p.GetIsr(), takesOver) {
				add(client.StopUnsafe, fmt.Sprintf("topic %s/%d has no other replica that could lead", p.GetTopic(), p.GetPartition()))
			}
		}
	}
	return out
}

func (v *View) needing(id uint64) []*trackedPartition {
	return v.trackedWhere(func(p *trackedPartition) bool { return p.needs(id) != "" })
}

// MayStopSoon reports whether groups and topics need a node only because their replicas or their leader are changing.
// The cluster begins such changes by itself, and most of their steps take milliseconds.
func (v *View) MayStopSoon(id uint64) bool {
	objecting := v.filter(func(g *Group) bool {
		answer, _ := g.without(id)
		return answer != client.StopSafe
	})
	followsSoon := func(m member) bool { return m.standing == detached || m.standing == catchingUp }
	partitions := v.needing(id)
	if count(partitions, (*trackedPartition).changes) < len(partitions) {
		return false
	}
	return len(objecting)+len(partitions) > 0 && !slices.ContainsFunc(objecting, func(g *Group) bool {
		return !g.moves() && !slices.ContainsFunc(g.members(), followsSoon) || slices.ContainsFunc(g.members(), below(unobserved))
	})
}

// without says what becomes of the group if a node stops.
func (g *Group) without(id uint64) (client.StopAnswer, string) {
	remains := func(least standing) func(member) bool {
		return func(m member) bool { return m.node.id != id && !m.node.stopping && m.standing >= least }
	}
	// A halted replica takes no part in its group, and often only a restart with another program mends it.
	needed := slices.ContainsFunc(g.members(), func(m member) bool { return m.node.id == id && m.standing != halted })
	switch {
	case g.State == client.GroupUnknown && (needed || g.Partition.GetSettledVersion() < g.Partition.GetVersion()):
		return client.StopUnknown, g.example() + " could not be observed"
	case !needed:
	case !g.works():
		return client.StopUnsafe, g.example() + " is down, and may need the node"
	case !g.hasQuorum(remains(caughtUp)):
		reason := fmt.Sprintf("%s would keep %d of %d voters", g.title(), count(g.voters, remains(caughtUp)), len(g.voters))
		return client.StopUnsafe, strings.TrimSuffix(reason+": "+g.detail(), ": ")
	case g.leader.ChangePending:
		return client.StopUnsafe, g.title() + " has changed its voters, and that is not durable yet"
	case len(g.wanted) > g.target:
		return client.StopUnsafe, g.title() + " is about to get fewer replicas, and which ones stay is not decided"
	case !isMajority(g.wanted, remains(detached)): // the move may end before the node has stopped
		return client.StopUnsafe, g.title() + " moves to replicas that have no quorum without the node"
	}
	return client.StopSafe, ""
}
