package ask

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/saved"
	"github.com/hupe1980/rivven-cluster/node/client"
)

type repairCommands struct {
	*command.Program
	connection command.Connection
	options    client.RepairOptions
	lost       []string
	backups    []string
	source     saved.Source
}

func (a program) repair() *cobra.Command {
	r := &repairCommands{Program: a.Program}
	c := command.Group("repair", "Repair partitions that have lost their quorum", r.plan(), r.apply(), r.accept(), r.purge())
	c.Long = `Repair the partitions of kinds that have lost the majority of their replicas for
good, while the cluster runs. Each continues from its most complete surviving
replica, else from a backup, else without state. Acknowledged writes may be
lost: if a node still has its data, start it instead.

The metadata must have a quorum. If it hasn't, see "recover".`
	r.connection.ServerFlags(c)
	c.PersistentFlags().StringSliceVar(&r.lost, "lost", nil, "ids of the stopped nodes whose data is gone;\nall other nodes must run")
	return c
}

func (r *repairCommands) sourceFlags(c *cobra.Command) *cobra.Command {
	f := c.Flags()
	f.StringArrayVar(&r.backups, "backup", nil, "backup for the partitions without a newer replica:\na file, or a destination with restore points")
	r.source.ReplayFlags(c)
	f.BoolVar(&r.options.OtherCluster, "other-cluster", false, "accept a backup from before a restore or recovery")
	f.BoolVar(&r.options.Empty, "empty", false, "let partitions of which no copy is left start empty")
	f.StringVar(&r.options.Group, "from-group", "", "replace one partition, even a working one, by a copy\nof this group that is set aside or has halted")
	f.Uint64Var(&r.options.Node, "from-node", 0, "node that has the copy of --from-group")
	return c
}

// asking completes the options from the flags.
func (r *repairCommands) asking(run func(context.Context, *client.Client) error) func(*cobra.Command, []string) error {
	return r.connection.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
		for _, text := range r.lost {
			id, err := strconv.ParseUint(text, 10, 64)
			if err != nil {
				return command.Usage("--lost has %q, want ids of nodes, such as 4,5", text)
			}
			r.options.Lost = append(r.options.Lost, id)
		}
		if len(r.backups) > 1 {
			return command.Usage("give one --backup, the newest first, and repeat the command with each of the others")
		}
		if len(r.backups) == 0 {
			return run(ctx, c)
		}
		return r.source.ForRepair(ctx, r.Program, r.backups[0], func() ([]string, error) { return r.lostKinds(ctx, c) }, func(backup io.ReaderAt) error {
			r.options.Backup = backup
			return run(ctx, c)
		})
	})
}

// lostKinds returns the kinds that have partitions to repair.
func (r *repairCommands) lostKinds(ctx context.Context, c *client.Client) (kinds []string, err error) {
	plan, err := c.PlanRepair(ctx, r.options)
	if err != nil {
		return nil, err
	}
	for _, p := range plan.Partitions {
		kinds = append(kinds, p.Kind)
	}
	return slices.Compact(kinds), nil
}

func (r *repairCommands) plan() *cobra.Command {
	return r.sourceFlags(&cobra.Command{
		Use: "plan", Short: "Show what a repair would do, and what may be lost", Args: cobra.NoArgs,
		RunE: r.asking(func(ctx context.Context, c *client.Client) error {
			plan, err := c.PlanRepair(ctx, r.options)
			if err != nil {
				return err
			}
			return r.Print(plan, func(b *bytes.Buffer) {
				r.partitionTable(b, plan.Partitions)
				if slices.ContainsFunc(plan.Partitions, func(p client.PartitionRepair) bool { return p.Problem == "" }) {
					b.WriteString("\nNothing has changed. Make sure that no process runs on the lost data; the nodes\nthat answer keep running. Then run \"repair apply --confirm-stopped\" with the\nsame flags.\n")
					b.WriteString(saved.ConsumersWarning)
					warnOfLedger(b, plan.Partitions)
				}
				if len(plan.SetAside) > 0 {
					b.WriteString("\nSet aside by earlier repairs, until \"repair purge\":\n")
					r.copyTable(b, plan.SetAside)
				}
			})
		}),
	})
}

