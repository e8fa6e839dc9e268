package ask

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// queueRow is a queue of the app or a share group, or one of their partitions.
type queueRow struct {
	// labels are the first cells of the row.
	labels     []any
	name       string
	unfinished string
	problem    string
	*client.QueueFigures
}

func lagText(lag uint64, unknown int, problem string) string {
	switch {
	case problem != "":
		return "?"
	case unknown > 0:
		return fmt.Sprint("at least ", lag)
	}
	return fmt.Sprint(lag)
}

func (a consumerCommands) queueTable(b *bytes.Buffer, labels []string, rows []queueRow) {
	t := command.Table{Header: append(labels, "UNFINISHED", "LOCKED", "DEAD", "OLDEST")}
	for _, r := range rows {
		oldest := "-"
		if !r.Oldest.IsZero() {
			oldest = max(time.Since(r.Oldest), 0).Round(time.Second).String()
		}
		if r.problem != "" {
			t.Row(append(r.labels, "?", "?", "?", "?")...)
		} else {
			t.Row(append(r.labels, r.unfinished, r.Locked, r.Dead, oldest)...)
		}
	}
	t.Write(b, a.Color)
	for _, r := range rows {
		say := func(isDue bool, text string) {
			if isDue && r.name != "" {
				fmt.Fprintln(b, command.Escape(r.name+": "+text))
			}
		}
		say(r.problem != "", r.problem)
		say(r.Stopped != "", "it has stopped in "+r.Stopped)
		say(r.CopyFailure != "", "its dead records can't be moved to "+r.CopyFailure)
		say(r.Lost > 0, fmt.Sprintf(`its log has removed %s that no worker had accepted; "consumers drop" clears this note`,
			plural.Of(int(r.Lost), "record")))
	}
}

func (a consumerCommands) queueSummary(b *bytes.Buffer, queues ...client.Consumer) {
	var rows []queueRow
	for _, q := range queues {
		rows = append(rows, queueRow{[]any{q.Name, cmp.Or(q.Topic, "?")}, q.Name, lagText(q.Lag, q.Unknown, q.Problem), q.Problem, q.Queue})
	}
	a.queueTable(b, []string{"QUEUE", "TOPIC"}, rows)
}

func (a consumerCommands) shareSummary(b *bytes.Buffer, groups ...client.KafkaGroup) {
	var rows []queueRow
	for _, g := range groups {
		labels := []any{g.Name, g.MemberCount, cmp.Or(strings.Join(g.Topics, ","), "-")}
		rows = append(rows, queueRow{labels, g.Name, lagText(g.Lag, g.Unknown, g.Problem), g.Problem, g.Queue})
	}
	a.queueTable(b, []string{"SHARE GROUP", "MEMBERS", "TOPICS"}, rows)
}

func (a consumerCommands) queueProgress(b *bytes.Buffer, partitions []client.ConsumerPartition) {
	var rows []queueRow
	for _, p := range partitions {
		labels := []any{p.Partition, string(p.State), p.Offset}
		rows = append(rows, queueRow{labels: labels, unfinished: numberOr(p.Lag, "?"), QueueFigures: p.Queue})
	}
	a.queueTable(b, []string{"PARTITION", "STATE", "OFFSET"}, rows)
}

func (a consumerCommands) shareProgress(b *bytes.Buffer, partitions []client.KafkaGroupPartition) {
	var rows []queueRow
	for _, p := range partitions {
		labels := []any{p.Topic, p.Partition, numberOr(p.Offset, "-")}
		rows = append(rows, queueRow{labels: labels, unfinished: numberOr(p.Lag, "?"), QueueFigures: p.Queue})
	}
	a.queueTable(b, []string{"TOPIC", "PARTITION", "OFFSET"}, rows)
}

// isShareGroup reports whether a command about dead records means a group of Kafka's clients.
func isShareGroup(ctx context.Context, c *client.Client, name string, isForced bool) bool {
	return isForced || isOnlyGroup(ctx, c, name)
}

// deadRecord is an element of the output of "consumers dead".
type deadRecord struct {
	client.DeadRecord
	Record *client.Record `json:"record,omitempty"`
}

func (a consumerCommands) dead(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "dead NAME", Short: "List the dead records of a queue or share group", Args: cobra.ExactArgs(1),
		Long: `List the records that a queue or a share group no longer delivers, because they
were rejected or have used up their attempts. They are still in their logs.`,
	}
	withValues := c.Flags().Bool("values", false, "also read each record, which needs the right to consume")
	isGroup := kafkaFlag(c)
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		list := c.QueueDead
		if isShareGroup(ctx, c, args[0], *isGroup) {
			list = c.ShareGroupDead
		}
		all := []deadRecord{}
		for from := ""; ; {
			page, err := list(ctx, args[0], from)
			if err != nil {
				return err
			}
			for _, r := range page.Records {
				all = append(all, deadRecord{DeadRecord: r})
			}
			from = page.Next
			if from == "" {
				break
			}
		}
		if *withValues {
			if err := addValues(ctx, c, all); err != nil {
				return err
			}
		}
		return a.Print(map[string]any{"records": all}, func(b *bytes.Buffer) { a.deadTable(b, all, *withValues) })
	})
	return c
}

