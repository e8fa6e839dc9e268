package ask

import (
	"bytes"
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func (a program) membersBlock(o *command.Connection) *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use: "block NODE", Short: "Remove a node permanently: every member refuses its certificate", Args: cobra.ExactArgs(1),
		RunE: withNode(o, func(ctx context.Context, c *client.Client, node uint64) error {
			blocked, err := c.BlockNode(ctx, node, reason)
			if err != nil {
				return err
			}
			return a.Print(blocked, func(b *bytes.Buffer) { fmt.Fprintf(b, "node %d is blocked\n", node) })
		}),
	}
	c.Flags().StringVar(&reason, "reason", "", "why, for those who list blocked nodes")
	return c
}

func (a program) membersUnblock(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "unblock NODE", Short: "Let a blocked node join again", Args: cobra.ExactArgs(1),
		RunE: withNode(o, func(ctx context.Context, c *client.Client, node uint64) error {
			if err := c.UnblockNode(ctx, node); err != nil {
				return err
			}
			return a.Print(map[string]uint64{"unblocked": node}, func(b *bytes.Buffer) { fmt.Fprintf(b, "node %d may join again\n", node) })
		}),
	}
}

func (a program) membersBlocked(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "blocked", Short: "List blocked nodes", Args: cobra.NoArgs,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			list, err := c.Blocked(ctx)
			if err != nil {
				return err
			}
			return a.Print(list, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"NODE", "REASON"}}
				for _, n := range list.Nodes {
					t.Row(n.ID, n.Reason)
				}
				t.Write(b, a.Color)
			})
		}),
	}
}

// withNode runs a command whose argument is the id of a node.
func withNode(o *command.Connection, run func(context.Context, *client.Client, uint64) error) func(*cobra.Command, []string) error {
	return o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		node, err := strconv.ParseUint(args[0], 10, 64)
		if err != nil || node == 0 {
			return command.Usage("%q is not a node id", args[0])
		}
		return run(ctx, c, node)
	})
}
