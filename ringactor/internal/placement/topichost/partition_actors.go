package topichost

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// ActorKind declares an actor on the leader of each partition of a topic. See ringactor.Kind.Props.
type ActorKind struct {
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

// respawnPause is the time after which a partition actor that couldn't start, or has stopped by itself, starts again.
const respawnPause = 500 * time.Millisecond

// partitionActors runs the actors of the partitions that this node leads.
type partitionActors struct {
	cfg         *Config
	sys         *actors.System
	supervision actor.SupervisorStrategy
	// byID contains every partition with a replica on this node, so that failure counts survive a change of leader.
	byID    map[string]*partitionActor
	failing failures
	// seen is the table of the last pass. The next is due when that changes, or at dueAt, but not before restUntil.
	seen             *Table
	dueAt, restUntil time.Duration
}

// pausePerPartition, times the number of partitions with actors, is the least time between two passes over them. That
// keeps the share of the processor constant.
const pausePerPartition = 5 * time.Microsecond

type partitionActor struct {
	pid         *actor.PID // nil while no actor runs
	leaderEpoch uint64
	stopping    bool
	startAt     time.Duration
	failures    streak
}

func newPartitionActors(cfg *Config, sys *actors.System) *partitionActors {
	return &partitionActors{cfg: cfg, sys: sys, supervision: actors.Supervise(actors.Supervision{GiveUp: stopChild}), byID: map[string]*partitionActor{}}
}

// tend starts and stops actors until they match the partitions that this node leads according to the metadata.
func (a *partitionActors) tend(ctx actor.Context, s *pass) {
	if len(a.cfg.ActorKinds) == 0 {
		return
	}
	if a.seen == nil || a.seen != s.Table && a.isConcerned(s.State) || a.seen.Generation != s.Generation {
		a.dueAt = 1
	}
	if a.seen = s.Table; a.dueAt == 0 || s.waitsUntil(max(a.dueAt, a.restUntil)) {
		return
	}
	wanted, wakeAt := s.wanted, s.wakeAt
	s.wakeAt, a.failing = 0, failures{}
	a.tendAll(ctx, s)
	a.dueAt, a.restUntil = s.wakeAt, s.now+time.Duration(len(a.byID))*pausePerPartition
	if s.waitsUntil(wakeAt); s.wanted > wanted { // the end of the command starts another pass
		a.dueAt = 1
	}
}

// isConcerned reports whether a node or a topic with partition actors has changed since the last pass.
func (a *partitionActors) isConcerned(s metadata.State) bool {
	hasActors := func(name string) bool {
		return slices.ContainsFunc(a.cfg.ActorKinds, func(k ActorKind) bool { return k.Name == name })
	}
	for old, now := range s.ChangedTopics(a.seen.State) {
		if hasActors(old.GetName()) || hasActors(now.GetName()) {
			return true
		}
	}
	for _, now := range s.ChangedPartitions(a.seen.State) {
		if hasActors(now.GetTopic()) {
			return true
		}
	}
	return !s.SameNodes(a.seen.State)
}

func (a *partitionActors) tendAll(ctx actor.Context, s *pass) {
	left := maps.Clone(a.byID)
	reports := s.State.MinFeatureLevel() >= featurelevel.Tracking
	for _, k := range a.cfg.ActorKinds {
		t := s.State.Topic(k.Name)
		if t.GetTracked() { // tracked topics get no partition actors, even after a rollback of the app
			continue
		}
		for p := range s.State.PartitionsOf(k.Name) {
			if !slices.Contains(p.Replicas, s.self) {
				continue
			}
			id, key := PartitionActorID(k.Name, p.Partition), topic.Key{Topic: k.Name, Partition: p.Partition}
			delete(left, id)
			if a.byID[id] == nil {
				a.byID[id] = &partitionActor{}
			}
			own := a.byID[id]
			// The controller raises the epoch of a partition that an earlier process of this node led.
			leads := p.Leader == s.self && p.LeaderGeneration == s.Generation
			switch {
			case !leads || p.Handover != nil || own.pid != nil && own.leaderEpoch != p.LeaderEpoch:
				own.stop(ctx) // its successor needs the same actor id, so it starts in a later pass
			case own.pid == nil && !a.cfg.Paused && !s.waitsUntil(own.startAt):
				a.start(ctx, s, k, p, own)
			}
			failing := own.failures.isFailing(s)
			if failing {
				a.failing.add(1, "the actor of "+key.String(), own.failures.why)
			}
			if reports {
				s.reportFailing(t, p, failing || a.cfg.Paused)
			}
			if leads && own.pid == nil && p.Handover != nil && !p.Handover.Resigned {
				s.report(t, p, &metadata.ReplicaReport{Type: metadata.ReplicaReport_RESIGNED})
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(left)) {
		if left[id].pid == nil {
			delete(a.byID, id)
		}
		left[id].stop(ctx)
	}
}

func (a *partitionActors) start(ctx actor.Context, s *pass, k ActorKind, p *metadata.Partition, own *partitionActor) {
	id := PartitionActorID(k.Name, p.Partition)
	pid, err := spawn(ctx, id, topic.Key{Topic: k.Name, Partition: p.Partition}, func() *actor.Props { return k.Props(p.Partition, p.LeaderEpoch) })
	if err != nil {
		own.failures.add(s.now, describe(err))
		own.startAt = s.now + respawnPause
		s.waitsUntil(own.startAt)
		a.sys.Log().Named("ring").Error("starting a partition actor failed, retrying", zap.String("actor", id), zap.Error(err))
		return
	}
	own.pid, own.leaderEpoch = pid, p.LeaderEpoch
}

func (p *partitionActor) stop(ctx actor.Context) {
	if p.pid != nil && !p.stopping {
		p.stopping = true
		ctx.Stop(p.pid)
	}
}

func (a *partitionActors) onFailure(who *actor.PID, why string) {
	if own := a.byID[who.GetId()]; own != nil {
		own.failures.add(a.sys.Env().Boot(), why)
		a.dueAt = 1
	}
}

func (a *partitionActors) onTerminated(who *actor.PID) {
	own := a.byID[who.GetId()]
	if own == nil {
		return
	}
	if !own.stopping {
		own.startAt = a.sys.Env().Boot() + respawnPause
	}
	own.pid, own.stopping, a.dueAt = nil, false, 1
}
