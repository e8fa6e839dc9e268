package ask

import (
	"bytes"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func (a kindCommands) split(o *command.Connection) *cobra.Command {
	var split client.KindSplit
	var partition uint32
	c := &cobra.Command{
		Use: "split NAME", Short: "Split partitions of a durable kind while it runs", Args: cobra.ExactArgs(1),
		Long: `Split partitions of a durable kind while it runs. Without a flag their number
doubles, unless the kind is still splitting. The command returns at once; "wait"
returns when the splits have finished. --stop cancels those that have not, and
their keys stay where they are. A split that has finished can't be undone.`,
	}
	c.RunE = o.Asking(func(ctx context.Context, cluster *client.Client, args []string) error {
		if c.Flags().Changed("partition") {
			split.Partition = &partition
		}
		if c.Flags().Changed("to") && split.To == 0 {
			return command.Usage("--to is 0, want at least 1")
		}
		kind, err := cluster.SplitKind(ctx, args[0], split)
		if err != nil {
			return err
		}
		return a.Print(kind, func(b *bytes.Buffer) {
			fmt.Fprintf(b, "kind %s has %s to go\n", kind.Name, plural.Of(kind.Splitting, "split"))
			if split.Stop && kind.Splitting > 0 {
				b.WriteString("They are cancelled as soon as their partitions answer.\n")
			}
			if split.Stop && kind.AutoSplit {
				fmt.Fprintf(b, "It splits again %s, unless you run \"kinds update %s --auto-split=false\".\n", whenItSplits(true), kind.Name)
			}
		})
	})
	c.Flags().Uint32Var(&split.To, "to", 0, "split until the kind has so many partitions")
	c.Flags().Uint32Var(&partition, "partition", 0, "split only this partition")
	c.Flags().BoolVar(&split.Stop, "stop", false, "cancel the splits that have not finished")
	c.MarkFlagsMutuallyExclusive("to", "partition", "stop")
	return c
}

func whenItSplits(auto bool) string {
	if auto {
		return "when a partition is large or busy"
	}
	return "only when an operator asks"
}

// describeSplits adds why the partitions of a kind were split off, if any was.
func (a kindCommands) describeSplits(b *bytes.Buffer, kind *client.Kind) {
	t, found := command.Table{Header: []string{"SPLIT OFF", "KEYS", "WHY"}}, false
	for _, p := range kind.PartitionList {
		if p.SplitReason == "" {
			continue
		}
		keys := command.Cell{Text: fmt.Sprintf("1/%d", p.Modulus)}
		if p.Filling {
			keys = command.Cell{Text: "being copied", Color: command.Yellow}
		}
		t.Row(p.Partition, keys, p.SplitReason)
		found = true
	}
	if found {
		b.WriteByte('\n')
		t.Write(b, a.Color)
	}
	if kind.AutoSplit {
		fmt.Fprintf(b, "\nThe kind splits %s.\n", whenItSplits(true))
	}
}

// splitTable adds the splits of a plan.
func (a program) splitTable(b *bytes.Buffer, splits []client.Split) {
	if len(splits) == 0 {
		return
	}
	t := command.Table{Header: []string{"KIND", "PARTITION", "SPLITS OFF", "STATE", "REASON"}}
	for _, s := range splits {
		state := "next"
		if s.Begun {
			state = "copying"
		}
		t.Row(s.Kind, s.Partition, s.Child, state, s.Reason)
	}
	b.WriteByte('\n')
	t.Write(b, a.Color)
}
