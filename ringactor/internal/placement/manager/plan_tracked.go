package manager

import (
	"strings"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/placement/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// cluster returns the input for planning topics: the metadata s, and which of its nodes are up, slow, cut off or failing.
func (c *controller) cluster(s metadata.State) *topicelections.Cluster {
	cluster := &topicelections.Cluster{
		State: s, Nodes: c.kinds.nodes(s), Presence: make(map[uint64]topicelections.Presence, s.NodeCount()),
		Slow: c.m.monitor.slow.ids, Links: c.m.links.all, Troubles: c.tracked.Troubles(),
	}
	for n := range s.Nodes() {
		cluster.Presence[n.NodeId] = c.m.exits.presence(n)
	}
	return cluster
}

// planTracked adds the commands that tracked topics need now. It doesn't check the feature level: a tracked topic
// proves that the cluster has reached that level, and an older node that tries to join must not hold up elections.
func (c *controller) planTracked(t *commandBatch) {
	if ranking := unranked(t.state); ranking != nil {
		c.try(t, ranking)
	}
	if recovery := c.recovery(t.state); recovery != nil {
		c.m.log.Info("searching for the data of tracked topics", zap.Int("topics", len(recovery.Topics)))
		t.commands = append(t.commands, consensus.Pack(recovery))
		return
	}
	settings := topicelections.Settings{ClusterID: c.m.cfg.topicCluster(), FailoverGrace: c.m.cfg.FailoverGrace, ReplacementDelay: c.m.cfg.ReplacementDelay}
	steps, err := c.tracked.Plan(*c.cluster(t.state), settings, c.m.env.Boot())
	if err != nil {
		c.m.log.Error("planning tracked topics failed", zap.Error(err))
	}
	if len(steps) == 0 {
		return
	}
	command := &metadata.SteerPartitions{Steps: steps, NowMs: c.m.env.Now().UnixMilli()}
	_, result, err := t.state.Apply(t.index, command)
	if applied, _ := result.(*metadata.PartlyApplied); err != nil || applied.GetRefused() > 0 {
		c.m.metrics.withheld.Add(1)
		c.m.log.Warn("planned steps of tracked topics would be refused", zap.String("first", applied.GetMessage()), zap.Error(err))
		if err != nil || int(applied.GetRefused()) == len(steps) {
			return
		}
	}
	t.commands = append(t.commands, consensus.Pack(command))
	for _, step := range steps {
		name := strings.ToLower(step.Type.String())
		c.m.metrics.source.Counter("rivven_topic_steps_total", "Planned elections, moves and other steps of the partitions of tracked topics.", "step", name).Add(1)
		level := zap.DebugLevel
		if step.Type == metadata.PartitionStep_ACCEPT_LOSS {
			level = zap.WarnLevel
		}
		c.m.log.Log(level, "planned a step", zap.String("step", name), zap.String("topic", step.Topic), zap.Uint32("partition", step.Partition),
			zap.Uint64("node", step.NodeId), zap.Uint64s("nodes", step.Nodes))
	}
}

// unranked returns the command that switches tracked topics to the rules of featurelevel.BestCopies, or nil.
func unranked(s metadata.State) *metadata.RankCopies {
	var names []string
	for t := range s.Topics() {
		if t.Tracked && !t.RanksCopies && len(names) < maxBatch {
			names = append(names, t.Name)
		}
	}
	if names == nil || s.MinFeatureLevel() < featurelevel.BestCopies {
		return nil
	}
	return &metadata.RankCopies{Topics: names}
}

// recovery returns the command that starts the search for the data of restored or adopted topics, as many as fit in one
// command. It returns nil if there are no such topics.
func (c *controller) recovery(s metadata.State) *metadata.RecoverTopics {
	epoch := metadata.NewEpoch(c.m.cfg.topicCluster(), c.m.env.Now())
	command, partitions := &metadata.RecoverTopics{Cluster: epoch.Cluster, Floor: epoch.Floor}, uint32(0)
	for t := range s.Topics() {
		if t.Tracked && t.Cluster != command.Cluster && partitions < metadata.PartitionsPerCommand {
			command.Topics, partitions = append(command.Topics, t.Name), partitions+t.Partitions
		}
	}
	needed := partitions > 0
	for d := range s.DeletedTopics() {
		needed = needed || d.Cluster != command.Cluster
	}
	if !needed {
		return nil
	}
	return command
}
