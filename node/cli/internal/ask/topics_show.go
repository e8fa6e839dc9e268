package ask

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func (a topicCommands) table(b *bytes.Buffer, topic client.Topic) {
	t := command.Table{Header: []string{"TOPIC", "PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "STATE", "NOTES"}}
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		t.Row(topic.Name, p.Partition, command.LeaderCell(p.Leader), p.LeaderEpoch, plural.IDs(p.Replicas), inSyncOf(topic, p), assignmentCell(p.State), orDash(partitionNotes(p)))
	}
	t.Write(b, a.Color)
	if topic.Tracked {
		fmt.Fprintf(b, "\n%s\n", topicSettings(topic))
	}
	if len(topic.Settings) > 0 {
		settings := command.Table{Header: []string{"SETTING", "VALUE"}}
		for _, key := range slices.Sorted(maps.Keys(topic.Settings)) {
			settings.Row(key, topic.Settings[key])
		}
		b.WriteByte('\n')
		settings.Write(b, a.Color)
	}
	for _, warning := range topic.Warnings {
		_, _ = fmt.Fprintln(a.Err, "warning:", command.Escape(warning))
	}
}

func inSyncOf(topic client.Topic, p *client.Partition) string {
	if !topic.Tracked {
		return "untracked"
	}
	return orDash(plural.IDs(p.ISR))
}

func assignmentCell(state string) command.Cell {
	colors := map[string]command.Color{"online": command.Green, "offline": command.Red, "below_minimum": command.Red}
	return command.Cell{Text: orDash(state), Color: cmp.Or(colors[state], command.Yellow)}
}

func topicSettings(topic client.Topic) string {
	text := fmt.Sprintf("untracked, replication factor %d", topic.ReplicationFactor)
	if topic.Tracked {
		text = fmt.Sprintf("tracked, replication factor %d, at least %d in sync", topic.ReplicationFactor, topic.MinInSync)
	}
	if majority := topic.ReplicationFactor/2 + 1; topic.Tracked && topic.MinInSyncFollows && topic.MinInSync < majority {
		text += fmt.Sprintf(" until %d have caught up", majority)
	}
	if topic.UncleanElection {
		text += ", elections may lose acknowledged writes"
	}
	if topic.MayBeStale {
		text += "; this may be outdated, because the node hears nothing from the metadata"
	}
	return text
}

func partitionNotes(p *client.Partition) string {
	var notes []string
	if m := p.Move; m != nil {
		verb := "moves"
		if m.Started.IsZero() {
			verb = "waits to move"
		}
		notes = append(notes, fmt.Sprintf("%s to %s (%s)", verb, plural.IDs(m.To), m.Reason))
	}
	for _, c := range p.CatchingUp {
		notes = append(notes, fmt.Sprintf("node %d has copied %d of %d", c.Node, c.Offset, c.Goal))
	}
	if len(p.Unanswered) > 0 {
		notes = append(notes, "waits for "+plural.Nodes(p.Unanswered))
	}
	if len(p.Failing) > 0 {
		notes = append(notes, "keeps failing on "+plural.Nodes(p.Failing))
	}
	if len(p.Unreachable) > 0 {
		notes = append(notes, "the leader can't reach "+plural.Nodes(p.Unreachable))
	}
	if len(p.Lagging) > 0 && p.Leader != 0 {
		notes = append(notes, "writes wait for "+plural.Nodes(p.Lagging))
	}
	for _, c := range p.Copies {
		if c.Held {
			notes = append(notes, fmt.Sprintf("the copy on node %d is held", c.Node))
		}
	}
	if p.Pinned {
		notes = append(notes, "pinned")
	}
	if p.PreferredLeader != 0 {
		notes = append(notes, fmt.Sprintf("prefers node %d", p.PreferredLeader))
	}
	return strings.Join(notes, "; ")
}

func (a topicCommands) watch(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "watch [PATTERN]", Short: "Show the assignments of topics as they change", Args: cobra.MaximumNArgs(1), ValidArgsFunction: o.CompleteTopics,
		Long: `Show the partitions of topics, and then those that change, until Ctrl-C. PATTERN
is a name in which * stands for any text. Without it all topics are shown.

With -o json each change is an object on a line of its own. Its type is changed
or deleted; reset, after which all topics follow in full; or current, after the
last of them.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if len(args) == 1 && args[0] == "" {
				return command.Usage("PATTERN is empty: leave it out to watch all topics")
			}
			shown := shownTopics{}
			for event, err := range c.WatchTopics(ctx, cmp.Or(command.First(args), "*"), client.TopicWatchOptions{Interrupted: reportInterruptions(a.Program)}) {
				if err != nil {
					return err
				}
				if text := shown.lines(event); text != "" || a.Output == command.FormatJSON {
					if err := a.PrintLine(event, text); err != nil {
						return err
					}
				}
			}
			return nil
		}),
	}
}

// shownTopics maps the names of watched topics to the settings that were printed last.
type shownTopics map[string]string

// lines returns "" for an event that a reader of the text need not see.
func (s shownTopics) lines(event client.TopicEvent) string {
	topic := event.Topic
	switch {
	case event.Type == client.TopicsReset && len(s) > 0:
		clear(s)
		return "changes may be missing; these are the present topics:"
	case event.Type == client.TopicsCurrent && len(s) == 0:
		return "no topic matches yet"
	case topic == nil:
		return ""
	case event.Type == client.TopicDeleted:
		delete(s, topic.Name)
		return command.Escape(topic.Name) + "  deleted"
	}
	var lines []string
	settings := topicSettings(*topic)
	for _, key := range slices.Sorted(maps.Keys(topic.Settings)) {
		settings += command.Escape(fmt.Sprintf("  %s=%q", key, topic.Settings[key]))
	}
	if s[topic.Name] != settings {
		s[topic.Name] = settings
		lines = append(lines, command.Escape(topic.Name)+"  "+settings)
	}
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		line := fmt.Sprintf("%s/%d  %s  leader %s  epoch %d  replicas %s  ISR %s  %s",
			topic.Name, p.Partition, p.State, command.LeaderCell(p.Leader).Text, p.LeaderEpoch, plural.IDs(p.Replicas), inSyncOf(*topic, p), partitionNotes(p))
		lines = append(lines, command.Escape(strings.TrimSpace(line)))
	}
	return strings.Join(lines, "\n")
}
