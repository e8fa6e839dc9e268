package ask

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

const (
	protectedSetting = "log.protected"
	// consumersTimeout keeps consumers that don't answer from holding up an operator who has to make room.
	consumersTimeout = 5 * time.Second
)

func isProtected(t *client.Topic) bool { return t.Settings[protectedSetting] == "true" }

func (a topicCommands) delete(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete a topic and its partitions", Args: cobra.ExactArgs(1), ValidArgsFunction: o.CompleteTopics,
		Long: `Delete a topic and its data for good. A warning names the consumers that haven't
handled all of its events, but it doesn't stop the command, so try --dry-run
first. A topic with the setting log.protected=true can't be deleted.`,
	}
	dryRun := c.Flags().Bool("dry-run", false, "only check the topic, and show the warnings")
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		name := args[0]
		t, err := c.Topic(ctx, name)
		switch {
		case err != nil && *dryRun:
			return err
		case err != nil: // the deletion may still work
		case isProtected(t):
			return &client.Error{Code: client.CodeInvalid, Message: fmt.Sprintf(
				`topic %q is protected: to delete it, first run "rivven-node topics update %[1]s --unset %s"`, name, protectedSetting)}
		case t.Tracked:
			for _, consumer := range a.consumersOf(ctx, c, name) {
				a.warnOfUnhandled(consumer, consumer.Lag)
			}
		}
		if *dryRun {
			return a.PrintLine(map[string]string{"would_delete": name}, "topic "+name+" would be deleted")
		}
		if err := c.DeleteTopic(ctx, name); err != nil {
			return err
		}
		return a.PrintLine(map[string]string{"deleted": name}, "topic "+name+" is deleted")
	})
	return c
}

// undoCreation deletes a topic that this command has just created, even if it was to be protected.
func undoCreation(ctx context.Context, c *client.Client, t *client.Topic) error {
	if isProtected(t) {
		unprotect := client.UpdateTopic{Settings: &client.TopicSettingsChange{Remove: []string{protectedSetting}}}
		if err := c.UpdateTopic(ctx, t.Name, unprotect); err != nil {
			return err
		}
	}
	return c.DeleteTopic(ctx, t.Name)
}

// consumersOf describes the consumers of a topic. It warns of what it can't find out.
func (a topicCommands) consumersOf(ctx context.Context, c *client.Client, topic string) (found []*client.Consumer) {
	ctx, cancel := context.WithTimeout(ctx, consumersTimeout)
	defer cancel()
	list, err := c.Consumers(ctx)
	if err != nil {
		if !errors.Is(err, client.CodeNotFound) { // an older node has no consumers
			_, _ = fmt.Fprintln(a.Err, "warning: it is unknown whether consumers have handled the events:", command.Escape(err.Error()))
		}
		return nil
	}
	for _, listed := range list.Consumers {
		if listed.Topic != topic && listed.Topic != "" {
			continue
		}
		consumer, err := c.Consumer(ctx, listed.Name)
		if err != nil || consumer.Problem != "" || consumer.Unknown > 0 {
			_, _ = fmt.Fprintf(a.Err, "warning: it is unknown how far consumer %q has got in some partitions\n", listed.Name)
		}
		if err == nil && consumer.Topic == topic {
			found = append(found, consumer)
		}
	}
	return append(found, a.groupsOf(ctx, c, topic)...)
}

// groupsOf describes the groups of Kafka's clients as if they were consumers of only one topic.
func (a topicCommands) groupsOf(ctx context.Context, c *client.Client, topic string) (found []*client.Consumer) {
	groups, err := kafkaGroups(ctx, c)
	if err != nil {
		_, _ = fmt.Fprintln(a.Err, "warning: it is unknown whether Kafka's groups have handled the events:", command.Escape(err.Error()))
	}
	for _, listed := range groups {
		if !slices.Contains(listed.Topics, topic) && listed.Problem == "" {
			continue
		}
		group, err := c.KafkaGroup(ctx, listed.Name)
		if err != nil || group.Unknown > 0 {
			_, _ = fmt.Fprintf(a.Err, "warning: it is unknown how far group %q has got in some partitions\n", listed.Name)
		}
		if err == nil {
			found = append(found, asConsumerOf(topic, group))
		}
	}
	return found
}

func asConsumerOf(topic string, group *client.KafkaGroup) *client.Consumer {
	consumer := &client.Consumer{Name: group.Name}
	for _, p := range group.Partitions {
		if p.Topic != topic || p.Offset == nil {
			continue
		}
		consumer.Partitions = append(consumer.Partitions, client.ConsumerPartition{Partition: p.Partition, Cursor: "committed", Offset: *p.Offset})
		if p.Lag != nil {
			consumer.Lag += *p.Lag
		}
	}
	return consumer
}

func (a topicCommands) warnOfUnhandled(consumer *client.Consumer, events uint64) {
	if events > 0 {
		_, _ = fmt.Fprintf(a.Err, "warning: consumer %q hasn't handled %s that this removes\n", consumer.Name, plural.Of(int(events), "event"))
	}
}

// unhandledAmong counts the trimmed events that lie after a consumer's cursors.
func unhandledAmong(trims []*client.LogTrimmed, consumer *client.Consumer) (events uint64) {
	cursors := map[uint32]uint64{}
	for _, p := range consumer.Partitions {
		if p.Cursor != "" {
			cursors[p.Partition] = p.Offset
		}
	}
	for _, trim := range trims {
		if cursor, known := cursors[trim.Partition]; known && cursor < trim.Start {
			events += min(trim.Start-cursor, trim.Removed)
		}
	}
	return events
}
