package ask

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

const protectedSetting = "log.protected"

func isProtected(t *client.Topic) bool { return t.Settings[protectedSetting] == "true" }

func (a topicCommands) delete(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete a topic and its partitions", Args: cobra.ExactArgs(1), ValidArgsFunction: o.CompleteTopics,
		Long: `Delete a topic and its data for good. If a consumer or a Kafka group hasn't
handled all of its events, or that is unknown, the command names them and deletes
nothing until you add --accept-loss. A topic with the setting log.protected=true
can't be deleted.`,
	}
	dryRun := c.Flags().Bool("dry-run", false, "only check the topic, and show the warnings")
	acceptsLoss := c.Flags().Bool("accept-loss", false, acceptUnreadHelp)
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		name := args[0]
		t, err := c.Topic(ctx, name)
		var unread error
		switch {
		case err != nil && (*dryRun || !*acceptsLoss):
			return err
		case err != nil: // the deletion may still work
		case isProtected(t):
			return &client.Error{Code: client.CodeInvalid, Message: fmt.Sprintf(
				`topic %q is protected: to delete it, first run "rivven-node topics update %[1]s --set %s=false"`, name, protectedSetting)}
		case t.Tracked:
			if readers := a.readersOf(ctx, c, name); !readers.report(unhandledIn) && !*acceptsLoss {
				unread = readers.refusal(name)
			}
		}
		if *dryRun {
			text := "topic " + name + " would be deleted"
			if unread != nil {
				text += ", but only with --accept-loss"
			}
			return a.PrintLine(map[string]string{"would_delete": name}, text)
		}
		if unread != nil {
			return unread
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
