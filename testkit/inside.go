package testkit

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/process/lowered"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

func init() {
	inside.Of = func(w any) inside.World { return insideWorld{w.(*World)} }
	inside.NoteCrashes = func(s any) { s.(*Scenario).notesCrashes = true }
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
	parts := w.readBackup()
	saved := &backup{cluster: w.Node(1).disk.ClusterID()}
	err := saved.check(parts)
	w.Require("backup: whole", err == nil, "%v", err)
	return saved.file.Bytes()
}

func (w insideWorld) ScheduleBackups(settings func(id int) config.Backup, buckets map[string]node.Bucket) {
	w.checks.endsIdle = false
	w.restartWithSchedule(func(n *Node) config.Backup { return settings(n.ID()) }, func(_ *Node, _ *actor.ActorSystem, to string) node.Bucket { return buckets[to] })
}

// restartWithSchedule gives all nodes a schedule, and each its view of the bucket.
func (w *World) restartWithSchedule(settings func(*Node) config.Backup, open func(n *Node, system *actor.ActorSystem, to string) node.Bucket) {
	w.moreOptions = func(n *Node, system *actor.ActorSystem, cfg *node.Config) []node.Option {
		cfg.Backup = settings(n)
		return []node.Option{node.WithBuckets(func(to string) (node.Bucket, error) { return open(n, system, to), nil })}
	}
	for _, n := range w.Nodes() {
		if n.Up() {
			n.Crash(KeepPageCache)
			n.Restart()
		}
	}
}

func (w *World) readBackup() (parts []*node.BackupPart) {
	w.try("backup: one succeeds", func() error {
		ended, result := false, errors.New("it has not ended")
		w.Node(1).readBackup(0, nil, func(all []*node.BackupPart, err error) { parts, result, ended = all, err, true })
		w.RunUntil(func() bool { return ended }, time.Minute)
		return result
	})
	return parts
}

// try calls f until it succeeds.
func (w *World) try(name string, f func() error) {
	err := f()
	for end := w.Now() + time.Minute; err != nil && w.Now() < end && w.Failure() == nil && !w.Stopped(); err = f() {
		w.RunFor(300 * time.Millisecond)
	}
	w.Require(name, err == nil, "%v", err)
}
