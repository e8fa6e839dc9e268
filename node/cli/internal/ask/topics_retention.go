package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// resumedRetention is the output of "topics resume-retention".
type resumedRetention struct {
	Topics []resumedTopic `json:"topics"`
	DryRun bool           `json:"dry_run,omitempty"`
}

type resumedTopic struct {
	Name   string               `json:"name"`
	Limits client.TopicSettings `json:"limits"`
}

func (a topicCommands) resumeRetention(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "resume-retention [NAME]", Short: "Set the limits again that a restore has turned off", ValidArgsFunction: o.CompleteTopics,
		Long: `Set log.max_age and log.max_bytes to the values that a topic had in the backup.
That deletes the events beyond those limits at once, so check them first with
--dry-run. A limit that you have set since the restore stays as it is.`,
	}
	all := c.Flags().Bool("all", false, "in place of NAME: all topics")
	dryRun := c.Flags().Bool("dry-run", false, "only show the limits")
	c.Args = func(_ *cobra.Command, names []string) error {
		if len(names) > 1 || (len(names) == 0) != *all {
			return errors.New("want either the name of a topic or --all")
		}
		return nil
	}
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		topics, err := namedTopicOrAll(ctx, c, command.First(args))
		if err != nil {
			return err
		}
		result := resumedRetention{Topics: []resumedTopic{}, DryRun: *dryRun}
		for _, t := range topics {
			change := client.TopicSettingsChange{Set: client.TopicSettings{}}
			for _, limit := range logcopy.SuspendedLimits(t.Settings) {
				change.Set[limit.Key] = limit.Value
				change.Remove = append(change.Remove, limit.OldKey)
			}
			if !t.Tracked || len(change.Set) == 0 {
				continue
			}
			if !*dryRun {
				if err := c.UpdateTopic(ctx, t.Name, client.UpdateTopic{Settings: &change}); err != nil {
					return fmt.Errorf("the retention is on again for %s, so repeat the command for %s and the rest: %w", plural.Of(len(result.Topics), "topic"), t.Name, err)
				}
			}
			result.Topics = append(result.Topics, resumedTopic{t.Name, change.Set})
		}
		return a.Print(result, func(b *bytes.Buffer) { a.retentionTable(b, result) })
	})
	return c
}

func namedTopicOrAll(ctx context.Context, c *client.Client, name string) ([]client.Topic, error) {
	if name == "" {
		return topicsWithPrefix(ctx, c, "")
	}
	t, err := c.Topic(ctx, name)
	if err != nil {
		return nil, err
	}
	return []client.Topic{*t}, nil
}

func (a topicCommands) retentionTable(b *bytes.Buffer, r resumedRetention) {
	if len(r.Topics) == 0 {
		b.WriteString("no limit is turned off, so nothing was changed\n")
		return
	}
	table := command.Table{Header: []string{"TOPIC", "MAX AGE", "MAX BYTES"}}
	for _, t := range r.Topics {
		table.Row(t.Name, orDash(t.Limits["log.max_age"]), orDash(t.Limits["log.max_bytes"]))
	}
	table.Write(b, a.Color)
	if r.DryRun {
		b.WriteString("\nnothing was changed\n")
	} else {
		fmt.Fprintf(b, "\nthe retention is on again for %s\n", plural.Of(len(r.Topics), "topic"))
	}
}
