package ask

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// namesInCell is how many topics or groups a row of the table names.
const namesInCell = 3

type transactionCommands struct{ *command.Program }

func (a transactionCommands) command() *cobra.Command {
	var o command.Connection
	c := o.Group("transactions", "See and end the transactions of logs", a.list(&o), a.abort(&o), a.lost(&o), a.reveal(&o), a.discard(&o))
	c.Long = c.Short + `.
They belong to Kafka's producers, and to consumers with consumer.ExactlyOnce.
For the transactions of durable actors, see "kinds locks".`
	return c
}

func (a transactionCommands) list(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List the open transactions, the oldest first", Args: cobra.NoArgs,
		Long: `List the open transactions, the oldest first. Readers of committed records wait
at the first record that one of them has in their partition. "-o json" has all
topics and groups.`,
	}
	all := c.Flags().Bool("all", false, "list all transactional ids, in their order")
	var limit uint32
	limitFlag(a.Program, c, &limit, "ids")
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
		listed, err := listIDs(ctx, c, *all, int(limit))
		if err != nil {
			return err
		}
		return a.Print(listed, func(b *bytes.Buffer) {
			switch {
			case len(listed.IDs) > 0:
				a.idTable(b, listed.IDs)
			case *all:
				b.WriteString("there is no transactional id\n")
			default:
				b.WriteString("no transaction is open\n")
			}
			if listed.More {
				b.WriteString("there are more: use --limit 0 for all\n")
			}
		})
	})
	return c
}

// listedIDs is the output of "transactions list".
type listedIDs struct {
	IDs  []client.TransactionalID `json:"ids"`
	More bool                     `json:"more"`
}

func listIDs(ctx context.Context, c *client.Client, all bool, limit int) (listedIDs, error) {
	listed := listedIDs{IDs: []client.TransactionalID{}}
	for options := (client.TransactionalIDOptions{All: all}); ; {
		page, err := c.TransactionalIDs(ctx, options)
		if err != nil {
			return listed, err
		}
		listed.IDs = append(listed.IDs, page.IDs...)
		if limit > 0 && len(listed.IDs) >= limit {
			return listedIDs{IDs: listed.IDs[:limit], More: len(listed.IDs) > limit || page.Next != ""}, nil
		}
		if page.Next == "" {
			return listed, nil
		}
		options.From = page.Next
	}
}

func (a transactionCommands) idTable(b *bytes.Buffer, ids []client.TransactionalID) {
	t := command.Table{Header: []string{"ID", "NUMBER", "AGE", "TIMEOUT", "TOPICS", "GROUPS"}}
	for _, id := range ids {
		timeout := time.Duration(id.TimeoutMillis) * time.Millisecond
		if tx := id.Open; tx != nil {
			age := (time.Duration(tx.AgeMillis) * time.Millisecond).Round(100 * time.Millisecond)
			number := "-" // for a team's token
			if tx.Number != 0 {
				number = fmt.Sprint(tx.Number)
			}
			t.Row(id.ID, number, age, timeout, someNames(tx.Topics), someNames(tx.Groups))
		} else {
			t.Row(id.ID, "-", "-", timeout, "-", "-")
		}
	}
	t.Write(b, a.Color)
}

func someNames(names []string) string {
	if len(names) > namesInCell {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:namesInCell], ","), len(names)-namesInCell)
	}
	return orDash(strings.Join(names, ","))
}

func (a transactionCommands) abort(o *command.Connection) *cobra.Command {
	var options client.LogAbortOptions
	c := &cobra.Command{
		Use: "abort ID", Short: "Abort the open transaction of a transactional id", Args: cobra.ExactArgs(1),
		Long: `Abort the open transaction of a transactional id, as its timeout would. Its
records stay hidden, its offsets are dropped, and the readers go on. A producer
that still runs gets an error. One that meant to commit later, as Flink does
after a checkpoint, loses those records.

The ledger forgets an idle id after seven days, but never that of a consumer
with ExactlyOnce, which has its last cursor. Use --forget once such a consumer
is deleted. While it exists, that can make it repeat its last transaction.`,
	}
	c.Flags().Uint64Var(&options.Number, "number", 0, "abort only the transaction with this number")
	c.Flags().BoolVar(&options.Forget, "forget", false, "also remove the id, even if nothing is open")
	c.RunE = o.Asking(func(ctx context.Context, cluster *client.Client, args []string) error {
		if c.Flags().Changed("number") && options.Number == 0 {
			return command.Usage("--number is 0, which no transaction has")
		}
		before, err := cluster.AbortLogTransaction(ctx, args[0], options)
		if err != nil {
			return err
		}
		return a.Print(before, func(b *bytes.Buffer) {
			if before.Open != nil {
				fmt.Fprintf(b, "transaction %d of %q is aborted\n", before.Open.Number, before.ID)
			}
			if options.Forget {
				fmt.Fprintf(b, "id %q is forgotten\n", before.ID)
			}
		})
	})
	return c
}
