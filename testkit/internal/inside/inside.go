// Package inside gives our own tests access to parts of a world that the kit doesn't offer to apps.
package inside

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/check"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// World is the inside of a testkit.World.
type World interface {
	// LowerLimits restarts all nodes with the low limits of the kit's own workloads, or only a small inbox.
	LowerLimits(inbox int64)
	// SetApplyTimes makes the state machines of nodes take a time for each message, and all others none.
	SetApplyTimes(byNode map[int]time.Duration)
	// OnHalt calls f when a replica halts, which then doesn't fail the seed.
	OnHalt(f func())
	// TakeBackup runs the world until a backup through node 1 has succeeded, and returns its file.
	TakeBackup() []byte
	// ScheduleBackups restarts all nodes with a schedule of backups. It asks for the settings of a node at each start.
	ScheduleBackups(settings func(id int) config.Backup, buckets map[string]node.Bucket)
	// SetLimits sets the limits of the nodes that start from now on.
	SetLimits(limits *lowered.Limits)
	// OnMetadata calls f for each command of the metadata when the first replica applies it.
	OnMetadata(f func(*consensus.Applied))
	// OnWarning calls f for each warning with a message that a node logs. It replaces an earlier f.
	OnWarning(message string, f func(fields map[string]any))
	// FaultsOver reports whether the random faults have ended.
	FaultsOver() bool
	// HasLostDisks reports whether a fault has destroyed disks, which may lose acknowledged writes.
	HasLostDisks() bool
	// Size returns the scenario's number of nodes and the duration of its faults.
	Size() (nodes int, faults time.Duration)
	// NeverIdle turns off the check that the cluster ends idle.
	NeverIdle()
	// ExcuseMembership gives the failure detectors more time. Where most nodes die at once, the survivors take
	// themselves for the sick ones, and probe slowly.
	ExcuseMembership()
	// Group returns the model of a Raft group of the current cluster.
	Group(name string) *check.Raft
	// GroupIn returns the model of a Raft group of any cluster.
	GroupIn(cluster, name string) *check.Raft
	// Metadata returns the model of the current cluster's metadata.
	Metadata() *check.Metadata
	// ReplaceCluster makes a recovered cluster the current one.
	ReplaceCluster(id string)
	// Try calls f until it succeeds, and fails the seed after a minute.
	Try(name string, f func() error)
	// ReadBackup is like TakeBackup, but returns the backup's groups without checking them.
	ReadBackup() []*node.BackupPart
	// RestartWithSchedule is like ScheduleBackups, but gives each node its own view of the bucket.
	RestartWithSchedule(settings func(id int) config.Backup, open func(id int, system *actor.ActorSystem, to string) node.Bucket)
	// SetBackups replaces the backups from which the workload restores the cluster.
	SetBackups(all []*Backup)
	// BackupEvery takes backups while there are faults.
	BackupEvery(mean time.Duration) Restore
	// BackupNow begins a backup, and tries again until one succeeds.
	BackupNow() Restore
}

// Node is the inside of a testkit.Node.
type Node interface {
	// HasJoined reports whether the node runs and belongs to a cluster.
	HasJoined() bool
	// Drain starts or ends the draining of the node's replicas.
	Drain(on bool)
	// Resume ends a pause.
	Resume()
	// AskKey sends a message to a key through a node that is up. end is called once, also if the node crashes.
	AskKey(key *actor.PID, message *ringactor.Call, end func(answer any, err error))
	// AskProcess is like AskKey, for any process and message.
	AskProcess(process actor.Process, pid *actor.PID, message any, limit time.Duration, end func(answer any, err error))
	// GoWithin runs a task on a node that is up. Its context ends after a timeout in virtual time.
	GoWithin(timeout time.Duration, task func(context.Context))
	// TakeSnapshots asks each of the node's groups for a snapshot, without waiting.
	TakeSnapshots(limit time.Duration)
	// BeginBackup notes all that has been acknowledged in the node's cluster.
	BeginBackup() *Backup
	// ReadBackup reads a backup through the node while the world goes on.
	ReadBackup(end func([]*node.BackupPart, error))
	// Restore installs a backup on the wiped disk of the node.
	Restore(b *Backup) error
}

// Scenario is the inside of a testkit.Scenario.
type Scenario interface {
	// Extend calls add, unless a plan is replayed that was saved without it. Vary calls it after all its other draws.
	Extend(add func())
	// AddRewinds is like Extend, for the plans that were saved without rewinds.
	AddRewinds(add func())
	// MayBeDistant reports whether the world may span regions. If so, a plan that is saved records that it does.
	MayBeDistant() bool
	// VaryContinents gives some worlds that span regions round trips of up to a third of the election timeout. Call it last.
	VaryContinents()
	// Replace turns the scenario into another testkit.Scenario. A saved plan still rules out distances.
	Replace(with any)
	// VaryDistance may spread the nodes over zones or regions.
	VaryDistance(r *rand.Rand)
}

// Restore wipes all nodes, installs one of the backups on the node first, and returns its metadata. It starts no
// node, and does nothing if there is no backup.
type Restore func(first int) (metadata.State, bool)

// Package testkit sets these functions. It imports this package, so they can't name its types.
var (
	// Of returns the inside of a *testkit.World.
	Of func(world any) World
	// OfNode returns the inside of a *testkit.Node.
	OfNode func(node any) Node
	// OfScenario returns the inside of a *testkit.Scenario.
	OfScenario func(scenario any) Scenario
	// SplitStep names the step of a split that an event proposes, or returns "".
	SplitStep func(world.Event) string
	// CommandOf returns the command of a proposal, or nil for any other message.
	CommandOf func(message any) proto.Message
	// NoteCrashes makes the nodes of a *testkit.Scenario set work aside that keeps ending their processes.
	NoteCrashes func(scenario any)
	// EndAtRest makes each seed of a *testkit.Scenario check at its end that no queue, counter or timer is left at work.
	// The scenario's own tasks must have stopped asking by then.
	EndAtRest func(scenario any)
)
