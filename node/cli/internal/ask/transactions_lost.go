package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

const (
	revealWarning  = `Lost records that had been aborted, or were still open, become visible too.`
	discardWarning = `Lost records that had been committed stay hidden too, so their producer must
write them again. A processor does that after a restore, but after a repair only
if you move its offsets back.`
	compactedWarning = `The topic is compacted. The cleaner may already have removed older values of the
lost records' keys, so without those records a key can have no value at all.`
)

func (a transactionCommands) lost(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "lost", Short: "List the records whose transactions the ledger has lost", Args: cobra.NoArgs,
		Long: `List the partitions with records whose transactions the ledger doesn't know,
and the first such offset in each. That happens if a restore or a repair leaves
the ledger older than the logs, or if a topic comes from another cluster. The
records are kept, and readers wait before them, until you reveal or discard them.

While the ledger still searches the logs, it lists what is known and exits with 5.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := allLosses(ctx, c)
			if err != nil {
				return err
			}
			var lacks error
			if all.Searching {
				lacks = unavailable(`the ledger is still searching the logs, so the list may grow: see "rivven-node status"`)
			}
			return printPartial(a.Program, all, lacks, func(b *bytes.Buffer) {
				if len(all.Losses) > 0 {
					a.lossTable(b, all.Losses)
					b.WriteString("\ndecide with \"rivven-node transactions reveal TOPIC\", or the same with discard\n")
				} else if !all.Searching {
					b.WriteString("no lost records wait for a decision\n")
				}
			})
		}),
	}
}

func allLosses(ctx context.Context, c *client.Client) (*client.LostTransactions, error) {
	all := &client.LostTransactions{Losses: []client.TransactionLoss{}}
	for from := ""; ; {
		page, err := c.LostTransactions(ctx, from)
		if err != nil {
			return nil, err
		}
		all.Losses, all.Searching = append(all.Losses, page.Losses...), all.Searching || page.Searching
		if page.Next == "" {
			return all, nil
		}
		from = page.Next
	}
}

func (a transactionCommands) lossTable(b *bytes.Buffer, losses []client.TransactionLoss) {
	t := command.Table{Header: []string{"TOPIC", "PARTITION", "FIRST OFFSET", "NOTICED"}}
	for _, loss := range losses {
		for _, p := range loss.Partitions {
			t.Row(loss.Topic, p.Partition, p.Offset, loss.Noticed.Format(time.RFC3339))
		}
	}
	t.Write(b, a.Color)
}

func (a transactionCommands) reveal(o *command.Connection) *cobra.Command {
	return a.deciding(o, client.LossDecision{Reveal: true}, "revealed", revealWarning, &cobra.Command{
		Use: "reveal TOPIC", Short: "Treat the lost records of a topic as committed",
		Long: `Treat the lost records of a topic as committed, for good. That suits a source,
which won't write them again.

` + revealWarning,
	})
}

func (a transactionCommands) discard(o *command.Connection) *cobra.Command {
	return a.deciding(o, client.LossDecision{Discard: true}, "discarded", discardWarning, &cobra.Command{
		Use: "discard TOPIC", Short: "Treat the lost records of a topic as aborted",
		Long: `Treat the lost records of a topic as aborted, for good. In a compacted topic the
cleaner may already have removed older values of their keys, which then have none.

` + discardWarning,
	})
}

// deciding completes the command for a decision.
func (a transactionCommands) deciding(o *command.Connection, decision client.LossDecision, done, warning string, c *cobra.Command) *cobra.Command {
	c.Args, c.ValidArgsFunction = cobra.ExactArgs(1), o.CompleteTopics
	isConfirmed := c.Flags().Bool("confirm", false, "confirm that the decision can't be taken back")
	c.Flags().BoolVar(&decision.DuringSearch, "during-search", false, "decide although the ledger is still searching, even\nfor records that aren't listed yet")
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		warning := warning
		switch t, err := c.Topic(ctx, args[0]); {
		case errors.Is(err, client.CodeNotFound): // its losses outlive a deleted topic, which may be restored
		case err != nil:
			return err
		case isCompacted(t):
			warning += "\n" + compactedWarning
		}
		if !*isConfirmed {
			return command.Usage("%s\nThis can't be taken back: read \"transactions lost\", and add --confirm", warning)
		}
		settled, err := c.DecideLostTransactions(ctx, args[0], decision)
		if err != nil {
			return err
		}
		return a.Print(settled, func(b *bytes.Buffer) {
			a.lossTable(b, settled.Losses)
			fmt.Fprintf(b, "\nThe lost records of topic %s are %s.\n%s\n", args[0], done, warning)
			if settled.Searching {
				b.WriteString("The search hadn't ended, so there may be more partitions, and earlier offsets.\n")
			}
		})
	})
	return c
}
