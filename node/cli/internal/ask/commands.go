package ask

import (
	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
)

// program has the commands that need no type of their own. The other types don't embed it, because the compiler
// would wrap each of its methods for each of them, which slows every first build.
type program struct{ *command.Program }

// Commands returns the commands of this package.
func Commands(p *command.Program) []*cobra.Command {
	a := program{p}
	return []*cobra.Command{
		a.wait(), a.status(), a.members(), a.peers(), a.events(), a.ring(),
		topicCommands{p}.command(), kindCommands{p}.command(), a.partitions(), kvCommands{p}.command(), raftCommands{p}.command(),
		leaseCommands{p}.command(), a.lock(), lockCommands{p}.command(), limitCommands{p}.command(), runCommands{p}.command(),
		scheduleCommands{p}.command(), consumerCommands{p}.command(), transactionCommands{p}.command(),
		indexCommands{p}.command(), archiveCommands{p}.command(), a.deploy(),
		a.repair(), a.log(), a.check(), a.debug(),
	}
}
