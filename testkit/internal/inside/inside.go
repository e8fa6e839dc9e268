// Package inside gives our own tests access to parts of a world that the kit doesn't offer to apps.
package inside

import (
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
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
}

// Package testkit sets these functions. It imports this package, so they can't name its types.
var (
	// Of returns the inside of a *testkit.World.
	Of func(world any) World
	// NoteCrashes makes the nodes of a *testkit.Scenario set work aside that keeps ending their processes.
	NoteCrashes func(scenario any)
)
