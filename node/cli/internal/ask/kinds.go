package ask

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

type kindCommands struct{ *command.Program }

func (a kindCommands) command() *cobra.Command {
	var o command.Connection
	c := o.Group("kinds", "List, describe, update, split and delete kinds of replicated actors", a.list(&o), a.describe(&o), a.update(&o), a.split(&o), a.delete(&o), a.call(&o))
	c.Long = c.Short + ".\nApps define kinds, such as ringactor.Durable(\"cart\", …). The cluster creates a kind when a node that runs it joins."
	c.AddCommand(a.inspection(&o)...)
	c.AddCommand(a.wipe(&o))
	return c
}

func (a kindCommands) list(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List kinds", Args: cobra.NoArgs,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			p := newPager[client.KindStatus](0)
			for p.needsPage() {
				page, err := c.Kinds(ctx, client.ListOptions{After: p.last.Name})
				if err != nil {
					return err
				}
				p.add(page.Kinds, page.More)
			}
			all := client.Kinds{Kinds: p.rows}
			return a.Print(all, func(b *bytes.Buffer) { kindTable(b, all.Kinds, a.Color) })
		}),
	}
}

func kindTable(b *bytes.Buffer, kinds []client.KindStatus, color bool) {
	t := command.Table{Header: []string{"KIND", "TYPE", "PARTITIONS", "REPLICATION", "MOVING"}}
	observed := slices.ContainsFunc(kinds, func(k client.KindStatus) bool { return k.Groups != client.GroupCounts{} })
	if observed {
		t.Header = append(t.Header, "STATE")
	}
	for _, k := range kinds {
		row := []any{k.Name, k.Type, k.Partitions, k.ReplicationFactor, k.Moving}
		if k.Splitting > 0 {
			row[2] = fmt.Sprintf("%d (%s to go)", k.Partitions, plural.Of(k.Splitting, "split"))
		}
		if observed {
			row = append(row, countsCell(k.Groups))
		}
		t.Row(row...)
	}
	t.Write(b, color)
	for _, k := range kinds {
		if k.SplitProblem != "" {
			fmt.Fprintf(b, "\nKind %s can't finish splitting: %s\n", k.Name, command.Escape(k.SplitProblem))
		}
	}
}

func groupColor(state client.GroupState) command.Color {
	switch state {
	case client.GroupHealthy:
		return command.Green
	case client.GroupLost, client.GroupLeaderless:
		return command.Red
	default:
		return command.Yellow
	}
}

// countsCell lists the states that groups are in, in the color of the worst.
func countsCell(c client.GroupCounts) command.Cell {
	var cell command.Cell
	add := func(n int, state client.GroupState) {
		if n > 0 {
			cell.Text = strings.TrimPrefix(fmt.Sprintf("%s, %d %s", cell.Text, n, state), ", ")
			cell.Color = groupColor(state)
		}
	}
	add(c.Healthy, client.GroupHealthy)
	add(c.Moving, client.GroupMoving)
	add(c.UnderReplicated, client.GroupUnderReplicated)
	add(c.Unknown, client.GroupUnknown)
	add(c.Leaderless, client.GroupLeaderless)
	add(c.Lost, client.GroupLost)
	return cell
}

func groupCell(p client.KindPartition) command.Cell {
	return command.Cell{Text: strings.TrimSuffix(string(p.State)+": "+p.Detail, ": "), Color: groupColor(p.State)}
}

