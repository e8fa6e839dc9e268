package ask

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// offlineTopics returns the tracked topics that have offline partitions, with only those.
func offlineTopics(ctx context.Context, c *client.Client) ([]client.Topic, error) {
	offline := []client.Topic{}
	for after, more := "", true; more; {
		page, err := c.Topics(ctx, client.ListOptions{After: after})
		if err != nil {
			return nil, err
		}
		for _, t := range page.Topics {
			after = t.Name
			t.Partitions = slices.DeleteFunc(t.Partitions, func(p client.Partition) bool { return !isOffline(&p) })
			if t.Tracked && len(t.Partitions) > 0 {
				offline = append(offline, t)
			}
		}
		more = page.More
	}
	return offline, nil
}

// checkAnswered refuses while a node may still bring a better copy. Nobody checks thousands of partitions by eye.
func checkAnswered(topics []client.Topic) error {
	for _, t := range topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; len(p.Unanswered) > 0 {
				return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf(
					"partition %d of topic %q still waits for %s, so nothing was changed: try again once all nodes have joined, or name the topic to go on without them",
					p.Partition, t.Name, plural.Nodes(p.Unanswered))}
			}
		}
	}
	return nil
}

// acceptAllLosses lets the offline partitions of all topics go on with their best copies.
func (a topicCommands) acceptAllLosses(ctx context.Context, c *client.Client, dryRun bool) error {
	topics, err := offlineTopics(ctx, c)
	if err == nil {
		err = checkAnswered(topics)
	}
	if err != nil {
		return err
	}
	a.warnOfOldKeys(topics...)
	table := command.Table{Header: []string{"TOPIC", "OFFLINE", "WITHOUT A COPY"}}
	report, count := a.Progress(), 0
	for _, t := range topics {
		empty := 0
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if len(p.Copies) == 0 {
				empty++
			}
			if !dryRun {
				if err := c.ElectLeader(ctx, t.Name, p.Partition, client.ElectLeader{AcceptLoss: true}); err != nil {
					return fmt.Errorf("the loss is accepted for %s, so repeat the command for the others: %w", plural.Of(count, "partition"), err)
				}
			}
			count++
			report("%s done", plural.Of(count, "partition"))
		}
		table.Row(t.Name, len(t.Partitions), empty)
	}
	return a.Print(client.Topics{Topics: topics}, func(b *bytes.Buffer) {
		if count == 0 {
			b.WriteString("no partition is offline, so there is no loss to accept\n")
			return
		}
		table.Write(b, a.Color)
		if dryRun {
			b.WriteString("\nnothing was changed\n")
		} else {
			fmt.Fprintf(b, "\nthe loss is accepted for %s; those without a copy go on empty\n", plural.Of(count, "partition"))
		}
	})
}
