package ask

import (
	"bytes"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

const devExitCodes = `

Exit codes: 0 done, 3 there is no such node, or "dev" doesn't run the cluster, 4 the node is still stopping or starting, or can't start.`

// DevCommands returns the subcommands of dev, which act on a dev that runs in another process.
func DevCommands(p *command.Program) []*cobra.Command {
	a := program{p}
	var o command.Connection
	list := &cobra.Command{
		Use: "list", Short: "Show which nodes of a running dev are up", Args: cobra.NoArgs,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			return a.printDevNodes(c.DevNodes(ctx))
		}),
	}
	o.Flags(list)
	return []*cobra.Command{
		list,
		a.changeDevNode((*client.Client).StopDevNode, &cobra.Command{
			Use: "stop NODE", Short: "Drain and stop a node of a running dev",
			Long: `Stop a node of a running "dev" as SIGTERM would: the app finishes its requests, and the node hands over what it leads.
That may take 30 s. Nothing happens if the node is down.`,
		}),
		a.changeDevNode((*client.Client).KillDevNode, &cobra.Command{
			Use: "kill NODE", Short: "End a node of a running dev without warning",
			Long: `End a node of a running "dev" without warning. Its sockets are closed first, so it hands nothing over, and the other nodes
must find out by themselves, as after kill -9. Unlike a killed process, it then cancels the contexts of the app and closes its files
cleanly. Nothing happens if the node is down.

Its admin address stays open, and a running node answers there.`,
		}),
		a.changeDevNode(startDevNode, &cobra.Command{
			Use: "start NODE", Short: "Start a node of a running dev that is down",
			Long: `Start a node of a running "dev" that was stopped or killed, on its data directory. Nothing happens if the node is running.`,
		}),
		a.changeDevNode((*client.Client).RestartDevNode, &cobra.Command{
			Use: "restart NODE", Short: "Start a node of a running dev again",
			Long: `Start a node of a running "dev" again, on its data directory. If it is running, it is first stopped as by "dev stop".
"wait" returns when it has caught up.`,
		}),
	}
}

func startDevNode(c *client.Client, ctx context.Context, node uint64) (*client.DevNodes, error) { //nolint:revive // it has the form of a method
	list, err := c.DevNodes(ctx)
	if err != nil || slices.ContainsFunc(list.Nodes, func(n client.DevNode) bool { return n.ID == node && n.Running }) {
		return list, err
	}
	return c.RestartDevNode(ctx, node)
}

func (a program) changeDevNode(change func(*client.Client, context.Context, uint64) (*client.DevNodes, error), c *cobra.Command) *cobra.Command {
	var o command.Connection
	c.Long += devExitCodes
	c.Args = cobra.ExactArgs(1)
	c.RunE = withNode(&o, func(ctx context.Context, asked *client.Client, node uint64) error {
		return a.printDevNodes(change(asked, ctx, node))
	})
	o.ServerFlags(c)
	return c
}

func (a program) printDevNodes(list *client.DevNodes, err error) error {
	if err != nil {
		return err
	}
	return a.Print(list, func(b *bytes.Buffer) {
		t := command.Table{Header: []string{"ID", "STATE", "ADMIN"}}
		for _, n := range list.Nodes {
			state := command.Cell{Text: "down", Color: command.Red}
			if n.Running {
				state = command.Cell{Text: "running", Color: command.Green}
			}
			t.Row(n.ID, state, n.Admin)
		}
		t.Write(b, a.Color)
	})
}
