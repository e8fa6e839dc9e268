package ask

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

type consumerCommands struct{ *command.Program }

func (a consumerCommands) command() *cobra.Command {
	var o command.Connection
	c := o.Group("consumers", "See the consumers of logs, and move their cursors",
		a.list(&o), a.describe(&o), a.reset(&o), a.dead(&o), a.retry(&o), a.drop(&o), a.delete(&o))
	c.Long = c.Short + ".\nApps declare them with consumer.New or consumer.Queue. The commands also work for\nthe consumer groups and share groups of Kafka's clients."
	return c
}

func (a consumerCommands) list(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the consumers and their lags", Args: cobra.NoArgs,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			list, err := c.Consumers(ctx)
			if err != nil {
				return err
			}
			groups, groupsErr := kafkaGroups(ctx, c)
			both := struct {
				*client.Consumers
				KafkaGroups []client.KafkaGroup `json:"kafka_groups,omitempty"`
			}{list, groups}
			return printPartial(a.Program, both, cmp.Or(unknownLag(list.Consumers...), groupsErr, unknownGroupLag(groups...)), func(b *bytes.Buffer) {
				a.summaries(b, list.Consumers, groups)
			})
		}),
	}
}

// summaries writes a table for each sort of reader that there is.
func (a consumerCommands) summaries(b *bytes.Buffer, all []client.Consumer, allGroups []client.KafkaGroup) {
	var consumers, queues []client.Consumer
	for _, c := range all {
		if c.Queue != nil {
			queues = append(queues, c)
		} else {
			consumers = append(consumers, c)
		}
	}
	var groups, shares []client.KafkaGroup
	for _, g := range allGroups {
		if g.Queue != nil {
			shares = append(shares, g)
		} else {
			groups = append(groups, g)
		}
	}
	begin := b.Len()
	table := func(isDue bool, write func()) {
		if isDue && b.Len() > begin {
			b.WriteByte('\n')
		}
		if isDue {
			write()
		}
	}
	table(len(consumers) > 0 || len(all)+len(allGroups) == 0, func() { a.summary(b, consumers...) })
	table(len(queues) > 0, func() { a.queueSummary(b, queues...) })
	table(len(groups) > 0, func() { a.groupSummary(b, groups...) })
	table(len(shares) > 0, func() { a.shareSummary(b, shares...) })
}

func unknownLag(all ...client.Consumer) error {
	for _, c := range all {
		if c.Unknown > 0 || c.Topic == "" {
			return unavailable("the lag of consumer %q isn't known in all partitions: try again", c.Name)
		}
	}
	return nil
}

func (a consumerCommands) summary(b *bytes.Buffer, all ...client.Consumer) {
	t := command.Table{Header: []string{"CONSUMER", "TOPIC", "LAG", "FAILING"}}
	for _, c := range all {
		switch {
		case c.Problem != "":
			t.Row(c.Name, cmp.Or(c.Topic, "?"), "?", "?")
		case c.Unknown > 0:
			t.Row(c.Name, c.Topic, fmt.Sprint("at least ", c.Lag), c.Failing)
		default:
			t.Row(c.Name, c.Topic, c.Lag, c.Failing)
		}
	}
	t.Write(b, a.Color)
	for _, c := range all {
		if c.Problem != "" {
			fmt.Fprintln(b, command.Escape(c.Name+": "+c.Problem))
		}
	}
}

func (a consumerCommands) describe(o *command.Connection) *cobra.Command {
	c := &cobra.Command{Use: "describe NAME", Short: "Show each partition's cursor, lag, node and last error", Args: cobra.ExactArgs(1)}
	c.Long = c.Short + ".\nFor a group of Kafka's clients, show its offsets, lags and members."
	isGroup := kafkaFlag(c)
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		if !*isGroup {
			if err := a.describeConsumer(ctx, c, args[0]); !isRefusal(err) || !isOnlyGroup(ctx, c, args[0]) {
				return err
			}
		}
		return a.describeGroup(ctx, c, args[0])
	})
	return c
}

