package testkit

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/check"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

func init() {
	inside.Of = func(w any) inside.World { return insideWorld{w.(*World)} }
	inside.OfNode = func(n any) inside.Node { return insideNode{n.(*Node)} }
	inside.OfScenario = func(s any) inside.Scenario { return insideScenario{s.(*Scenario)} }
	inside.SplitStep = func(e Event) string { return string(splitStep(e)) }
	inside.CommandOf = commandOf
	inside.NoteCrashes = func(s any) { s.(*Scenario).notesCrashes = true }
	inside.EndAtRest = func(s any) { s.(*Scenario).endsAtRest = true }
}

// insideWorld implements [inside.World].
type insideWorld struct{ *World }

func (w insideWorld) LowerLimits(inbox int64) {
	w.load.Limits = &lowered.Limits{lowered.Inbox: inbox}
	if inbox == 0 {
		w.load.Limits = drawLimits(w.SeededRand("limits"))
	}
	for _, n := range w.nodes {
		n.Restart()
	}
}

func (w insideWorld) SetApplyTimes(byNode map[int]time.Duration) { w.applyTimes = byNode }

func (w insideWorld) OnHalt(f func()) { w.log.takers[replicaHalted] = func(map[string]any) { f() } }

func (w insideWorld) TakeBackup() []byte {
	parts := w.ReadBackup()
	saved := &inside.Backup{Cluster: w.Node(1).disk.ClusterID()}
	err := saved.Check(parts)
	w.Require("backup: whole", err == nil, "%v", err)
	return saved.File.Bytes()
}

func (w insideWorld) ScheduleBackups(settings func(id int) config.Backup, buckets map[string]node.Bucket) {
	w.NeverIdle()
	w.RestartWithSchedule(settings, func(_ int, _ *actor.ActorSystem, to string) node.Bucket { return buckets[to] })
}

func (w insideWorld) RestartWithSchedule(settings func(id int) config.Backup, open func(id int, system *actor.ActorSystem, to string) node.Bucket) {
	w.moreOptions = func(n *Node, system *actor.ActorSystem, cfg *node.Config) []node.Option {
		cfg.Backup = settings(n.ID())
		return []node.Option{node.WithBuckets(func(to string) (node.Bucket, error) { return open(n.ID(), system, to), nil })}
	}
	for _, n := range w.Nodes() {
		if n.Up() {
			n.Crash(KeepPageCache)
			n.Restart()
		}
	}
}

func (w insideWorld) ReadBackup() (parts []*node.BackupPart) {
	w.Try("backup: one succeeds", func() error {
		ended, result := false, errors.New("it has not ended")
		w.Node(1).readBackup(0, nil, func(all []*node.BackupPart, err error) { parts, result, ended = all, err, true })
		w.RunUntil(func() bool { return ended }, time.Minute)
		return result
	})
	return parts
}

func (w insideWorld) Try(name string, f func() error) {
	err := f()
	for end := w.Now() + time.Minute; err != nil && w.Now() < end && w.Failure() == nil && !w.Stopped(); err = f() {
		w.RunFor(300 * time.Millisecond)
	}
	w.Require(name, err == nil, "%v", err)
}

func (w insideWorld) SetLimits(limits *lowered.Limits) { w.load.Limits = limits }

func (w insideWorld) OnMetadata(f func(*consensus.Applied)) { w.observed.onMetadata = f }

func (w insideWorld) OnWarning(message string, f func(fields map[string]any)) {
	w.log.takers[message] = f
}

func (w insideWorld) FaultsOver() bool { return w.chaos.faultsOver }

func (w insideWorld) HasLostDisks() bool { return w.chaos.hasLost }

func (w insideWorld) Size() (nodes int, faults time.Duration) {
	return w.scenario.Nodes, w.scenario.For
}

func (w insideWorld) NeverIdle() { w.checks.endsIdle = false }

func (w insideWorld) ExcuseMembership() {
	for _, n := range w.nodes {
		w.observed.detector.Disturbed(n.ID(), w.Now())
	}
}

