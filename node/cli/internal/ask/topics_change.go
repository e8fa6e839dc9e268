package ask

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

const (
	minInSyncHelp = "fewest replicas that must have a write;\n0: a majority, which follows the factor"
	uncleanHelp   = "let an offline partition lose acknowledged\nwrites in order to get a leader"
	setHelp       = "a setting as `KEY=VALUE`, such as log.max_age=7d\nor log.max_bytes=10GB; repeat it for more"
)

// changing completes a command whose first argument is a topic, which it shows after the change.
func (a topicCommands) changing(o *command.Connection, c *cobra.Command, change func(context.Context, *client.Client, []string) error) *cobra.Command {
	c.ValidArgsFunction = o.CompleteTopics
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		if err := change(ctx, c, args); err != nil {
			return err
		}
		return a.showChanged(ctx, c, args[0], func(client.Partition) bool { return false })
	})
	return c
}

// changingPartition is like changing, for a command whose second argument is a partition. Only that one is shown.
func (a topicCommands) changingPartition(o *command.Connection, c *cobra.Command, change func(*client.Client, context.Context, string, uint32) error) *cobra.Command {
	c.Args, c.ValidArgsFunction = cobra.ExactArgs(2), o.CompleteTopics
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		partition, err := parsePartition(args[1])
		if err != nil {
			return err
		}
		if err := change(c, ctx, args[0], partition); err != nil {
			return err
		}
		return a.showChanged(ctx, c, args[0], func(p client.Partition) bool { return p.Partition != partition })
	})
	return c
}

// showChanged succeeds even if the topic can't be read, because an error would say that the change has failed.
func (a topicCommands) showChanged(ctx context.Context, c *client.Client, name string, hidden func(client.Partition) bool) error {
	topic, err := c.Topic(ctx, name)
	if err != nil {
		return a.PrintLine(map[string]string{"name": name}, command.Escape(fmt.Sprintf("topic %s is changed, but can't be shown: %v", name, err)))
	}
	topic.Partitions = slices.DeleteFunc(topic.Partitions, hidden)
	return a.Print(topic, func(b *bytes.Buffer) { a.table(b, *topic) })
}

func (a topicCommands) update(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "update NAME", Short: "Change the replication factor, min in-sync replicas or settings of a topic", Args: cobra.ExactArgs(1),
		SuggestFor: []string{"alter"},
		Long: `Change the settings of a topic. After a change of the replication factor, moves
add or remove replicas. Unless you have set min in-sync replicas, that stays a majority of
the factor, and rises once enough replicas are in sync. A minimum that you set
holds at once, so a partition with fewer in-sync replicas acknowledges nothing.

--set and --unset change single keys of the map that the topic's replicas
receive. Keys that begin with "log." belong to the library: log.max_age and
log.max_bytes limit what each partition of a replicated log keeps, and
log.compression is none, s2 or producer. With log.protected=true, the topic
can't be deleted, and with log.backup=false, backups leave out its events.
log.records, log.key_hash and log.compact are fixed when the topic is created.`,
	}
	flags := c.Flags()
	factor := flags.Uint32("replication-factor", 0, "replicas of each partition")
	minimum := flags.Uint32("min-in-sync", 0, minInSyncHelp)
	unclean := flags.Bool("unclean-election", false, uncleanHelp+"; =false ends that")
	set := flags.StringArray("set", nil, setHelp)
	unset := flags.StringArray("unset", nil, "the `KEY` of a setting to remove; repeat it for more")
	return a.changing(o, c, func(ctx context.Context, c *client.Client, args []string) error {
		var update client.UpdateTopic
		settings, err := parseSettings(*set)
		if err != nil {
			return err
		}
		if len(settings)+len(*unset) > 0 {
			update.Settings = &client.TopicSettingsChange{Set: settings, Remove: *unset}
		}
		if flags.Changed("replication-factor") {
			update.ReplicationFactor = factor
		}
		if flags.Changed("min-in-sync") {
			update.MinInSync = minimum
		}
		if flags.Changed("unclean-election") {
			update.UncleanElection = unclean
		}
		if update == (client.UpdateTopic{}) {
			return command.Usage("nothing to change: give --replication-factor, --min-in-sync, --unclean-election, --set or --unset")
		}
		return c.UpdateTopic(ctx, args[0], update)
	})
}

// parseSettings reads the values of --set. The node checks the rest, but JSON would hide text that isn't UTF-8 from it.
func parseSettings(pairs []string) (client.TopicSettings, error) {
	settings := client.TopicSettings{}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || !utf8.ValidString(pair) {
			return nil, command.Usage("--set is %.50q, want KEY=VALUE in UTF-8", pair)
		}
		if _, twice := settings[key]; twice {
			return nil, command.Usage("the setting %.50q is given twice", key)
		}
		settings[key] = value
	}
	return settings, nil
}

