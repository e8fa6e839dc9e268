package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// describedTopic is the output of "topics describe".
type describedTopic struct {
	*client.Topic
	Log *client.TopicLog `json:"log,omitempty"`
}

// listedTopics is the output of "topics list".
type listedTopics struct {
	client.Topics
	Logs *client.Logs `json:"logs,omitempty"`
}

// warnOfMissingLogs lets a command go on without the figures of logs.
func (a topicCommands) warnOfMissingLogs(err error) {
	_, _ = fmt.Fprintln(a.Err, "warning: the sizes of logs are unknown:", command.Escape(err.Error()))
}

// logOf returns nil if no node reports a log of the topic.
func (a topicCommands) logOf(ctx context.Context, c *client.Client, topic *client.Topic) *client.TopicLog {
	if !topic.Tracked {
		return nil
	}
	log, err := c.TopicLog(ctx, topic.Name)
	if err != nil {
		a.warnOfMissingLogs(err)
	}
	if err != nil || len(log.Partitions) == 0 {
		return nil
	}
	return log
}

// logsOf returns nil if none of the topics, which have a prefix, is a log.
func (a topicCommands) logsOf(ctx context.Context, c *client.Client, topics []client.Topic, prefix string) *client.Logs {
	if !slices.ContainsFunc(topics, func(t client.Topic) bool { return t.Tracked }) {
		return nil
	}
	all, p := &client.Logs{}, newPager[client.LogSummary](0)
	for p.needsPage() {
		page, err := c.Logs(ctx, client.ListOptions{Prefix: prefix, After: p.last.Name})
		if errors.Is(err, client.CodeForbidden) { // a team's token lists its topics without their sizes
			return nil
		}
		if err != nil {
			a.warnOfMissingLogs(err)
			return nil
		}
		p.add(page.Topics, page.More)
		all.Disks, all.Unanswered = page.Disks, append(all.Unanswered, page.Unanswered...)
	}
	if len(p.rows) == 0 {
		return nil
	}
	slices.Sort(all.Unanswered)
	all.Topics, all.Unanswered = p.rows, slices.Compact(all.Unanswered)
	return all
}

func (a topicCommands) listTable(b *bytes.Buffer, all listedTopics) {
	t := command.Table{Header: []string{"TOPIC", "PARTITIONS", "REPLICATION", "ID", "TRACKED"}}
	sizes := map[string]string{}
	if all.Logs != nil {
		t.Header = append(t.Header, "SIZE")
		for _, log := range all.Logs.Topics {
			sizes[log.ID] = plural.Bytes(log.Bytes)
		}
	}
	for _, topic := range all.Topics.Topics {
		row := []any{topic.Name, len(topic.Partitions), topic.ReplicationFactor, topic.ID, topic.Tracked, orDash(sizes[topic.ID])}
		t.Row(row[:len(t.Header)]...)
	}
	t.Write(b, a.Color)
	if all.Logs != nil && len(all.Logs.Unanswered) > 0 {
		_, _ = fmt.Fprintf(a.Err, "warning: the sizes leave out %s, which didn't answer\n", plural.Nodes(all.Logs.Unanswered))
	}
}

func (a topicCommands) logTable(b *bytes.Buffer, d describedTopic) {
	if d.Log == nil {
		return
	}
	t := command.Table{Header: []string{"PARTITION", "START", "END", "SIZE", "OLDEST", "NODE:LAG", "NOTES"}}
	byNumber := map[uint32]client.PartitionLog{}
	for _, p := range d.Log.Partitions {
		byNumber[p.Partition] = p
	}
	for i := range d.Partitions {
		assigned := &d.Partitions[i]
		p, known := byNumber[assigned.Partition]
		if !known {
			t.Row(assigned.Partition, "-", "-", "-", "-", "-", "no replica has answered")
			continue
		}
		oldest := "-"
		if !p.Oldest.IsZero() {
			oldest = p.Oldest.Format(time.RFC3339)
		}
		t.Row(p.Partition, p.Start, p.End, plural.Bytes(p.Bytes), oldest, lagsOf(p, assigned.Replicas), orDash(logNotes(p, assigned)))
	}
	b.WriteByte('\n')
	t.Write(b, a.Color)
	a.cleaningTable(b, d)
}

