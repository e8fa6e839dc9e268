package manager

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/placement/topichost"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// The tags by which a node declares topics. Their values are lists with commas, which become
// metadata.Node.TopicPatterns and ActorTopics.
const (
	TagTopics          = "cluster$topics"
	TagPartitionActors = "cluster$partition-actors"
)

const (
	// tagRecords is the pattern of a node's setting logs.topics, whose new topics have records at any feature level.
	tagRecords = "cluster$records"
	// tagOwnStorage lists the positions in TagTopics of the patterns whose topics aren't kept in the library's files.
	tagOwnStorage = "cluster$own"
)

// TopicTags returns the tags by which a node declares its topics and partition actors.
func TopicTags(declarations []topichost.Declaration, kinds []topichost.ActorKind) map[string]string {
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
	for _, k := range kinds {
		add(TagPartitionActors, k.Name)
	}
	return tags
}

// declaredIn returns the valid entries of a member's TagTopics or TagPartitionActors.
func declaredIn(member *membership.Member, tag string) (names []string) {
	for name := range strings.SplitSeq(member.GetTags()[tag], ",") {
		if name != "" && metadata.ValidTopicPattern(name) == nil {
			names = append(names, name)
		}
	}
	return names
}

// isDeclared reports whether the members' tags ask for a topic to be tracked: a running member has a pattern that
// matches it, and none has partition actors for it. The tags show that sooner than the metadata, and at any feature
// level.
func (n *nodeMonitor) isDeclared(topic string) (declared bool) {
	for _, member := range n.view.Sorted() {
		if !member.Up() {
			continue
		}
		if slices.Contains(declaredIn(member, TagPartitionActors), topic) {
			return false
		}
		declared = declared || (&metadata.Node{TopicPatterns: declaredIn(member, TagTopics)}).Declares(topic)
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

func validateTopicKinds(kinds []topichost.ActorKind) []error {
	var faults []error
	for i, k := range kinds {
		switch err := metadata.ValidTopicName(k.Name); {
		case err != nil:
			faults = append(faults, fmt.Errorf("ring: kind %.64q: %w", k.Name, err))
		case slices.ContainsFunc(kinds[:i], func(other topichost.ActorKind) bool { return other.Name == k.Name }):
			faults = append(faults, fmt.Errorf("ring: kind %q is registered twice", k.Name))
		case k.Sort != 0:
			faults = append(faults, fmt.Errorf("ring: kind %q has unknown sort %d", k.Name, k.Sort))
		case k.Partitions == 0 || k.Partitions > metadata.MaxPartitions:
			faults = append(faults, fmt.Errorf("ring: kind %q has %d partitions: want 1 to %d", k.Name, k.Partitions, metadata.MaxPartitions))
		case k.ReplicationFactor > metadata.MaxReplicationFactor:
			faults = append(faults, fmt.Errorf("ring: kind %q has replication factor %d: want at most %d", k.Name, k.ReplicationFactor, metadata.MaxReplicationFactor))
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

// topicActors runs the actor of package topichost and sends it the metadata. It also creates the topics that this
// node's partition actors need.
type topicActors struct {
	m        *manager
	host     *actor.PID      // nil while none runs
	creating map[string]bool // topics whose creation has no answer yet
}

func (a *topicActors) onTick(ctx actor.Context) {
	if a.m.freshness.confirmed {
		a.createTopics(ctx)
		a.sync(ctx) // the host may have restarted
	}
}

// createTopics requests the missing topics of this node's partition actors. Every node does so, and one request succeeds.
func (a *topicActors) createTopics(ctx actor.Context) {
	for _, k := range a.m.cfg.TopicKinds {
		if a.m.leader == nil || a.m.cache.state.Topic(k.Name) != nil || a.creating[k.Name] {
			continue
		}
		a.creating[k.Name] = true
		request := &partition.CreateTopic{Name: k.Name, Partitions: k.Partitions, ReplicationFactor: k.ReplicationFactor}
		a.m.requests.accept(ctx, request, func(_ actor.Context, answer proto.Message) {
			delete(a.creating, k.Name)
			if f, ok := answer.(*partition.Failed); ok && f.GetCode() != partition.CodeAlreadyExists && a.m.ticks%ticksPerLog == 1 {
				a.m.log.Info("the topic of a kind can't be created yet", zap.String("kind", k.Name), zap.String("reason", f.GetMessage()))
			}
		})
	}
}

// ticksPerLog is the number of ticks between two log messages about a missing topic.
const ticksPerLog = 10

// sync sends the metadata to the actor of package topichost, and first starts that actor if necessary.
func (a *topicActors) sync(ctx actor.Context) {
	m := a.m
	self := m.monitor.view[m.cfg.NodeID]
	if len(m.cfg.TopicKinds)+len(m.cfg.Topics) == 0 || m.groups.stopping || !m.freshness.confirmed || self == nil {
		return
	}
	if a.host == nil {
		a.host = ctx.Spawn(topichost.Props(topichost.Config{
			Host: topic.Host{Node: m.cfg.NodeID, DataDir: m.cfg.DataDir}, Cluster: m.cfg.topicCluster(), Meta: m.cfg.Meta,
			Declarations: m.cfg.Topics, ActorKinds: m.cfg.TopicKinds, Paused: m.groups.opened.paused.Load(), Sequence: &m.groups.opened.reports,
		}))
	}
	ctx.Send(a.host, &topichost.Table{State: m.cache.state, Index: m.cache.index, Generation: self.GetGeneration(), Contacts: m.links.own})
}

func (a *topicActors) onTerminated(who *actor.PID) {
	if who.GetId() == a.host.GetId() {
		a.host = nil
	}
}
