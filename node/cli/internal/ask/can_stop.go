package ask

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func (a program) membersCanStop(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "can-stop NODE", Short: "Say whether every group keeps its quorum if a node stops", Args: cobra.ExactArgs(1),
		Long: `Say whether every Raft group keeps a quorum of voters that have caught up if
the node stops now. Every partition of a tracked topic must also keep its
minimum of in-sync replicas, and that of an untracked topic a replica that can
lead. A node that has refused one of its files can't stop either, because it
may not start again. Nothing is reserved, so stop one node at a time.

Exit codes: 0 the node can stop, 3 there is no such node, 4 a group or a topic
needs the node, or it has refused a file, 5 that is unknown.`,
		RunE: withNode(o, func(ctx context.Context, c *client.Client, node uint64) error {
			check, err := c.CanStop(ctx, node)
			if err != nil {
				return err
			}
			reasons := "\n  " + strings.Join(check.Reasons, "\n  ")
			if check.More > 0 {
				reasons += fmt.Sprintf("\n  and %d more", check.More)
			}
			switch check.Answer {
			case client.StopSafe:
				return a.Print(check, func(b *bytes.Buffer) { fmt.Fprintf(b, "node %d can stop: no group needs it for its quorum\n", node) })
			case client.StopUnsafe:
				return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("node %d can't stop now:%s", node, reasons)}
			default:
				return &client.Error{Code: client.CodeUnavailable, Message: fmt.Sprintf("it is unknown whether node %d can stop:%s", node, reasons)}
			}
		}),
	}
}
