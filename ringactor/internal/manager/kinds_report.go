package manager

import (
	"maps"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// A node announces its kinds in its tags, which have room for about 60. A node with more has the tag
// TagManyKinds instead, and sends the list to the controller.

// kindReporter announces the kinds of a node whose tags have no room for them, and withdraws those whose types conflict.
type kindReporter struct {
	m     *manager
	kinds []*metadata.Kind // in the order of their names; nil if the tags have room
	// nextTick is the first tick in which another report may be sent.
	nextTick int
}

func newKindReporter(m *manager) kindReporter {
	r := kindReporter{m: m}
	if m.cfg.CheckTags == nil {
		return r
	}
	for _, k := range announceable(m.cfg.Kinds) {
		r.kinds = append(r.kinds, k.toMetadata())
	}
	slices.SortFunc(r.kinds, func(a, b *metadata.Kind) int { return strings.Compare(a.Name, b.Name) })
	return r
}

// announce updates the node's tags and reports its kinds to the controller, unless the cluster knows them already.
func (r *kindReporter) announce(ctx actor.Context) {
	m := r.m
	self, state := m.monitor.view[m.cfg.NodeID], m.cache.state
	if self == nil || !m.cache.loaded {
		return
	}
	if r.kinds == nil {
		r.withdrawConflicts(ctx, self)
		return
	}
	if tags := tagsForManyKinds(self); !maps.Equal(tags, self.GetTags()) {
		ctx.Send(m.cfg.Membership, &nodeview.ReplaceTags{Owns: announcesKinds, Tags: tags})
	}
	if m.leader == nil || m.ticks < r.nextTick || r.isKnown(self, state) {
		return
	}
	r.nextTick = m.ticks + 1
	report := &ReportKinds{Generation: self.GetGeneration(), Kinds: r.served()}
	if m.isController() {
		m.onKinds(ctx, m.cfg.NodeID, report)
	} else {
		ctx.Send(m.toController(report))
	}
}

// withdrawConflicts removes the tag of each kind whose types conflict, so that other nodes lead its partitions. It puts
// the tag back when the conflict has ended.
func (r *kindReporter) withdrawConflicts(ctx actor.Context, self *membership.Member) {
	for i := range r.m.types.program {
		name := r.m.types.program[i].Name
		own, tag := r.m.groups.opened.kinds[name], kindTag+name
		_, isAnnounced := self.GetTags()[tag]
		serves := r.m.types.admissionOf(name) != conflicting
		if own == nil || serves == isAnnounced {
			continue
		}
		change := &nodeview.ReplaceTags{Owns: func(t string) bool { return t == tag }}
		if serves {
			change.Tags = KindTags([]Kind{*own})
		}
		ctx.Send(r.m.cfg.Membership, change)
	}
}

// served returns the kinds without those whose types conflict.
func (r *kindReporter) served() []*metadata.Kind {
	return slices.DeleteFunc(slices.Clone(r.kinds), func(k *metadata.Kind) bool { return r.m.types.admissionOf(k.Name) == conflicting })
}

func announcesKinds(tag string) bool { return tag == TagManyKinds || strings.HasPrefix(tag, kindTag) }

// isKnown reports whether this generation of the node is registered with its kinds, and they all exist.
func (r *kindReporter) isKnown(self *membership.Member, state metadata.State) bool {
	registered := state.Node(self.GetNodeId())
	return registered.GetGeneration() == self.GetGeneration() && slices.Equal(registered.GetKinds(), runnable(state, r.m.withUnannounced(self, r.served()))) &&
		!slices.ContainsFunc(r.kinds, func(k *metadata.Kind) bool { return state.Kind(k.Name) == nil })
}

// tagsForManyKinds returns the member's tags with TagManyKinds in place of those of its kinds.
func tagsForManyKinds(self *membership.Member) map[string]string {
	tags := map[string]string{}
	maps.Copy(tags, self.GetTags())
	maps.DeleteFunc(tags, func(tag, _ string) bool { return announcesKinds(tag) })
	tags[TagManyKinds] = "1"
	return tags
}

// routerTable returns the router's view of the metadata, which also expects the kinds that this node has yet to announce.
func (r *kindReporter) routerTable(state metadata.State) Routes {
	if r.kinds == nil {
		return state
	}
	return tableWithOwnKinds{state, r.m.groups.opened}
}

// tableWithOwnKinds lets requests wait for the kinds of this node that it has not been able to announce yet.
type tableWithOwnKinds struct {
	metadata.State
	opened *openedReplicas
}

func (t tableWithOwnKinds) Expects(kind string) bool { return t.opened.kinds[kind] != nil }

// onKinds records on the controller which kinds a node runs. It ignores kinds that only a newer version understands.
func (m *manager) onKinds(ctx actor.Context, from uint64, report *ReportKinds) {
	n := &m.monitor
	if !m.isController() || len(report.GetKinds()) > metadata.MaxAllKinds || n.view[from] == nil || n.view[from].GetGeneration() != report.GetGeneration() {
		return
	}
	var kinds []*metadata.Kind
	for _, k := range report.GetKinds() {
		k = &metadata.Kind{Name: k.GetName(), Type: k.GetType(), Partitions: k.GetPartitions(), ReplicationFactor: k.GetReplicationFactor(), AutoSplit: k.GetAutoSplit()}
		if metadata.ValidKind(k) == nil && (len(kinds) == 0 || kinds[len(kinds)-1].Name < k.Name) {
			kinds = append(kinds, k)
		}
	}
	maps.DeleteFunc(n.reports, func(id uint64, _ *ReportKinds) bool { return !n.view[id].Up() })
	n.reports[from] = &ReportKinds{Generation: report.GetGeneration(), Kinds: kinds}
	m.controller.schedulePlan(ctx)
}

// kindsOf returns the kinds that a member runs, in the order of their names, and false if its report is missing.
func (n *nodeMonitor) kindsOf(member *membership.Member) ([]*metadata.Kind, bool) {
	if member.GetTags()[TagManyKinds] == "" {
		return n.m.withUnannounced(member, announcedKinds(member)), true
	}
	if report := n.reports[member.GetNodeId()]; report != nil && report.Generation == member.GetGeneration() {
		return n.m.withUnannounced(member, report.Kinds), true
	}
	return nil, false
}

// runnable returns the names of kinds, except for any that the cluster has already created with a different type.
func runnable(state metadata.State, kinds []*metadata.Kind) (names []string) {
	for _, k := range kinds {
		if created := state.Kind(k.Name); created == nil || created.Type == k.Type {
			names = append(names, k.Name)
		}
	}
	return names
}
