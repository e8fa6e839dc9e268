package manager

import (
	"maps"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topichost"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// cluster returns the input for planning topics: the metadata s, and which of its nodes are up, slow or cut off.
func (c *controller) cluster(s metadata.State) *topicelections.Cluster {
	cluster := &topicelections.Cluster{
		State: s, Nodes: c.kinds.nodes(s), Presence: make(map[uint64]topicelections.Presence, s.NodeCount()),
		Slow: c.m.monitor.slow, Links: c.m.links.all, Rooms: c.m.rooms.rooms,
	}
	for n := range s.Nodes() {
		cluster.Presence[n.NodeId] = c.m.exits.presence(n)
	}
	return cluster
}

// planTracked adds the commands that tracked topics need now.
func (c *controller) planTracked(ctx actor.Context, t *commandBatch) {
	foreign, unconfirming := c.tracked.Pending(t.state, c.m.cfg.topicCluster())
	if topics := slices.Sorted(maps.Keys(unconfirming)); len(topics) > 0 {
		c.try(t, &metadata.RankCopies{Topics: topics[:min(len(topics), metadata.PartitionsPerCommand)], ConfirmDrops: true})
	}
	if recovery := c.recovery(t.state, foreign); recovery != nil {
		c.m.log.Info("searching for the data of tracked topics", zap.Int("topics", len(recovery.Topics)))
		t.commands = append(t.commands, consensus.Pack(recovery))
		return
	}
	settings := topicelections.Settings{ClusterID: c.m.cfg.topicCluster(), FailoverGrace: c.m.cfg.FailoverGrace, ReplacementDelay: c.m.cfg.ReplacementDelay}
	steps := c.tracked.Plan(*c.cluster(t.state), settings, c.m.env.Boot())
	c.startJob(ctx)
	if len(steps) == 0 {
		c.verify(ctx, t.state)
		return
	}
	for _, step := range steps {
		step.MarksLoss = step.Type == metadata.PartitionStep_ACCEPT_LOSS
	}
	t.commands = append(t.commands, consensus.Pack(&metadata.SteerPartitions{Steps: steps, NowMs: c.m.env.Now().UnixMilli()}))
	c.countSteps(steps)
}

func (c *controller) startJob(ctx actor.Context) {
	planner := c.tracked
	job := planner.Job()
	if job == nil {
		return
	}
	c.m.metrics.source.Counter("rivven_topic_balance_plans_total", "Times the controller has planned the balance of all tracked topics in the background.").Add(1)
	c.m.inBackground(ctx, job.Run, func(ctx actor.Context) {
		if err := planner.Finish(job); err != nil {
			c.m.log.Error("planning tracked topics failed", zap.Error(err))
		}
		c.schedulePlan(ctx)
	})
}

// verify checks the planner against the full computation, in the small clusters of simulations.
func (c *controller) verify(ctx actor.Context, s metadata.State) {
	if test := boundary.TestOf(ctx.ActorSystem()); test != nil && test.Broken != nil && s.PartitionCount() <= topichost.MaxVerified {
		if err := c.tracked.Verify(); err != nil {
			test.Broken("topics: the controller misses no change", err)
		}
	}
}

func (c *controller) countSteps(steps []*metadata.PartitionStep) {
	counts := make([]uint64, len(metadata.PartitionStep_Type_name))
	for _, step := range steps {
		counts[step.Type]++
		level := zap.DebugLevel
		if step.Type == metadata.PartitionStep_ACCEPT_LOSS || step.Reason == placement.RoomLacking.String() {
			level = zap.WarnLevel
		}
		if line := c.m.log.Check(level, "planned a step"); line != nil {
			line.Write(zap.String("step", strings.ToLower(step.Type.String())), zap.String("topic", step.Topic), zap.Uint32("partition", step.Partition),
				zap.Uint64("node", step.NodeId), zap.Uint64s("nodes", step.Nodes), zap.String("reason", step.Reason))
		}
	}
	for typ, count := range counts {
		if name := strings.ToLower(metadata.PartitionStep_Type(typ).String()); count > 0 {
			c.m.metrics.source.Counter("rivven_topic_steps_total", "Planned elections, moves and other steps of the partitions of tracked topics.", "step", name).Add(count)
		}
	}
}

// recovery returns the command that starts the search for the data of restored or adopted topics, as many as fit in one
// command. It returns nil if there are no such topics.
func (c *controller) recovery(s metadata.State, foreign bool) *metadata.RecoverTopics {
	needed := foreign
	for d := range s.DeletedTopics() {
		needed = needed || d.Cluster != c.m.cfg.topicCluster()
	}
	if !needed {
		return nil
	}
	epoch := metadata.NewEpoch(c.m.cfg.topicCluster(), c.m.env.Now())
	command, partitions := &metadata.RecoverTopics{Cluster: epoch.Cluster, Floor: epoch.Floor}, uint32(0)
	for t := range s.Topics() {
		if t.Tracked && t.Cluster != command.Cluster && partitions < metadata.PartitionsPerCommand {
			command.Topics, partitions = append(command.Topics, t.Name), partitions+t.Partitions
		}
	}
	return command
}