func (a topicCommands) addPartitions(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "add-partitions NAME --total N", Short: "Add partitions to a topic", Args: cobra.ExactArgs(1),
		Long: `Add partitions until a topic has N of them, so the command is safe to repeat. No
data moves to the new partitions, and partitions can't be removed.

In a compacted topic, the keys that move leave their old values behind, so the
command changes nothing there until you add --accept-old-values.`,
	}
	total := c.Flags().Uint32("total", 0, "number of partitions that the topic has afterwards")
	acceptsOld := c.Flags().Bool("accept-old-values", false, "also add partitions to a compacted topic")
	command.Must(c.MarkFlagRequired("total"))
	return a.changing(o, c, func(ctx context.Context, c *client.Client, args []string) error {
		if !*acceptsOld {
			t, err := c.Topic(ctx, args[0])
			if err == nil {
				err = checkGrowth(t, *total)
			}
			if err != nil {
				return err
			}
		}
		return c.AddPartitions(ctx, args[0], *total)
	})
}

func (a topicCommands) reassign(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "reassign NAME PARTITION --to NODES", Short: "Move a partition to other nodes",
		Long: `Begin to move a partition to the given nodes. In a tracked topic the old replicas
stay until the new ones have caught up; "topics describe" shows the progress.
The partition is then pinned: it doesn't move for the sake of balance until
"topics unpin".`,
	}
	to := c.Flags().StringSlice("to", nil, "ids of as many nodes as the replication factor,\nsuch as 1,2,4")
	command.Must(c.MarkFlagRequired("to"))
	return a.changingPartition(o, c, func(c *client.Client, ctx context.Context, name string, partition uint32) error {
		var nodes []uint64
		for _, text := range *to {
			node, err := parseNode(text)
			if err != nil {
				return err
			}
			nodes = append(nodes, node)
		}
		return c.ReassignPartition(ctx, name, partition, nodes)
	})
}

func (a topicCommands) unpin(o *command.Connection) *cobra.Command {
	c := &cobra.Command{Use: "unpin NAME PARTITION", Short: "Let the cluster choose a partition's replicas again"}
	return a.changingPartition(o, c, (*client.Client).UnpinPartition)
}

func (a topicCommands) cancelMove(o *command.Connection) *cobra.Command {
	c := &cobra.Command{Use: "cancel-move NAME PARTITION", Short: "Take a partition back to its former nodes, and pin it"}
	return a.changingPartition(o, c, (*client.Client).CancelMove)
}

func (a topicCommands) track(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "track NAME PARTITION=NODE...", Short: "Let the app's replicas report who has a topic's data", Args: cobra.MinimumNArgs(1),
		Long: `Turn an untracked topic into a tracked one, which can't be undone. Stop writing
to it first, and name the node that has the data of each partition, such as
"0=2 1=3 2=1". Look at the nodes' data to find out, because the present leader
may have none. The other replicas copy from that node, and lose whatever it
lacks.`,
	}
	return a.changing(o, c, func(ctx context.Context, c *client.Client, args []string) error {
		sources, err := parseSources(args[1:])
		if err != nil {
			return err
		}
		return c.TrackTopic(ctx, args[0], sources)
	})
}

// parseSources reads PARTITION=NODE for each partition, in any order, and returns the nodes by partition.
func parseSources(args []string) ([]uint64, error) {
	sources := make([]uint64, max(len(args), 1))
	for _, arg := range args {
		left, right, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, command.Usage("%.50q is not PARTITION=NODE, such as 0=2", arg)
		}
		partition, err := parsePartition(left)
		if err != nil {
			return nil, err
		}
		node, err := parseNode(right)
		switch {
		case err != nil:
			return nil, err
		case uint64(partition) >= uint64(len(sources)): // then a lower one is missing
		case sources[partition] != 0:
			return nil, command.Usage("partition %d is given twice", partition)
		default:
			sources[partition] = node
		}
	}
	if missing := slices.Index(sources, 0); missing >= 0 {
		return nil, command.Usage("partition %d is missing: name the node that has its data, as %[1]d=NODE", missing)
	}
	return sources, nil
}

func parsePartition(text string) (uint32, error) {
	partition, err := strconv.ParseUint(strings.TrimSpace(text), 10, 32)
	if err != nil {
		return 0, command.Usage("%.50q is not the number of a partition", text)
	}
	return uint32(partition), nil
}

func parseNode(text string) (uint64, error) {
	node, err := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
	if err != nil || node == 0 {
		return 0, command.Usage("%.50q is not a node id", text)
	}
	return node, nil
}
