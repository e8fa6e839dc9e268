package ask

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// deletedGroups is the output of "consumers delete".
type deletedGroups struct {
	Groups []string `json:"groups"`
	DryRun bool     `json:"dry_run,omitempty"`
}

func (a consumerCommands) delete(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "delete [GROUP...]", Short: "Delete groups of Kafka's clients",
		Long: `Delete consumer groups of Kafka's clients, with their offsets. A group that has
members is refused. --owner deletes the others, then names those and exits with 4.
A consumer that returns to a deleted group begins where its auto.offset.reset says.`,
	}
	owner := c.Flags().String("owner", "", "delete all groups that the token with this `NAME` has\nmade, or this host if there are no tokens")
	dryRun := c.Flags().Bool("dry-run", false, "only list the groups")
	c.Args = func(_ *cobra.Command, names []string) error {
		if (len(names) == 0) == (*owner == "") {
			return errors.New("want either the names of groups or --owner")
		}
		return nil
	}
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, names []string) (err error) {
		var kept []string
		if *owner != "" {
			if names, kept, err = groupsOf(ctx, c, *owner); err != nil {
				return err
			}
		}
		result, verb := deletedGroups{Groups: append([]string{}, names...), DryRun: *dryRun}, "would delete"
		if !*dryRun {
			verb = "deleted"
			var joined []string
			result.Groups, joined, err = a.deleteGroups(ctx, c, names, *owner != "")
			err = cmp.Or(err, notDeleted(append(kept, joined...)))
		}
		return printPartial(a.Program, result, err, func(b *bytes.Buffer) {
			for _, name := range result.Groups {
				fmt.Fprintln(b, verb, command.Escape(name))
			}
			if len(names) == 0 {
				fmt.Fprintf(b, "%q owns no group without members\n", *owner)
			}
		})
	})
	return c
}

// deleteGroups returns those that it has deleted. With mayHaveChanged, it passes over those that have gained a member or have
// expired since they were listed, which is likely among thousands. It returns the former as kept.
func (a consumerCommands) deleteGroups(ctx context.Context, c *client.Client, names []string, mayHaveChanged bool) (deleted, kept []string, _ error) {
	deleted = []string{}
	report := a.Progress()
	for _, name := range names {
		switch err := c.DeleteKafkaGroup(ctx, name); {
		case err == nil:
			deleted = append(deleted, name)
			report("%d of %d groups done", len(deleted), len(names))
		case mayHaveChanged && errors.Is(err, client.CodeRefused):
			kept = append(kept, name)
		case !mayHaveChanged && errors.Is(err, client.CodeNotFound):
			return deleted, kept, cmp.Or(belongsToApp(ctx, c, name), fmt.Errorf("group %q: %w", name, err))
		case !errors.Is(err, client.CodeNotFound):
			return deleted, kept, fmt.Errorf("group %q: %w", name, err)
		}
	}
	return deleted, kept, nil
}

// belongsToApp returns nil unless a consumer or a queue of the app is known to have the name.
func belongsToApp(ctx context.Context, c *client.Client, name string) error {
	consumer, err := c.Consumer(ctx, name)
	if err != nil {
		return nil //nolint:nilerr // the caller has a better error
	}
	return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf(
		`%q belongs to your app, and is no group of Kafka's clients: deploy the app without it, and then run "rivven-node kinds delete %s"`,
		name, consumer.Kind)}
}

// notDeleted returns nil if no group is left.
func notDeleted(kept []string) error {
	if len(kept) == 0 {
		return nil
	}
	return &client.Error{Code: client.CodeRefused, Message: "groups with members are left: " + someNames(kept)}
}

func groupsOf(ctx context.Context, c *client.Client, owner string) (idle, withMembers []string, _ error) {
	groups, err := kafkaGroups(ctx, c)
	for _, g := range groups {
		switch {
		case g.Owner != owner:
		case g.MemberCount == 0:
			idle = append(idle, g.Name)
		default:
			withMembers = append(withMembers, g.Name)
		}
	}
	return idle, withMembers, err
}