// addValues reads the records from their logs, with one read for each run of neighbours, and a few reads at a time.
func addValues(ctx context.Context, c *client.Client, all []deadRecord) error {
	const maxGap, readsAtOnce = 32, 4
	var runs [][]deadRecord
	for first, i := 0, 1; i <= len(all); i++ {
		last := &all[i-1]
		if i == len(all) || all[i].Topic != last.Topic || all[i].Partition != last.Partition || all[i].Offset-last.Offset > maxGap {
			runs = append(runs, all[first:i])
			first = i
		}
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	fanout.Wait(len(runs), readsAtOnce, func(i int) error {
		err := ctx.Err()
		if err == nil {
			err = readRun(ctx, c, runs[i])
		}
		if err != nil {
			fail(err) // only the first counts
		}
		return err
	})
	return context.Cause(ctx)
}

// readRun fills in dead records of one partition, which are in the order of their offsets. It skips those that the log lacks.
func readRun(ctx context.Context, c *client.Client, run []deadRecord) error {
	topic := run[0].Topic
	query := client.RecordQuery{Partition: &run[0].Partition, Offset: &run[0].Offset, Whole: true}
	for len(run) > 0 {
		query.Limit = int(min(run[len(run)-1].Offset-run[0].Offset+1, client.MaxRecords))
		page, err := c.ReadRecords(ctx, topic, query)
		if failure, ok := errors.AsType[*client.Error](err); ok && failure.Reason == client.ReasonBeyondEnd {
			return nil // a loss has cut the log before this offset
		} else if err != nil {
			return err
		}
		if i := slices.IndexFunc(page.Skipped, func(s client.SkippedRecords) bool { return s.Unavailable }); i >= 0 {
			return unavailable("partition %d of topic %q can't be read: %s", page.Skipped[i].Partition, topic, page.Skipped[i].Why)
		}
		for _, record := range page.Records {
			for ; len(run) > 0 && run[0].Offset <= record.Offset; run = run[1:] {
				if run[0].Offset == record.Offset {
					run[0].Record = &record
				}
			}
		}
		if page.Next == "" {
			break
		}
		query = client.RecordQuery{Cursor: page.Next, Whole: true}
	}
	return nil
}

func (a consumerCommands) deadTable(b *bytes.Buffer, all []deadRecord, withValues bool) {
	const maxShownBytes = 200
	t := command.Table{Header: []string{"TOPIC", "PARTITION", "OFFSET", "ATTEMPTS", "REASON", "ERROR"}}
	if withValues {
		t.Header = append(t.Header, "VALUE")
	}
	for _, r := range all {
		cells := []any{r.Topic, r.Partition, r.Offset, r.Attempts, r.Reason, cmp.Or(r.Error, "-")}
		switch {
		case !withValues:
		case r.Record == nil:
			cells = append(cells, "(no longer in the log)")
		default:
			value := r.Record.ValueBytes()
			cells = append(cells, shownBytes(value[:min(len(value), maxShownBytes)]))
		}
		t.Row(cells...)
	}
	t.Write(b, a.Color)
}

func (a consumerCommands) retry(o *command.Connection) *cobra.Command {
	return a.decide(o, client.DecideDead{Retry: true}, "retried", &cobra.Command{
		Use: "retry NAME [PARTITION [OFFSET...]]", Short: "Deliver dead records of a queue or share group again",
		Long: `Give dead records of a queue or a share group all their attempts again. Without a
partition or offsets, this applies to all of them.`,
	})
}

func (a consumerCommands) drop(o *command.Connection) *cobra.Command {
	return a.decide(o, client.DecideDead{Drop: true}, "dropped", &cobra.Command{
		Use: "drop NAME [PARTITION [OFFSET...]]", Short: "Give up dead records of a queue or share group",
		Long: `Remove dead records from the list of a queue or a share group, so that no worker
ever gets them. Without a partition or offsets, this applies to all of them.
Without offsets, it also clears the count of records that the log has removed
before a worker accepted them.`,
	})
}

func (a consumerCommands) decide(o *command.Connection, action client.DecideDead, done string, c *cobra.Command) *cobra.Command {
	c.Args = cobra.MinimumNArgs(1)
	topic := c.Flags().String("topic", "", "only the records of this `TOPIC` of a share group")
	isGroup := kafkaFlag(c)
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		d := action
		d.Topic = *topic
		if len(args) > 1 {
			partition, err := parsePartition(args[1])
			if err != nil {
				return err
			}
			d.Partition = &partition
		}
		for _, text := range args[min(len(args), 2):] {
			offset, err := strconv.ParseUint(text, 10, 64)
			if err != nil {
				return command.Usage("the offset is %.50q, want a number", text)
			}
			d.Offsets = append(d.Offsets, offset)
		}
		decide := c.DecideQueueDead
		if isShareGroup(ctx, c, args[0], *isGroup) {
			decide = c.DecideShareGroupDead
		}
		result, err := decide(ctx, args[0], d)
		if err != nil {
			return err
		}
		if named := len(slices.Compact(slices.Sorted(slices.Values(d.Offsets)))); named > int(result.Records) {
			_, _ = fmt.Fprintf(a.Err, "warning: there was no dead record at %d of the %d offsets\n", named-int(result.Records), named)
		}
		return a.PrintLine(result, done+" "+plural.Of(int(result.Records), "record"))
	})
	return c
}
