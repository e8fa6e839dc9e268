package ask

import (
	"bytes"
	"context"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

const balancePaused = `the moves for balance are paused until you run "rivven-node partitions resume-balance"`

// balanceResult is the JSON that both commands print.
type balanceResult struct {
	Paused bool `json:"balance_paused"`
}

func (a program) pauseBalance(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "pause-balance", Short: "Start no moves of replicas that only improve their spread", Args: cobra.NoArgs,
		Long: `Start no moves of replicas that only improve their spread over nodes, zones and
racks, until you run "partitions resume-balance". Moves that have begun finish.
Repairs, drains, reassignments, splits and changes of leaders go on.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			if err := c.PauseBalance(ctx); err != nil {
				return err
			}
			return a.Print(balanceResult{Paused: true}, func(b *bytes.Buffer) { b.WriteString(balancePaused + "\n") })
		}),
	}
}

func (a program) resumeBalance(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "resume-balance", Short: "End a pause of the moves for balance", Args: cobra.NoArgs,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			if err := c.ResumeBalance(ctx); err != nil {
				return err
			}
			return a.Print(balanceResult{}, func(b *bytes.Buffer) { b.WriteString("the cluster moves replicas for balance\n") })
		}),
	}
}
