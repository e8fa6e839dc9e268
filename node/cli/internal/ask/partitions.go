package ask

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func (a program) partitions() *cobra.Command {
	var o command.Connection
	return o.Group("partitions", "Show why replicas are where they are, and which would move", a.explain(&o), a.plan(&o), a.preferZone(&o),
		a.pauseBalance(&o), a.resumeBalance(&o))
}

func (a program) explain(o *command.Connection) *cobra.Command {
	var topic bool
	c := &cobra.Command{
		Use: "explain NAME", Short: "Show why the replicas of a kind or a topic are on their nodes", Args: cobra.ExactArgs(1),
		Long: `Show why the replicas of a kind or a topic are on their nodes, and which will
move next.

Each node that can take replicas gets a share that follows its weight: the tag
"weight", by default 1. A node has at most one replica of a partition, and
zones get as few replicas of the same partition as possible. A node that stops
keeps its replicas for partitioning.replacement_delay_ms.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			e, err := c.Explain(ctx, args[0], topic)
			if err != nil {
				return err
			}
			return a.Print(e, func(b *bytes.Buffer) { a.explanationTables(b, e) })
		}),
	}
	c.Flags().BoolVar(&topic, "topic", false, "explain the topic, if a kind has the same name")
	return c
}

func (a program) explanationTables(b *bytes.Buffer, e *client.Explanation) {
	what := "kind"
	if e.Topic {
		what = "topic"
	}
	fmt.Fprintf(b, "%s %s, %s of each partition\n\n", what, e.Name, plural.Of(e.ReplicationFactor, "replica"))
	nodes := command.Table{Header: []string{"NODE", "ZONE", "REPLICAS", "OF ALL", "WHY"}}
	for _, n := range e.Nodes {
		nodes.Row(n.ID, orDash(n.Zone), n.Replicas, n.All, n.Reason)
	}
	nodes.Write(b, a.Color)
	b.WriteByte('\n')
	partitions := command.Table{Header: []string{"PARTITION", "REPLICAS", "LAST MOVE", "NEXT MOVE"}}
	for _, p := range e.Partitions {
		last, next := orDash(p.Moved), "-"
		if p.Moving {
			last += " (not complete)"
		}
		if p.Reason != "" {
			next = fmt.Sprintf("to %s: %s", plural.IDs(p.Next), p.Reason)
		}
		partitions.Row(p.Partition, plural.IDs(p.Replicas), last, next)
	}
	partitions.Write(b, a.Color)
}

func (a program) plan(o *command.Connection) *cobra.Command {
	var drain []uint
	c := &cobra.Command{
		Use: "plan", Short: "Show the moves of replicas that the cluster would make now", Args: cobra.NoArgs,
		Long: `Show the moves of replicas that the cluster would make now, with their reasons,
and change nothing. With --drain it shows what would move if these nodes were
drained. The cluster makes a few moves at a time. Moves of logs show their
sizes, and those that wait for room show how much is missing.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			ids := make([]uint64, len(drain))
			for i, id := range drain {
				ids[i] = uint64(id)
			}
			plan, err := c.Plan(ctx, ids...)
			if err != nil {
				return err
			}
			return a.Print(plan, func(b *bytes.Buffer) {
				a.moveTables(b, plan)
				a.splitTable(b, plan.Splits)
			})
		}),
	}
	c.Flags().UintSliceVar(&drain, "drain", nil, "ids of nodes to plan without")
	return c
}

func (a program) moveTables(b *bytes.Buffer, plan *client.Plan) {
	switch {
	case plan.BalancePaused:
		b.WriteString(balancePaused + "\n")
	case len(plan.Moves)+len(plan.Waiting) == 0:
		b.WriteString("all replicas are where they should be\n")
	}
	a.moveTable(b, plan.Moves)
	if plan.More > 0 {
		fmt.Fprintf(b, "and %d more\n", plan.More)
	}
	if len(plan.Waiting) > 0 {
		fmt.Fprintf(b, "these moves wait, because the disks lack %s of room for logs:\n", plural.Bytes(plan.MissingBytes))
		a.moveTable(b, plan.Waiting)
	}
}

func (a program) moveTable(b *bytes.Buffer, moves []client.ReplicaMove) {
	t := command.Table{Header: []string{"NAME", "PARTITION", "BEFORE", "AFTER", "REASON"}}
	switch {
	case len(moves) == 0:
		return
	case slices.ContainsFunc(moves, func(m client.ReplicaMove) bool { return m.MissingBytes > 0 }):
		t.Header = append(t.Header, "SIZE", "MISSING")
	case slices.ContainsFunc(moves, func(m client.ReplicaMove) bool { return m.Bytes > 0 }):
		t.Header = append(t.Header, "SIZE")
	}
	for _, m := range moves {
		size := "-"
		if m.Bytes > 0 {
			size = plural.Bytes(m.Bytes)
		}
		row := []any{m.Name, m.Partition, plural.IDs(m.Before), plural.IDs(m.After), m.Reason, size, plural.Bytes(m.MissingBytes)}
		t.Row(row[:len(t.Header)]...)
	}
	t.Write(b, a.Color)
}