func (a kindCommands) describe(o *command.Connection) *cobra.Command {
	var key string
	c := &cobra.Command{
		Use: "describe NAME", Short: "Show where the partitions of a kind are, and which replicas move", Args: cobra.ExactArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			kind, err := c.Kind(ctx, args[0])
			if err != nil {
				return err
			}
			if key != "" {
				kind.PartitionList = slices.DeleteFunc(kind.PartitionList, func(p client.KindPartition) bool {
					return p.Filling || p.Partition != router.PartitionOf(key, cmp.Or(p.Modulus, kind.Partitions))
				})
			}
			described := withPauses(ctx, c, kind)
			return a.Print(described, func(b *bytes.Buffer) {
				kindTable(b, []client.KindStatus{kind.KindStatus}, a.Color)
				b.WriteByte('\n')
				t := command.Table{Header: []string{"PARTITION", "LEADER", "VOTERS", "WANTED", "DOWN", "MOVE", "CAUGHT-UP", "STATE"}}
				for _, p := range kind.PartitionList {
					move := command.Cell{Text: "-"}
					if p.Moving {
						move = command.Cell{Text: p.Reason, Color: command.Yellow}
						if p.Reason == "" {
							move.Text = "being created"
						}
					}
					down := command.Cell{Text: "-"}
					if len(p.Down) > 0 {
						down = command.Cell{Text: plural.IDs(p.Down), Color: command.Red}
					}
					t.Row(p.Partition, command.LeaderCell(p.Leader), plural.IDs(p.Voters), plural.IDs(p.Replicas), down, move, orDash(plural.IDs(p.CaughtUp)), groupCell(p))
				}
				t.Write(b, a.Color)
				a.describeSplits(b, kind)
				writePaused(b, kind.Name, described.Paused)
			})
		}),
	}
	c.Flags().StringVar(&key, "key", "", "show only the partition of this key")
	return c
}

func (a kindCommands) update(o *command.Connection) *cobra.Command {
	var update client.KindUpdate
	var autoSplit bool
	c := &cobra.Command{
		Use: "update NAME", Short: "Change the replicas of a kind, its partitions, or the types it accepts", Args: cobra.ExactArgs(1),
		Long: `Change the number of replicas of each partition of a kind while it runs. The
command returns at once; "wait" returns when the partitions have them. With
fewer nodes than replicas, a partition has one on each node. The number in the
app's code counts only when the kind is created.

With --auto-split, the partitions of a durable kind split when they are large or
busy. --auto-split=false ends that.

--partitions resizes a kind of ordinary actors that has the option Resizable.
All its actors stop and start again, and their messages wait meanwhile.

A node doesn't serve a kind if its program would misread the stored data, as
after a field was renamed. --accept-types lets the nodes that run such a program
now serve it anyway. Renamed fields then read as zero, so save a backup first.`,
	}
	c.RunE = o.Asking(func(ctx context.Context, cluster *client.Client, args []string) error {
		if c.Flags().Changed("auto-split") {
			update.AutoSplit = &autoSplit
		}
		if update == (client.KindUpdate{}) || update.ReplicationFactor == 0 && c.Flags().Changed("replicas") {
			return command.Usage("give the number of replicas with --replicas, at least 1, or give --partitions, --auto-split or --accept-types")
		}
		kind, err := cluster.UpdateKind(ctx, args[0], update)
		if err != nil {
			return err
		}
		return a.Print(kind, func(b *bytes.Buffer) {
			if update.ReplicationFactor != 0 {
				fmt.Fprintf(b, "kind %s has replication factor %d\n", kind.Name, kind.ReplicationFactor)
			}
			if update.Partitions != 0 {
				fmt.Fprintf(b, "kind %s has %s\n", kind.Name, plural.Of(int(kind.Partitions), "partition"))
			}
			if update.AutoSplit != nil {
				fmt.Fprintf(b, "kind %s splits %s\n", kind.Name, whenItSplits(kind.AutoSplit))
			}
			if update.AcceptTypes {
				fmt.Fprintf(b, "kind %s accepts the types of all running nodes\n", kind.Name)
			}
		})
	})
	c.Flags().Uint32Var(&update.ReplicationFactor, "replicas", 0, "replicas of each partition")
	c.Flags().Uint32Var(&update.Partitions, "partitions", 0, "partitions of a resizable kind of ordinary actors")
	c.Flags().BoolVar(&autoSplit, "auto-split", false, "split partitions that are large or busy")
	c.Flags().BoolVar(&update.AcceptTypes, "accept-types", false, "serve the kind with types that misread its stored data")
	return c
}

func (a kindCommands) delete(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Delete a kind that no node runs any more, with the state of all its keys", Args: cobra.ExactArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := c.DeleteKind(ctx, args[0]); err != nil {
				return err
			}
			return a.Print(map[string]string{"deleted": args[0]}, func(b *bytes.Buffer) { fmt.Fprintf(b, "kind %s is deleted\n", args[0]) })
		}),
	}
}