func (w insideWorld) Group(name string) *check.Raft { return w.observed.group(name) }

func (w insideWorld) GroupIn(cluster, name string) *check.Raft {
	return w.observed.groupIn(cluster, name)
}

func (w insideWorld) Metadata() *check.Metadata { return w.observed.table() }

func (w insideWorld) ReplaceCluster(id string) {
	w.observed.cluster, w.observed.initialMembers = id, nil
}

func (w insideWorld) SetBackups(all []*inside.Backup) { w.backups.taken = all }

func (w insideWorld) BackupEvery(mean time.Duration) inside.Restore {
	b := &backups{world: w.World, rand: w.SeededRand("backups")}
	b.later(mean)
	return b.restoreAny
}

func (w insideWorld) BackupNow() inside.Restore {
	b := &backups{world: w.World, rand: w.SeededRand("backups")}
	var take func()
	take = func() {
		if len(b.taken) == 0 {
			b.take()
			w.After(time.Second, take)
		}
	}
	take()
	return b.restoreAny
}

func (b *backups) restoreAny(id int) (metadata.State, bool) {
	w, first := b.world, b.world.Node(id)
	if len(b.taken) == 0 {
		return metadata.State{}, false
	}
	from := b.taken[b.rand.IntN(len(b.taken))]
	for _, n := range w.nodes {
		n.Wipe()
	}
	w.Record(Event{Kind: "restore", Node: first.ID()})
	err := first.restore(from)
	w.Require("restore: it succeeds", err == nil, "%v", err)
	for _, n := range w.nodes {
		w.chaos.drain(n, false)
	}
	return from.Table, true
}

// insideNode implements [inside.Node].
type insideNode struct{ *Node }

func (n insideNode) HasJoined() bool { return n.hasJoined() }

func (n insideNode) Drain(on bool) { n.world.chaos.drain(n.Node, on) }

func (n insideNode) Resume() { n.host.Resume() }

func (n insideNode) AskKey(key *actor.PID, message *ringactor.Call, end func(answer any, err error)) {
	process, _ := n.System().ProcessRegistry.Get(key)
	n.askProcess(process, key, message, 2*message.Timeout, end)
}

func (n insideNode) AskProcess(process actor.Process, pid *actor.PID, message any, limit time.Duration, end func(answer any, err error)) {
	n.askProcess(process, pid, message, limit, end)
}

func (n insideNode) GoWithin(timeout time.Duration, task func(context.Context)) {
	type scheduler interface {
		Go(name string, timeout time.Duration, work func(context.Context)) (cancel func())
	}
	actors.Of(n.System().Root).Env().(scheduler).Go("call", timeout, task)
}

func (n insideNode) TakeSnapshots(limit time.Duration) {
	n.takeSnapshots(limit, func(string) {}, func(string, error) {})
}

func (n insideNode) BeginBackup() *inside.Backup { return n.beginBackup() }

func (n insideNode) ReadBackup(end func([]*node.BackupPart, error)) { n.readBackup(0, nil, end) }

func (n insideNode) Restore(b *inside.Backup) error { return n.restore(b) }

// insideScenario implements [inside.Scenario].
type insideScenario struct{ *Scenario }

func (s insideScenario) Extend(add func()) {
	if !s.basic {
		s.extended = true
		add()
	}
}

func (s insideScenario) AddRewinds(add func()) {
	if !s.noRewinds {
		s.rewinds = true
		add()
	}
}

func (s insideScenario) MayBeDistant() bool {
	s.distant = !s.nearby
	return s.distant
}

func (s insideScenario) VaryDistance(r *rand.Rand) { varyDistance(r, s.Scenario) }

func (s insideScenario) VaryContinents() { varyContinents(s.Scenario) }

func (s insideScenario) Replace(with any) {
	nearby, notFar, endsAtRest := s.nearby, s.notFar, s.endsAtRest
	*s.Scenario = with.(Scenario)
	s.nearby, s.notFar, s.endsAtRest = nearby, notFar, endsAtRest
}