func lagsOf(p client.PartitionLog, nodes []uint64) string {
	var lags []string
	for _, node := range slices.Sorted(slices.Values(nodes)) {
		lag := "unknown"
		if i := slices.IndexFunc(p.Replicas, func(r client.LogReplica) bool { return r.Node == node }); i >= 0 {
			lag = fmt.Sprint(p.Replicas[i].Lag)
		}
		lags = append(lags, fmt.Sprintf("%d:%s", node, lag))
	}
	return strings.Join(lags, ",")
}

func logNotes(p client.PartitionLog, assigned *client.Partition) string {
	var notes []string
	note := func(applies bool, format string, args ...any) {
		if text := fmt.Sprintf(format, args...); applies && !slices.Contains(notes, text) {
			notes = append(notes, text)
		}
	}
	note(!slices.ContainsFunc(p.Replicas, func(r client.LogReplica) bool { return r.Leads }), "no leader has answered, so it may end later")
	var full []uint64
	for _, r := range p.Replicas {
		if r.Full {
			full = append(full, r.Node)
		}
		arrives := assigned.Move != nil && slices.Contains(assigned.Move.To, r.Node) && !slices.Contains(assigned.ISR, r.Node)
		note(arrives && r.Bytes >= 0, "node %d has copied %s", r.Node, plural.Bytes(r.Bytes))
		note(r.Damaged, "damaged on node %d", r.Node)
		note(r.ExpiryWaits, "log.max_age waits for the clocks")
		for _, g := range r.Gaps {
			offsets := plural.Offsets(g.From, g.To)
			note(g.Accepted, "%s given up", offsets)
			note(!g.Accepted && g.Lost, "%s lost", offsets)
			note(!g.Accepted && !g.Lost, "node %d can't read %s", r.Node, offsets)
		}
	}
	note(len(full) > 0, "no room on %s", plural.Nodes(full))
	return strings.Join(notes, "; ")
}

func (a topicCommands) trim(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "trim NAME [PARTITION]", Short: "Remove the oldest events of a log", Args: cobra.RangeArgs(1, 2), ValidArgsFunction: o.CompleteTopics,
		Long: `Remove the oldest events of a replicated log for good, from one partition or
from all. This also works when the disks are full. No reader gets the events
any more. If the offset lies inside an append, all of that append stays on the
disks and in backups until a trim or the retention passes its end.
If a consumer or a Kafka group hasn't handled the events, or that is unknown, the
command names them and removes nothing until you add --accept-loss.

To keep a log small from now on, set log.max_age or log.max_bytes with "topics
update".`,
	}
	flags := c.Flags()
	before := flags.String("before", "", "remove the events before a `TIME`, such as\n2026-12-24T18:00Z, or older than an age, such as 7d")
	offset := flags.Uint64("offset", 0, "remove one partition's events before this offset")
	all := flags.Bool("all", false, "remove all events")
	dryRun := flags.Bool("dry-run", false, "only show what would be removed")
	acceptsLoss := flags.Bool("accept-loss", false, acceptUnreadHelp)
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		trim := client.TrimLog{All: *all, DryRun: *dryRun}
		switch byTime, byOffset := flags.Changed("before"), flags.Changed("offset"); {
		case byTime && byOffset, *all == (byTime || byOffset):
			return command.Usage("give exactly one of --before, --offset and --all")
		case byOffset && len(args) == 1:
			return command.Usage("PARTITION is missing: each partition has offsets of its own")
		case byOffset:
			trim.Offset = offset
		case byTime:
			now := time.Now()
			at, err := spelling.LocalTime(*before, now)
			if err != nil || !at.Before(now) {
				return command.Usage("--before is %.50q, want a time in the past such as 2026-12-24T18:00Z, or an age such as 7d", *before)
			}
			trim.Before = &at
		}
		return a.trimPartitions(ctx, c, args, trim, *acceptsLoss)
	})
	return c
}

