package ask

import (
	"bytes"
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
members is refused, and --owner leaves such groups out. A consumer that returns
to a deleted group begins where its auto.offset.reset says.`,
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
		if *owner != "" {
			if names, err = idleGroupsOf(ctx, c, *owner); err != nil {
				return err
			}
		}
		result, verb := deletedGroups{Groups: append([]string{}, names...), DryRun: *dryRun}, "would delete"
		if !*dryRun {
			verb = "deleted"
			result.Groups, err = a.deleteGroups(ctx, c, names, *owner != "")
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
// expired since they were listed, which is likely among thousands.
func (a consumerCommands) deleteGroups(ctx context.Context, c *client.Client, names []string, mayHaveChanged bool) ([]string, error) {
	deleted, report := []string{}, a.Progress()
	for _, name := range names {
		err := c.DeleteKafkaGroup(ctx, name)
		hasChanged := errors.Is(err, client.CodeRefused) || errors.Is(err, client.CodeNotFound)
		switch {
		case err == nil:
			deleted = append(deleted, name)
			report("%d of %d groups done", len(deleted), len(names))
		case !hasChanged || !mayHaveChanged:
			return deleted, fmt.Errorf("group %q: %w", name, err)
		}
	}
	return deleted, nil
}

func idleGroupsOf(ctx context.Context, c *client.Client, owner string) (names []string, _ error) {
	groups, err := kafkaGroups(ctx, c)
	for _, g := range groups {
		if g.Owner == owner && g.MemberCount == 0 {
			names = append(names, g.Name)
		}
	}
	return names, err
}