func (r *repairCommands) apply() *cobra.Command {
	var confirmed bool
	c := &cobra.Command{
		Use: "apply", Short: "Give the partitions of the plan new groups", Args: cobra.NoArgs,
		Long: `Give the partitions that "repair plan" shows new groups. They serve at once with
one replica; "wait" returns when they have all again. The old replicas never run
again, also if their nodes return, and their data is set aside.

The command fails if a partition is left without repair. It can be repeated.`,
		RunE: r.asking(func(ctx context.Context, c *client.Client) error {
			if !confirmed {
				return command.Usage(`a repair can lose writes: read "repair plan", stop the lost nodes, and add --confirm-stopped`)
			}
			result, err := c.ApplyRepair(ctx, r.options)
			if err != nil {
				return err
			}
			return r.report(result)
		}),
	}
	c.Flags().BoolVar(&confirmed, "confirm-stopped", false, "confirm that no process runs on the lost nodes' data")
	return r.sourceFlags(c)
}

func (r *repairCommands) report(result *client.Repair) error {
	left := 0
	for _, p := range result.Partitions {
		if p.Problem != "" {
			left++
		}
	}
	err := r.Print(result, func(b *bytes.Buffer) {
		r.partitionTable(b, result.Partitions)
		if len(result.Partitions) > left {
			fmt.Fprintf(b, "\nPartitions repaired: %d. If nodes are still down, start them with empty disks, or\ndrain and remove them. Then run \"wait\", and save a backup.\n", len(result.Partitions)-left)
			b.WriteString("If your app has transactions or unique indexes, \"status\" says what they need.\n")
			b.WriteString("Keys and runs that you have erased may be back: erase them again.\n")
			b.WriteString(saved.ConsumersWarning)
			warnOfLedger(b, result.Partitions)
		}
	})
	if err == nil && left > 0 {
		return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("%d of %d partitions are not repaired", left, len(result.Partitions))}
	}
	return err
}

func warnOfLedger(b *bytes.Buffer, partitions []client.PartitionRepair) {
	if slices.ContainsFunc(partitions, func(p client.PartitionRepair) bool { return p.Kind == ledger.KindName && p.Problem == "" }) {
		b.WriteString(saved.LedgerWarning)
	}
}

func (r *repairCommands) accept() *cobra.Command {
	return &cobra.Command{
		Use: "accept", Short: "Confirm that you have dealt with transactions that repairs may have torn", Args: cobra.NoArgs,
		Long: `A repair or a recovery can undo a transaction at some of its keys and leave it at
the others, which "status" reports. Check and correct the totals that your app
relies on, and then run this command to end the finding. It changes no key.`,
		RunE: r.asking(func(ctx context.Context, c *client.Client) error {
			if err := c.AcceptRepairs(ctx); err != nil {
				return err
			}
			return r.PrintLine(struct{}{}, "the repairs so far are accepted")
		}),
	}
}

func (r *repairCommands) purge() *cobra.Command {
	var confirmed bool
	c := &cobra.Command{
		Use: "purge", Short: "Delete the data that repairs have set aside", Args: cobra.NoArgs,
		RunE: r.asking(func(ctx context.Context, c *client.Client) error {
			if !confirmed {
				return command.Usage(`the copies may have writes that exist nowhere else: list them with "repair plan", and add --accept-loss`)
			}
			result, err := c.DeleteSetAside(ctx, r.options.Lost...)
			if err != nil {
				return err
			}
			return r.Print(result, func(b *bytes.Buffer) { fmt.Fprintf(b, "copies that the nodes delete: %d\n", len(result.SetAside)) })
		}),
	}
	c.Flags().BoolVar(&confirmed, "accept-loss", false, "confirm that the copies are not needed")
	return c
}

func (r *repairCommands) partitionTable(b *bytes.Buffer, partitions []client.PartitionRepair) {
	if len(partitions) == 0 {
		b.WriteString("no partition has lost its quorum\n")
		return
	}
	t := command.Table{Header: []string{"KIND", "PARTITION", "FROM", "NODE", "INDEX", "MAY LOSE"}}
	for _, p := range partitions {
		if p.Problem != "" {
			t.Row(p.Kind, p.Partition, "-", "-", "-", command.Cell{Text: "not repaired: " + p.Problem, Color: command.Red})
		} else {
			t.Row(p.Kind, p.Partition, p.Source, p.Node, p.Index, p.MayLose)
		}
	}
	t.Write(b, r.Color)
}

func (r *repairCommands) copyTable(b *bytes.Buffer, copies []client.SetAsideCopy) {
	t := command.Table{Header: []string{"GROUP", "NODE", "TERM", "INDEX", "BYTES"}}
	for _, c := range copies {
		t.Row(c.Group, c.Node, c.Term, c.Index, c.Bytes)
	}
	t.Write(b, r.Color)
}
