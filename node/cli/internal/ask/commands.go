package ask

import (
	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
)

type program struct{ *command.Program }

// Commands returns the commands of this package.
func Commands(p *command.Program) []*cobra.Command {
	a := program{p}
	return []*cobra.Command{
		a.wait(), a.status(), a.members(), a.peers(), a.events(), a.ring(),
		topicCommands{a}.command(), kindCommands{a}.command(), a.partitions(), kvCommands{a}.command(), raftCommands{a}.command(),
		leaseCommands{a}.command(), a.lock(), lockCommands{a}.command(), limitCommands{a}.command(), runCommands{a}.command(),
		scheduleCommands{a}.command(), consumerCommands{a}.command(),
		indexCommands{a}.command(), a.deploy(),
		a.repair(), a.log(), a.check(), a.debug(),
	}
}
