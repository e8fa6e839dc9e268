package run

import (
	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
)

type program struct {
	*command.Program
	app App
}

// Commands returns the commands of this package.
func Commands(p *command.Program, app App) []*cobra.Command {
	a := program{p, app}
	return []*cobra.Command{
		app.addFlags(a.devCluster()), app.addFlags(a.node()),
	}
}
