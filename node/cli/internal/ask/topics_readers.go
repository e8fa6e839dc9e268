package ask

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

const (
	// consumersTimeout keeps consumers that don't answer from holding up an operator who has to make room.
	consumersTimeout = 5 * time.Second

	acceptUnreadHelp = "also remove events that a consumer or a Kafka\ngroup hasn't handled"
)

// readers has the consumers and the Kafka groups of a topic, for a command that is about to remove events.
type readers struct {
	warnings io.Writer
	known    []*client.Consumer
	// hasDoubts means that there may be further readers, or that it is unknown how far one has got.
	hasDoubts bool
	// report sets these, if a reader that would miss events has some that it is yet to get, or has dead ones.
	hasLag, hasDead bool
}

// refusal follows a report that has found unhandled events.
func (r *readers) refusal(topic string) error {
	var steps []string
	if r.hasLag || r.hasDoubts || !r.hasDead {
		steps = append(steps, "let its consumers catch up")
	}
	if r.hasDead {
		steps = append(steps, `use "rivven-node consumers retry" or "drop" for the dead records`)
	}
	return command.Usage("nothing was removed, because topic %q may have events that are still to be handled: %s, or add --accept-loss",
		topic, strings.Join(steps, " and "))
}

// readersOf warns of what it can't find out.
func (a topicCommands) readersOf(ctx context.Context, c *client.Client, topic string) *readers {
	ctx, cancel := context.WithTimeout(ctx, consumersTimeout)
	defer cancel()
	r := &readers{warnings: a.Err}
	list, err := c.Consumers(ctx)
	if err != nil {
		r.doubt("whether consumers have handled the events: %s", command.Escape(err.Error()))
		return r
	}
	r.addConsumers(ctx, c, topic, list.Consumers)
	r.addGroups(ctx, c, topic)
	return r
}

func (r *readers) doubt(format string, args ...any) {
	r.hasDoubts = true
	_, _ = fmt.Fprintf(r.warnings, "warning: it is unknown "+format+"\n", args...)
}

func (r *readers) addConsumers(ctx context.Context, c *client.Client, topic string, all []client.Consumer) {
	for _, listed := range all {
		if listed.Topic != topic && listed.Topic != "" {
			continue
		}
		consumer, err := c.Consumer(ctx, listed.Name)
		if err != nil || consumer.Problem != "" || consumer.Unknown > 0 || consumer.Queue != nil && consumer.Queue.Stopped != "" {
			r.doubt("how far consumer %q has got in some partitions", listed.Name)
		}
		if err == nil && consumer.Topic == topic {
			r.known = append(r.known, consumer)
		}
	}
}

// addGroups describes the groups of Kafka's clients as if they were consumers of only one topic.
func (r *readers) addGroups(ctx context.Context, c *client.Client, topic string) {
	groups, err := kafkaGroups(ctx, c)
	if err != nil {
		r.doubt("whether Kafka's groups have handled the events: %s", command.Escape(err.Error()))
	}
	for _, listed := range groups {
		if !slices.Contains(listed.Topics, topic) && listed.Problem == "" {
			continue
		}
		group, err := c.KafkaGroup(ctx, listed.Name)
		if err != nil || isInDoubt(group, topic) {
			r.doubt("how far group %q has got in some partitions", listed.Name)
		}
		if err == nil {
			r.known = append(r.known, asConsumerOf(topic, group))
		}
	}
}

// isInDoubt reports whether a group's lag in a topic is unknown. A stopped group's lag leaves out what it would skip.
func isInDoubt(group *client.KafkaGroup, topic string) bool {
	return slices.ContainsFunc(group.Partitions, func(p client.KafkaGroupPartition) bool {
		isStopped := group.Stopped != "" || p.Queue != nil && p.Queue.Stopped != ""
		return p.Topic == topic && (isStopped || group.Unknown > 0 && p.Lag == nil)
	})
}

// report names each reader that would miss events, and reports whether it is certain that none would.
func (r *readers) report(missed func(*client.Consumer) uint64) (isRead bool) {
	isRead = !r.hasDoubts
	for _, consumer := range r.known {
		events := missed(consumer)
		if events == 0 {
			continue
		}
		isRead = false
		line := fmt.Sprintf("warning: consumer %q hasn't handled %s that this removes", consumer.Name, plural.Of(int(events), "event"))
		if dead := unhandledIn(consumer) - consumer.Lag; dead > 0 {
			r.hasDead = true
			line += "; it has " + plural.Of(int(dead), "dead record")
		}
		r.hasLag = r.hasLag || consumer.Lag > 0
		_, _ = fmt.Fprintln(r.warnings, line)
	}
	return isRead
}

func asConsumerOf(topic string, group *client.KafkaGroup) *client.Consumer {
	consumer := &client.Consumer{Name: group.Name}
	for _, p := range group.Partitions {
		if p.Topic != topic || p.Offset == nil && p.Queue == nil {
			continue
		}
		row := client.ConsumerPartition{Partition: p.Partition, Lag: p.Lag, Queue: p.Queue}
		if p.Offset != nil {
			row.Cursor, row.Offset = "committed", *p.Offset
		}
		consumer.Partitions = append(consumer.Partitions, row)
		if p.Lag != nil {
			consumer.Lag += *p.Lag
		}
	}
	return consumer
}

// unhandledIn counts all events that a consumer hasn't handled. For a queue, those include its dead records.
func unhandledIn(consumer *client.Consumer) uint64 {
	events := consumer.Lag
	for _, p := range consumer.Partitions {
		if p.Queue != nil {
			events += p.Queue.Dead
		}
	}
	return events
}

// unhandledAmong counts the trimmed events that lie after a consumer's cursors. For a queue, it counts from the first
// unfinished or dead record on, so the result may include some that are accepted.
func unhandledAmong(trims []*client.LogTrimmed, consumer *client.Consumer) (events uint64) {
	rows := map[uint32]client.ConsumerPartition{}
	for _, p := range consumer.Partitions {
		if p.Cursor != "" || p.Queue != nil {
			rows[p.Partition] = p
		}
	}
	for _, trim := range trims {
		p, isKnown := rows[trim.Partition]
		cursor, most := p.Offset, trim.Removed
		if p.Queue != nil && p.Queue.FirstDead != nil {
			cursor = min(cursor, *p.Queue.FirstDead)
		}
		if p.Queue != nil && p.Lag != nil {
			most = min(most, *p.Lag+p.Queue.Dead)
		}
		if isKnown && cursor < trim.Start {
			events += min(trim.Start-cursor, most)
		}
	}
	return events
}

// checkTrim refuses a trim that would remove events which some reader hasn't handled.
func checkTrim(ctx context.Context, c *client.Client, topic string, partitions []uint32, trim client.TrimLog, r *readers) error {
	var results []*client.LogTrimmed
	trim.DryRun = true
	for i := 0; i < len(partitions) && len(r.known) > 0 && !r.hasDoubts; i++ {
		result, err := c.TrimLog(ctx, topic, partitions[i], trim)
		if err != nil {
			return err
		}
		results = append(results, result)
	}
	if !r.report(func(consumer *client.Consumer) uint64 { return unhandledAmong(results, consumer) }) {
		return r.refusal(topic)
	}
	return nil
}
