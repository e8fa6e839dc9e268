package manager

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topichost"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// TagTopics is the tag by which a node declares topics. Its value is a list with commas, which becomes
// metadata.Node.TopicPatterns.
const TagTopics = "cluster$topics"

const (
	// tagRecords is the pattern of a node's setting logs.topics, whose new topics have records by default.
	tagRecords = "cluster$records"
	// tagOwnStorage lists the positions in TagTopics of the patterns whose topics aren't kept in the library's files.
	tagOwnStorage = "cluster$own"
)

// TopicTags returns the tags by which a node declares its topics.
func TopicTags(declarations []topichost.Declaration) map[string]string {
	tags := map[string]string{}
	add := func(tag, value string) { tags[tag] = strings.TrimPrefix(tags[tag]+","+value, ",") }
	for i, d := range declarations {
		add(TagTopics, d.Pattern)
		if !d.IsBuiltIn {
			add(tagOwnStorage, strconv.Itoa(i))
		}
		if d.PrefersRecords {
			tags[tagRecords] = d.Pattern
		}
	}
	return tags
}

// declaredIn returns the valid entries of a member's TagTopics.
func declaredIn(member *membership.Member) (names []string) {
	for name := range strings.SplitSeq(member.GetTags()[TagTopics], ",") {
		if name != "" && metadata.ValidTopicPattern(name) == nil {
			names = append(names, name)
		}
	}
	return names
}

// isDeclared reports whether the members' tags ask for a topic to be tracked: a running member has a pattern that
// matches it, and no old registration has partition actors for it. The tags show that sooner than the metadata.
func (n *nodeMonitor) isDeclared(topic string) (declared bool) {
	for _, member := range n.view.Sorted() {
		if !member.Up() {
			continue
		}
		declared = declared || (&metadata.Node{TopicPatterns: declaredIn(member)}).Declares(topic)
	}
	return declared && !n.m.cache.state.HasActors(topic)
}

func validateDeclarations(declarations []topichost.Declaration) (faults []error) {
	for i, d := range declarations {
		switch err := metadata.ValidTopicPattern(d.Pattern); {
		case err != nil:
			faults = append(faults, fmt.Errorf("ring: topics %.64q: %w, or * for any text", d.Pattern, err))
		case d.Props == nil || d.Stored == nil:
			faults = append(faults, fmt.Errorf("ring: topics %q: want both a function for the props and one that lists the stored partitions", d.Pattern))
		case slices.ContainsFunc(declarations[:i], func(other topichost.Declaration) bool { return metadata.MatchTopic(other.Pattern, d.Pattern) }):
			faults = append(faults, fmt.Errorf("ring: topics %q: an earlier pattern takes all of them, so declare the narrower one first", d.Pattern))
		}
	}
	return faults
}

// topicCluster returns the cluster id that tracked topics record, to tell them from topics restored from another cluster.
func (c *Config) topicCluster() string { return cmp.Or(c.ClusterID, "unnamed") }

// ownPartitions counts the partitions of topics that this node leads, and those that it shares with each other node.
type ownPartitions struct {
	seen   metadata.State
	led    nodeview.Led
	shared map[uint64]int
}

// count catches up with the metadata.
func (o *ownPartitions) count(m *manager) *nodeview.Led {
	if o.shared == nil {
		o.shared = map[uint64]int{}
	}
	add := func(p *metadata.Partition, by int) {
		if !slices.Contains(p.GetReplicas(), m.cfg.NodeID) {
			return
		}
		for _, node := range p.Replicas {
			o.shared[node] += by
		}
		if p.Leader != m.cfg.NodeID {
			return
		}
		if o.led.All += by; len(p.Isr) > 1 {
			o.led.Transferable += by
		}
	}
	for old, now := range m.cache.state.ChangedPartitions(o.seen) {
		add(old, -1)
		add(now, 1)
	}
	o.seen = m.cache.state
	return new(o.led)
}

// topicActors runs the actor of package topichost and sends it the metadata.
type topicActors struct {
	m    *manager
	host *actor.PID // nil while none runs
}

func (a *topicActors) onTick(ctx actor.Context) {
	if a.m.freshness.confirmed {
		a.sync(ctx) // the host may have restarted
	}
}

// sync sends the metadata to the actor of package topichost, and first starts that actor if necessary.
func (a *topicActors) sync(ctx actor.Context) {
	m := a.m
	self := m.monitor.view[m.cfg.NodeID]
	if len(m.cfg.Topics) == 0 || m.groups.stopping || !m.freshness.confirmed || self == nil {
		return
	}
	if a.host == nil {
		a.host = ctx.Spawn(topichost.Props(topichost.Config{
			Host: topic.Host{Node: m.cfg.NodeID, DataDir: m.cfg.DataDir}, Cluster: m.cfg.topicCluster(), Meta: m.cfg.Meta,
			Declarations: m.cfg.Topics, Paused: m.groups.opened.paused.Load(), Sequence: &m.groups.opened.reports,
		}))
	}
	ctx.Send(a.host, &topichost.Table{State: m.cache.state, Index: m.cache.index, Generation: self.GetGeneration(), Contacts: m.links.own})
}

func (a *topicActors) onTerminated(who *actor.PID) {
	if who.GetId() == a.host.GetId() {
		a.host = nil
	}
}