// trimPartitions leaves the partitions without a leader for the end, so that they don't keep the others from freeing room.
func (a topicCommands) trimPartitions(ctx context.Context, c *client.Client, args []string, trim client.TrimLog, acceptsLoss bool) error {
	partitions, err := namedPartitionOr(args, func() (led []uint32, _ error) {
		t, err := c.Topic(ctx, args[0])
		if err != nil {
			return nil, err
		}
		var offline []uint32
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.Leader != 0 {
				led = append(led, p.Partition)
			} else {
				offline = append(offline, p.Partition)
			}
		}
		return append(led, offline...), nil
	})
	if err != nil {
		return err
	}
	readers := a.readersOf(ctx, c, args[0]) // before any of them skips the removed events
	if !trim.DryRun && !acceptsLoss {
		if err := checkTrim(ctx, c, args[0], partitions, trim, readers); err != nil {
			return err
		}
	}
	var results []*client.LogTrimmed
	t := command.Table{Header: []string{"TOPIC", "PARTITION", "START", "REMOVED"}}
	for i, partition := range partitions {
		result, err := c.TrimLog(ctx, args[0], partition, trim)
		if err != nil && trim.DryRun {
			return err
		}
		if err != nil {
			return partlyDone(i, len(partitions), err)
		}
		if trim.Offset != nil && result.Start < *trim.Offset {
			return fmt.Errorf("the events from offset %d up to %d can still be read, because this log removes only whole appends: "+
				"an own storage always does, and any log until all nodes are upgraded", result.Start, *trim.Offset)
		}
		results = append(results, result)
		t.Row(args[0], partition, result.Start, result.Removed)
	}
	readers.report(func(consumer *client.Consumer) uint64 { return unhandledAmong(results, consumer) })
	return a.Print(map[string]any{"name": args[0], "partitions": results, "dry_run": trim.DryRun}, func(b *bytes.Buffer) {
		t.Write(b, a.Color)
		if trim.DryRun {
			b.WriteString("this was a dry run, so nothing was removed\n")
		}
	})
}

func (a topicCommands) acceptLoss(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "accept-loss NAME [PARTITION]", Short: "Give up events that no replica can read", Args: cobra.RangeArgs(1, 2), ValidArgsFunction: o.CompleteTopics,
		Long: `Give up the events of a replicated log that are damaged in all copies, which
ends the finding topic_events_lost. "topics describe" shows their offsets. All
other events stay, and readers are still told of the gap. Without PARTITION, the
loss is accepted in all partitions that have one. The same goes for the events
that a topic's archive has lost, and the finding archive_damaged.

In a compacted topic, the loss can be the last values of keys of any age, or
tombstones, whose keys then return.

For a partition that has no leader, see "topics elect".`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			partitions, err := namedPartitionOr(args, func() ([]uint32, error) { return partitionsWithLoss(ctx, c, args[0]) })
			if err != nil {
				return err
			}
			for i, partition := range partitions {
				if err := c.AcceptLostEvents(ctx, args[0], partition); err != nil {
					return partlyDone(i, len(partitions), err)
				}
			}
			return a.Print(map[string]any{"name": args[0], "partitions": partitions}, func(b *bytes.Buffer) {
				fmt.Fprintf(b, "the lost events in %s of topic %s are given up\n", plural.Of(len(partitions), "partition"), args[0])
			})
		}),
	}
}

func partitionsWithLoss(ctx context.Context, c *client.Client, name string) (partitions []uint32, _ error) {
	log, err := c.TopicLog(ctx, name)
	if err != nil {
		return nil, err
	}
	hasLoss := func(r client.LogReplica) bool {
		return r.Cleaning != nil && r.Cleaning.Incomplete || slices.ContainsFunc(r.Gaps, func(g client.LogGap) bool { return g.Lost && !g.Accepted })
	}
	inArchive := damagedArchives(ctx, c, name)
	for _, p := range log.Partitions {
		if slices.ContainsFunc(p.Replicas, hasLoss) || slices.Contains(inArchive, p.Partition) {
			partitions = append(partitions, p.Partition)
		}
	}
	if len(partitions) == 0 {
		return nil, &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("no replica of topic %q reports lost events, so there is no loss to accept; an offline partition needs topics elect --accept-loss", name)}
	}
	return partitions, nil
}

// namedPartitionOr returns the partition that follows the topic's name in args, if there is one.
func namedPartitionOr(args []string, otherwise func() ([]uint32, error)) ([]uint32, error) {
	if len(args) == 1 {
		return otherwise()
	}
	partition, err := parsePartition(args[1])
	return []uint32{partition}, err
}

func partlyDone(done, total int, err error) error {
	if done == 0 {
		return err
	}
	return fmt.Errorf("%d of %d partitions are done, so repeat the command for the others: %w", done, total, err)
}
