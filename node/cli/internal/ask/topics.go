package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// stockProgram is the name of the program without an app.
const stockProgram = "rivven-node"

type topicCommands struct{ *command.Program }

func (a topicCommands) command() *cobra.Command {
	var o command.Connection
	return o.Group("topics", "Create, change and delete topics, and read and write their records",
		a.create(&o), a.list(&o), a.describe(&o), a.read(&o), a.write(&o), a.watch(&o), a.update(&o), a.addPartitions(&o),
		a.reassign(&o), a.cancelMove(&o), a.unpin(&o), a.elect(&o), a.track(&o), a.trim(&o), a.acceptLoss(&o), a.resumeRetention(&o), a.delete(&o))
}

func (a topicCommands) create(o *command.Connection) *cobra.Command {
	topic, options := client.CreateTopic{}, client.TopicOptions{}
	var set []string
	var create *cobra.Command
	create = &cobra.Command{
		Use: "create NAME", Short: "Create a topic and assign its partitions", Args: cobra.ExactArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			settings, err := parseSettings(set)
			if err != nil {
				return err
			}
			topic.Name, options.Settings = args[0], &settings
			created, err := c.CreateTopicWith(ctx, topic, options)
			if err == nil && options.Adopt != "" {
				created, err = awaitAdoption(ctx, c, created)
			}
			if err != nil {
				return err
			}
			created.Warnings = awaitWarnings(ctx, c, created)
			err = a.Print(created, func(b *bytes.Buffer) { a.table(b, *created) })
			if create.Root().Name() == stockProgram {
				a.warnIfItStoresNothing(created)
			}
			return err
		}),
	}
	create.Flags().Uint32Var(&topic.Partitions, "partitions", 1, "number of partitions")
	create.Flags().Uint32Var(&topic.ReplicationFactor, "replication-factor", 0, "replicas of each partition; 0: the cluster's default")
	create.Flags().Uint32Var(&options.MinInSync, "min-in-sync", 0, minInSyncHelp)
	create.Flags().BoolVar(&options.UncleanElection, "unclean-election", false, uncleanHelp)
	create.Flags().StringArrayVar(&set, "set", nil, setHelp)
	create.Flags().StringVar(&options.Adopt, "adopt", "", "id of a topic with this name that a restore has\nforgotten, whose data the new one takes over")
	return create
}

// warnIfItStoresNothing tells a newcomer why an untracked topic takes no events.
func (a topicCommands) warnIfItStoresNothing(t *client.Topic) {
	if t.Tracked {
		return
	}
	_, _ = fmt.Fprintf(a.Err, `warning: topic %s stores no events: the cluster only assigns its partitions to nodes.
For a topic that does, set kafka.bind_address, or a logs.topics that matches its name, on all nodes.
Then delete this topic, and create it again. To try that out, run "rivven-node dev --kafka".
`, t.Name)
}

// awaitAdoption gives the nodes a few seconds to say what they store, and fails if none of them knows the topic's id.
func awaitAdoption(ctx context.Context, c *client.Client, t *client.Topic) (*client.Topic, error) {
	const attempts, pause = 25, 200 * time.Millisecond
	for range attempts {
		if slices.ContainsFunc(t.Partitions, func(p client.Partition) bool { return p.State != string(topic.Recovering) || len(p.Copies) > 0 }) {
			break
		}
		if t.UnknownID { // so deleting it drops nothing, and frees the name for the right id
			return nil, errors.Join(&client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf(
				`no node stores data of topic %q with the id %s: take the id from "rivven-node status"`, t.Name, t.ID)}, undoCreation(ctx, c, t))
		}
		// The topic was created, even if the time runs out or it can't be read.
		_ = live.Sleep(ctx, nil, pause)
		if now, err := c.Topic(ctx, t.Name); err == nil {
			t = now
		}
	}
	return t, nil
}

// awaitWarnings gives a new topic with settings up to a second to start, because only its replicas know whether it is a log.
func awaitWarnings(ctx context.Context, c *client.Client, t *client.Topic) []string {
	const attempts, pause = 5, 200 * time.Millisecond
	for range attempts {
		if len(t.Settings) == 0 || len(t.Partitions) == 0 || t.Partitions[0].State != string(topic.Starting) {
			break
		}
		_ = live.Sleep(ctx, nil, pause)
		if now, err := c.Topic(ctx, t.Name); err == nil {
			t = now
		}
	}
	return t.Warnings
}

func topicsWithPrefix(ctx context.Context, c *client.Client, prefix string) ([]client.Topic, error) {
	p := newPager[client.Topic](0)
	for p.needsPage() {
		page, err := c.Topics(ctx, client.ListOptions{Prefix: prefix, After: p.last.Name})
		if err != nil {
			return nil, err
		}
		p.add(page.Topics, page.More)
	}
	return p.rows, nil
}

func (a topicCommands) list(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "list [PREFIX]", Short: "List topics, and the size of all copies of each log", Args: cobra.MaximumNArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			topics, err := topicsWithPrefix(ctx, c, command.First(args))
			if err != nil {
				return err
			}
			all := listedTopics{client.Topics{Topics: topics}, a.logsOf(ctx, c, topics, command.First(args))}
			return a.Print(all, func(b *bytes.Buffer) { a.listTable(b, all) })
		}),
	}
}

func (a topicCommands) describe(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "describe NAME", Short: "Show who serves a topic, and the offsets of its logs", Args: cobra.ExactArgs(1), ValidArgsFunction: o.CompleteTopics,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			topic, err := c.Topic(ctx, args[0])
			if err != nil {
				return err
			}
			described := describedTopic{topic, a.logOf(ctx, c, topic)}
			return a.Print(described, func(b *bytes.Buffer) {
				a.table(b, *topic)
				a.logTable(b, described)
			})
		}),
	}
}
