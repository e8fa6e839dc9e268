package ask

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func (a program) events() *cobra.Command {
	var o command.Connection
	var options client.EventOptions
	var follow bool
	c := &cobra.Command{
		Use: "events", Short: "Show what a node has seen happen in the cluster", Args: cobra.NoArgs,
		Long: `Show what a node has seen happen in the cluster since it started: members that join,
leave or die, leaders, moves of replicas with their reasons, topics, kinds and keys that
change, drains, and whether the node itself is ready. With --follow it goes on until
Ctrl-C, and continues with another node of --server if the node stops.

With -o json each event is an object on a line of its own. To continue later, give the
id of the last one to --after. An event of type "reset" says that some may be missing.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			options.Recorded, options.Interrupted = !follow, reportInterruptions(a.Program)
			begun := options.After != ""
			for event, err := range c.Events(ctx, options) {
				if err != nil {
					return err
				}
				if begun || event.Type != client.EventReset || a.Output == command.FormatJSON {
					if err := a.PrintLine(event, eventLine(event)); err != nil {
						return err
					}
				}
				begun = true
			}
			return nil
		}),
	}
	o.Flags(c)
	c.Flags().BoolVarP(&follow, "follow", "f", false, "go on with new events")
	c.Flags().IntVar(&options.Tail, "tail", 100, "number of earlier events to begin with")
	c.Flags().StringVar(&options.After, "after", "", "begin after the event with this id")
	return c
}

func eventLine(e client.Event) string {
	return e.Time.Local().Format(time.Stamp) + "  " + command.Escape(e.Message)
}

// reportInterruptions returns a function which tells that a command waits for a connection.
func reportInterruptions(a *command.Program) func(error) {
	return func(err error) {
		_, _ = fmt.Fprintf(a.Err, "connecting again: %v\n", withoutURL(err)) // progress: the result doesn't depend on it
	}
}

// watchMembers shows the members and then each change.
func (a program) watchMembers(ctx context.Context, c *client.Client) error {
	for event, err := range c.Events(ctx, client.EventOptions{Interrupted: reportInterruptions(a.Program)}) {
		if err != nil {
			return err
		}
		isReset := event.Type == client.EventReset
		if !isReset && !strings.HasPrefix(string(event.Type), "member_") {
			continue
		}
		if !isReset && a.Output != command.FormatJSON {
			if err := a.PrintLine(nil, eventLine(event)); err != nil {
				return err
			}
			continue
		}
		members, err := c.Members(ctx)
		if err != nil {
			return err
		}
		var table bytes.Buffer
		a.memberTable(&table, members)
		if err := a.PrintLine(members, table.String()); err != nil {
			return err
		}
	}
	return nil
}

func (a kvCommands) watch(o *command.Connection) *cobra.Command {
	var options client.WatchOptions
	var prefix bool
	c := &cobra.Command{
		Use: "watch [KEY]", Short: "Show a key and each change of it", Args: cobra.MaximumNArgs(1),
		Long: `Show the present value of a key, and then each change until Ctrl-C; without KEY, those of
all keys. No change is left out: if the node no longer has all changes, for example after
a long interruption, or if the cluster was restored, the present values are shown again,
after a line that says so.

With -o json each change is an object on a line of its own. Its type is put or delete;
reset, after which the present values follow; or current, after the last of them. To
continue later, give the revision of the last change to --after, and the cluster in
the last object of the type current to --cluster.`,
		ValidArgsFunction: o.CompleteKeys,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if len(args) == 1 && args[0] == "" && !prefix {
				return command.Usage("KEY is empty: leave it out to watch all keys")
			}
			if options.Key = command.First(args); prefix {
				options.Key, options.Prefix = "", options.Key
			}
			if options.Cluster != "" && options.After == 0 {
				return command.Usage("--cluster needs --after")
			}
			options.Interrupted = reportInterruptions(a.Program)
			begun := options.After != 0
			for change, err := range c.WatchConfig(ctx, options) {
				if err != nil {
					return err
				}
				if text := changeLine(change, begun); text != "" || a.Output == command.FormatJSON {
					if err := a.PrintLine(change, text); err != nil {
						return err
					}
				}
				begun = true
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&prefix, "prefix", false, "watch all keys that begin with KEY")
	c.Flags().Uint64Var(&options.After, "after", 0, "begin after the change with this revision")
	c.Flags().StringVar(&options.Cluster, "cluster", "", "id of the cluster that --after is from, so that\na restore since then is noticed")
	return c
}

// changeLine returns "" for what a reader of the text need not know.
func changeLine(c client.ConfigEvent, begun bool) string {
	switch c.Type {
	case client.ConfigPut:
		return fmt.Sprintf("%d  %s  %s", c.Revision, c.Key, preview(c.Value))
	case client.ConfigDelete:
		return fmt.Sprintf("%d  %s  deleted", c.Revision, c.Key)
	case client.ConfigReset:
		if begun {
			return "changes may be missing; these are the present values:"
		}
	}
	return ""
}
