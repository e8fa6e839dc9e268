package wiping

import (
	"fmt"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// These keys are a stored format.
const (
	// Key stores which wipe is owed or under way.
	Key = actors.ReservedPrefix + "wipe/round"
	// ReportPrefix and a node's id store how far that node has got.
	ReportPrefix = actors.ReservedPrefix + "wipe/nodes/"
	// MarkPrefix and a group's name store the [Mark] of the partition's erasures that Key accounts for.
	MarkPrefix = actors.ReservedPrefix + "wipe/erased/"
)

// Mark identifies the erasures of a partition so far. The origin changes with a restore or a repair, whose files
// therefore get a wipe of their own.
func Mark(origin, erasures uint64) string { return fmt.Sprintf("%016x-%d", origin, erasures) }

// Counts reports whether a [Mark] stands for so many erasures.
func Counts(mark string, erasures uint64) bool {
	return strings.HasSuffix(mark, fmt.Sprint("-", erasures))
}

// News wakes the wiper. With a Group, it says that the metadata lack this Mark of a partition. Without one, it says that
// [Key] has changed.
type News struct{ Group, Mark string }

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*News) IgnoreDeadLetterLogging() {}

// Tell sends news to the node's root actor. It does nothing in a system that runs no node.
func Tell(ctx actor.Context, news *News) {
	system := ctx.ActorSystem()
	if _, runs := system.ProcessRegistry.GetLocal(actors.NameNode); runs {
		ctx.Send(system.NewLocalPID(actors.NameNode), news)
	}
}

// GetLeftovers asks the actor [actors.NameGroups] for its [*Leftovers].
type GetLeftovers struct{}

// Leftovers lists the groups that will never run on this node again, but may still have files. Both lists are sorted.
type Leftovers struct {
	Removing []string
	SetAside []string // by a repair; only an operator deletes these
}
