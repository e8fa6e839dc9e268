package cli

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
)

// Command returns the tree of commands, for generators of man pages and other references. To run a command, use [Main].
func Command() *cobra.Command {
	a := &invocation{Program: command.Program{Out: io.Discard, Err: io.Discard}}
	return a.root(App{Name: nodeProgram}.forCommands())
}