func (a consumerCommands) describeConsumer(ctx context.Context, c *client.Client, name string) error {
	d, err := c.Consumer(ctx, name)
	if err != nil {
		return err
	}
	return printPartial(a.Program, d, unknownLag(*d), func(b *bytes.Buffer) {
		a.summaries(b, []client.Consumer{*d}, nil)
		if len(d.Partitions) == 0 {
			return
		}
		b.WriteByte('\n')
		if d.Queue != nil {
			a.queueProgress(b, d.Partitions)
		} else {
			a.progress(b, d.Partitions)
		}
	})
}

func (a consumerCommands) progress(b *bytes.Buffer, partitions []client.ConsumerPartition) {
	t := command.Table{Header: []string{"PARTITION", "STATE", "OFFSET", "LAG", "NODE", "LAST ERROR"}}
	for _, p := range partitions {
		var offset, lag, host, failure any = "-", "?", "-", "-"
		if p.Cursor != "" {
			offset = p.Offset
		}
		if p.Lag != nil {
			lag = *p.Lag
		}
		if p.Node != 0 {
			host = p.Node
		}
		if p.ErrorTime != nil {
			failure = p.ErrorTime.Format(time.RFC3339) + " " + cmp.Or(p.Error, "(your token may not read its text)")
		}
		t.Row(p.Partition, string(p.State), offset, lag, host, failure)
	}
	t.Write(b, a.Color)
}

func (a consumerCommands) reset(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "reset NAME [PARTITION]", Short: "Move the cursors of a consumer", Args: cobra.RangeArgs(1, 2),
		Long: `Move a consumer's cursor in one partition or in all, also while it runs. Going
back handles events again, and going forward leaves them out. To get past an
event that keeps failing, name its partition and the offset after it.

A group of Kafka's clients can be reset only while it has no members. Its offsets
move in all topics in which it has some, unless you name one with --topic.`,
	}
	place := c.Flags().String("to", "", "the `PLACE`: start, end, an offset, a time such as\n2026-12-24T18:00Z, or an age such as 2h")
	dryRun := c.Flags().Bool("dry-run", false, "only show where the cursors would go")
	topic := c.Flags().String("topic", "", "the `TOPIC` in which a group of Kafka's clients moves;\nthe group is created if it doesn't exist")
	isGroup := kafkaFlag(c)
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		to, err := parsePlace(*place)
		if err != nil {
			return err
		}
		to.DryRun = *dryRun
		if to.Partitions, err = namedPartitionOr(args, func() ([]uint32, error) { return nil, nil }); err != nil {
			return err
		}
		if !*isGroup && *topic == "" {
			// A reset that a consumer refuses must not go to a group with the same name.
			if err = a.resetConsumer(ctx, c, args[0], to); !isRefusal(err) || !isOnlyGroup(ctx, c, args[0]) {
				return err
			}
		}
		return a.resetGroup(ctx, c, args[0], client.ResetKafkaGroup{Topic: *topic, To: to})
	})
	return c
}

const dryReset = "this was a dry run, so no cursor has moved\n"

func (a consumerCommands) resetConsumer(ctx context.Context, c *client.Client, name string, to client.ResetConsumer) error {
	result, err := c.ResetConsumer(ctx, name, to)
	if err != nil {
		return err
	}
	return a.Print(result, func(b *bytes.Buffer) {
		t := command.Table{Header: []string{"PARTITION", "FROM", "TO"}}
		for _, m := range result.Moves {
			t.Row(m.Partition, m.From, m.To)
		}
		t.Write(b, a.Color)
		if result.DryRun {
			b.WriteString(dryReset)
		}
	})
}

func parsePlace(text string) (client.ResetConsumer, error) {
	if text == "start" || text == "end" {
		return client.ResetConsumer{Start: text == "start", End: text == "end"}, nil
	}
	if offset, err := strconv.ParseUint(text, 10, 64); err == nil {
		return client.ResetConsumer{Offset: &offset}, nil
	}
	now := time.Now()
	if at, err := spelling.LocalTime(text, now); err == nil && text != "" && !at.After(now) {
		return client.ResetConsumer{Time: &at}, nil
	}
	return client.ResetConsumer{}, command.Usage("--to is %.50q, want start, end, an offset, a time in the past such as 2026-12-24T18:00Z, or an age such as 2h", text)
}
