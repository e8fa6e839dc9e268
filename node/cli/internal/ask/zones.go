package ask

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func (a program) preferZone(o *command.Connection) *cobra.Command {
	var kind, topic string
	var remove bool
	c := &cobra.Command{
		Use: "prefer-zone [ZONE]", Short: "Keep the leaders of the cluster, a kind or a topic in one zone", Args: cobra.MaximumNArgs(1),
		Long: `Keep leaders in one zone while it has a healthy replica. The preference of a
kind or a topic overrides the cluster's. "status" lists the preferences.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			target := leaderrank.Cluster()
			switch given := cmd.Flags().Changed; {
			case remove == (len(args) == 1):
				return command.Usage("give either a zone or --clear")
			case given("kind") && given("topic"):
				return command.Usage("give either --kind or --topic")
			case given("kind"):
				target = leaderrank.Kind(kind)
			case given("topic"):
				target = leaderrank.Topic(topic)
			}
			return o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
				if remove {
					return a.clearLeaderZone(ctx, c, target)
				}
				return a.setLeaderZone(ctx, c, target, args[0])
			})(cmd, args)
		},
	}
	c.Flags().StringVar(&kind, "kind", "", "only for the kind with this `name`")
	c.Flags().StringVar(&topic, "topic", "", "only for the topic with this `name`")
	c.Flags().BoolVar(&remove, "clear", false, "remove the preference")
	return c
}

func (a program) setLeaderZone(ctx context.Context, c *client.Client, target leaderrank.Target, zone string) error {
	members, err := c.Members(ctx)
	if err != nil {
		return err
	}
	if _, err := c.PutConfig(ctx, target.Key(), []byte(zone)); err != nil {
		return err
	}
	preference := client.LeaderZone{Scope: target.Scope, Name: target.Name, Zone: zone}
	return a.Print(preference, func(b *bytes.Buffer) {
		writeLeaderZone(b, preference)
		if !slices.ContainsFunc(members.Members, func(m client.Member) bool { return m.Tags[membership.TagZone] == zone }) {
			b.WriteString("note: no node is in that zone yet\n")
		}
	})
}

func (a program) clearLeaderZone(ctx context.Context, c *client.Client, target leaderrank.Target) error {
	if _, err := c.DeleteConfig(ctx, target.Key()); err != nil {
		return err
	}
	return a.Print(client.LeaderZone{Scope: target.Scope, Name: target.Name}, func(b *bytes.Buffer) {
		fmt.Fprintf(b, "%s has no preferred zone of its own\n", command.Escape(target.String()))
	})
}

func writeLeaderZone(b *bytes.Buffer, p client.LeaderZone) {
	target := leaderrank.Target{Scope: p.Scope, Name: p.Name}
	fmt.Fprintf(b, "%s prefers leaders in zone %s\n", command.Escape(target.String()), command.Escape(p.Zone))
}

// writeZones writes the preferences and the notes of a status. zones may be nil.
func writeZones(b *bytes.Buffer, zones *client.Zones) {
	if zones == nil {
		return
	}
	for _, p := range zones.Preferred {
		writeLeaderZone(b, p)
	}
	for _, n := range zones.Notes {
		writeNote(b, n.Message, n.NextStep)
	}
	b.WriteByte('\n')
}
