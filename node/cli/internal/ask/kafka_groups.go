package ask

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func kafkaFlag(c *cobra.Command) *bool {
	return c.Flags().Bool("kafka", false, "NAME is a group of Kafka's clients, even if a consumer\nhas the same name")
}

func kafkaGroups(ctx context.Context, c *client.Client) ([]client.KafkaGroup, error) {
	list, err := c.KafkaGroups(ctx)
	if err != nil {
		return nil, err
	}
	return list.Groups, nil
}

// isRefusal reports whether an error may mean that a name is not that of a consumer or a group.
func isRefusal(err error) bool {
	return errors.Is(err, client.CodeNotFound) || errors.Is(err, client.CodeInvalid)
}

// isOnlyGroup reports whether no consumer has a name, while a group of Kafka's clients may have it.
func isOnlyGroup(ctx context.Context, c *client.Client, name string) bool {
	if _, err := c.Consumer(ctx, name); !isRefusal(err) {
		return false
	}
	_, err := c.KafkaGroup(ctx, name)
	return !isRefusal(err)
}

func unknownGroupLag(groups ...client.KafkaGroup) error {
	for _, g := range groups {
		if g.Unknown > g.Uncommitted || g.Problem != "" {
			return unavailable("the lag of group %q isn't known in all partitions: try again", g.Name)
		}
	}
	return nil
}

func (a consumerCommands) groupSummary(b *bytes.Buffer, groups ...client.KafkaGroup) {
	t := command.Table{Header: []string{"KAFKA GROUP", "STATE", "MEMBERS", "LAG", "TOPICS"}}
	for _, g := range groups {
		lag, topics := fmt.Sprint(g.Lag), cmp.Or(strings.Join(g.Topics, ","), "-")
		switch {
		case g.Problem != "":
			lag, topics = "?", "?"
		case g.Lag == 0 && (g.Uncommitted > 0 || g.MemberCount > 0 && len(g.Topics) == 0):
			lag = "?"
		case g.Unknown > 0:
			lag = "at least " + lag
		}
		state := command.Cell{Text: g.State}
		if !g.StalledSince.IsZero() {
			state = command.Cell{Text: g.State + ", stalled", Color: command.Red}
		}
		t.Row(g.Name, state, g.MemberCount, lag, topics)
	}
	t.Write(b, a.Color)
	for _, g := range groups {
		if text := cmp.Or(g.Problem, g.Stopped); text != "" {
			fmt.Fprintln(b, command.Escape(g.Name+": "+text))
		} else if g.Uncommitted > 0 {
			fmt.Fprintf(b, "%s: it has committed nothing yet in %s with records: %s\n",
				command.Escape(g.Name), plural.Of(g.Uncommitted, "partition"), uncommittedPartitions(&g))
		}
		if !g.StalledSince.IsZero() {
			fmt.Fprintf(b, "%s: its lag grows, and it has committed nothing since %s\n",
				command.Escape(g.Name), cmp.Or(g.LastCommit, g.StalledSince).Format(time.RFC3339))
		}
	}
}

// uncommittedPartitions names the first few.
func uncommittedPartitions(g *client.KafkaGroup) string {
	const most = 10
	var names []string
	for _, t := range g.TopicLags {
		for _, partition := range t.FirstUncommitted {
			names = append(names, fmt.Sprintf("%s/%d", t.Topic, partition))
		}
	}
	names = names[:min(len(names), most)]
	if len(names) < g.Uncommitted {
		names = append(names, "...")
	}
	return strings.Join(names, ", ")
}

func numberOr(n *uint64, otherwise string) string {
	if n == nil {
		return otherwise
	}
	return fmt.Sprint(*n)
}

func (a consumerCommands) describeGroup(ctx context.Context, c *client.Client, name string) error {
	g, err := c.KafkaGroup(ctx, name)
	if err != nil {
		return err
	}
	return printPartial(a.Program, g, unknownGroupLag(*g), func(b *bytes.Buffer) {
		a.summaries(b, nil, []client.KafkaGroup{*g})
		if len(g.Members) > 0 {
			t := command.Table{Header: []string{"MEMBER", "INSTANCE", "HOST", "CLIENT"}}
			for _, m := range g.Members {
				t.Row(m.ID, cmp.Or(m.Instance, "-"), m.Host, cmp.Or(m.Client, "-"))
			}
			b.WriteByte('\n')
			t.Write(b, a.Color)
		}
		if len(g.Partitions) > 0 && g.Queue != nil {
			b.WriteByte('\n')
			a.shareProgress(b, g.Partitions)
		} else if len(g.Partitions) > 0 {
			t := command.Table{Header: []string{"TOPIC", "PARTITION", "OFFSET", "LAG", "MEMBER"}}
			for _, p := range g.Partitions {
				lag := "-"
				if p.Offset != nil {
					lag = numberOr(p.Lag, "?")
				}
				t.Row(p.Topic, p.Partition, numberOr(p.Offset, "-"), lag, cmp.Or(p.Member, "-"))
			}
			b.WriteByte('\n')
			t.Write(b, a.Color)
		}
	})
}

func (a consumerCommands) resetGroup(ctx context.Context, c *client.Client, name string, r client.ResetKafkaGroup) error {
	result, err := c.ResetKafkaGroup(ctx, name, r)
	if err != nil {
		return err
	}
	return a.Print(result, func(b *bytes.Buffer) {
		t := command.Table{Header: []string{"TOPIC", "PARTITION", "FROM", "TO"}}
		for _, m := range result.Moves {
			t.Row(m.Topic, m.Partition, numberOr(m.From, "-"), m.To)
		}
		t.Write(b, a.Color)
		if result.DryRun {
			b.WriteString(dryReset)
		}
	})
}
