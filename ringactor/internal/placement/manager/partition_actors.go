package manager

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// TopicKind has an actor on the leader of each partition of a topic. See ringactor.Kind.Props.
type TopicKind struct {
	Name              string
	Sort              uint8
	Partitions        uint32
	ReplicationFactor uint32
	Props             func(partition uint32, leaderEpoch uint64) *actor.Props
}

// PartitionActorID returns the id of the actor of a topic's partition.
func PartitionActorID(topic string, partition uint32) string {
	return fmt.Sprintf("%s%s/%d", actors.PartitionPrefix, topic, partition)
}

func validateTopicKinds(kinds []TopicKind) []error {
	var faults []error
	for i, k := range kinds {
		switch err := metadata.ValidTopicName(k.Name); {
		case err != nil:
			faults = append(faults, fmt.Errorf("ring: kind %.64q: %w", k.Name, err))
		case slices.ContainsFunc(kinds[:i], func(other TopicKind) bool { return other.Name == k.Name }):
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

// partitionActors runs the actors of the topics' partitions that this node leads.
type partitionActors struct {
	m        *manager
	running  map[string]*partitionActor // by id
	creating map[string]bool            // topics whose creation has no answer yet
	// retryNeeded is true if an actor could not be started, or has stopped by itself.
	retryNeeded bool
}

type partitionActor struct {
	pid         *actor.PID
	leaderEpoch uint64
	stopping    bool
}

func (a *partitionActors) onTick(ctx actor.Context) {
	if !a.m.freshness.confirmed {
		a.retryNeeded = true
		return
	}
	a.createTopics(ctx)
	a.retry(ctx)
}

func (a *partitionActors) retry(ctx actor.Context) {
	if a.retryNeeded {
		a.sync(ctx)
	}
}

// createTopics asks for the topics that are missing. Every node does, and one of them creates it.
func (a *partitionActors) createTopics(ctx actor.Context) {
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

// sync starts and stops actors until they are those that the metadata name. An actor of an earlier
// epoch stops before its successor starts, because both have one id.
func (a *partitionActors) sync(ctx actor.Context) {
	if len(a.m.cfg.TopicKinds) == 0 || a.m.groups.stopping || a.m.groups.opened.paused.Load() {
		return
	}
	if a.retryNeeded = !a.m.freshness.confirmed; a.retryNeeded {
		return
	}
	self := a.m.cfg.NodeID
	generation := a.m.monitor.view[self].GetGeneration()
	wanted := map[string]uint64{}
	for _, k := range a.m.cfg.TopicKinds {
		for p := range a.m.cache.state.PartitionsOf(k.Name) {
			// The controller raises the epoch of a partition that an earlier process of this node led.
			if p.Leader == self && p.LeaderGeneration == generation {
				id := PartitionActorID(k.Name, p.Partition)
				wanted[id] = p.LeaderEpoch
				a.start(ctx, id, k, p)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(a.running)) {
		leaderEpoch, ok := wanted[id]
		if running := a.running[id]; (!ok || leaderEpoch != running.leaderEpoch) && !running.stopping {
			running.stopping = true
			ctx.Stop(running.pid)
		}
	}
}

func (a *partitionActors) start(ctx actor.Context, id string, k TopicKind, p *metadata.Partition) {
	if a.running[id] != nil {
		return
	}
	pid, err := spawnPartitionActor(ctx, id, k, p)
	if err != nil {
		a.retryNeeded = true
		a.m.log.Error("starting a partition actor failed, retrying", zap.String("actor", id), zap.Error(err))
		return
	}
	a.running[id] = &partitionActor{pid: pid, leaderEpoch: p.LeaderEpoch}
}

// spawnPartitionActor recovers from panics, because it calls the application's code.
func spawnPartitionActor(ctx actor.Context, id string, k TopicKind, p *metadata.Partition) (pid *actor.PID, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("panic: %v", reason)
			boundary.TestOf(ctx.ActorSystem()).Recovered(boundary.Actor{Kind: k.Name, Key: fmt.Sprint(p.Partition)}, err.Error())
		}
	}()
	props := k.Props(p.Partition, p.LeaderEpoch)
	if props == nil {
		return nil, errors.New("the kind's Props returned nil")
	}
	return ctx.SpawnNamed(props.Clone(actors.Named(id)), id)
}

// onTerminated starts a successor at once. An actor that stopped by itself starts at the next tick.
func (a *partitionActors) onTerminated(ctx actor.Context, who *actor.PID) {
	ended := a.running[who.GetId()]
	if ended == nil {
		return
	}
	delete(a.running, who.GetId())
	if a.retryNeeded = true; ended.stopping {
		ctx.Send(ctx.Self(), &partitionActorsDue{})
	}
}

// partitionActorsDue arrives behind the ends of other actors, so that one sync follows them all.
type partitionActorsDue struct{}

// IgnoreDeadLetterLogging keeps it out of protoactor's log while the manager stops.
func (*partitionActorsDue) IgnoreDeadLetterLogging() {}
