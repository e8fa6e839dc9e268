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

// metaGroup is the group that every cluster has.
const metaGroup = "meta"

type raftCommands struct{ *command.Program }

func (a raftCommands) command() *cobra.Command {
	var o command.Connection
	return o.Group("raft", "Look at Raft groups, move their leadership, take snapshots", a.status(&o), a.transfer(&o), a.snapshot(&o),
		a.changeMember(&o, client.RaftAddLearner, "Add a node's replica to a group (default meta) as a learner"),
		a.changeMember(&o, client.RaftPromote, "Give a learner a vote"),
		a.changeMember(&o, client.RaftDemote, "Make a voter a learner"),
		a.changeMember(&o, client.RaftRemove, "Remove a node's replica; stop the node first, or the autopilot adds it again"))
}

// raftOverview is what raft status shows: a node's groups and disk, and the replicas of one group.
type raftOverview struct {
	Node  *client.RaftNode  `json:"node"`
	Group *client.RaftGroup `json:"group"`
}

func groupArg(args []string) string {
	if len(args) == 0 {
		return metaGroup
	}
	return args[0]
}

func (a raftCommands) status(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "status [GROUP]", Short: "Show the replicas of a group (default meta): log, lag, snapshot, disk", Args: cobra.MaximumNArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			node, err := c.Raft(ctx)
			if err != nil {
				return err
			}
			g, err := c.Group(groupArg(args)).Status(ctx)
			if err != nil {
				return err
			}
			return a.Print(raftOverview{node, g}, func(b *bytes.Buffer) { a.tables(b, node, g) })
		}),
	}
}

func (a raftCommands) tables(b *bytes.Buffer, n *client.RaftNode, g *client.RaftGroup) {
	fmt.Fprintf(b, "group %s, leader %s, term %d\n\n", g.Group, command.LeaderCell(g.Leader).Text, g.Term)
	t := command.Table{Header: []string{"NODE", "ROLE", "COMMIT", "APPLIED", "LOG", "LAG", "BEHIND FOR", "SNAPSHOT", "AGE", "DISK"}}
	for _, r := range g.Replicas {
		lag, behind := "-", "-"
		if r.Lag != nil {
			lag, behind = fmt.Sprint(r.Lag.Entries), millis(r.Lag.Ms)
			if r.Lag.Snapshotting {
				lag += fmt.Sprintf(" (snapshot, %d %%)", r.Lag.SnapshotPercent)
			}
		}
		t.Row(r.NodeID, command.RoleCell(r.Role), r.Commit, appliedCell(r), fmt.Sprintf("%d-%d", r.FirstIndex, r.LastIndex),
			lag, behind, r.SnapshotIndex, age(r.SnapshotAgeMs), diskCell(r))
	}
	t.Write(b, a.Color)
	for _, r := range g.Replicas {
		if r.Halted != "" {
			fmt.Fprintf(b, "\nnode %d halted: %s\n", r.NodeID, r.Halted)
		}
		for _, problem := range r.Problems {
			fmt.Fprintf(b, "\nnode %d: %s\n", r.NodeID, problem)
		}
	}
	d := n.Disk
	fmt.Fprintf(b, "\ndisk of node %d: fsync %s median, %s p99, %s worst, %d batches\nlog file: %d bytes, %d live, %d queued\n", n.NodeID,
		micros(d.MedianMicro), micros(d.P99Micro), micros(d.WorstMicro), d.Batches, d.FileBytes, d.LiveBytes, d.QueuedBytes)
	if d.Error != "" {
		fmt.Fprintf(b, "the log store stopped: %s\n", d.Error)
	}
	b.WriteString(command.Wrap(fmt.Sprintf("groups of node %d: %s", n.NodeID, strings.Join(n.Groups, " ")), 80) + "\n")
}

func millis(ms int64) string { return (time.Duration(ms) * time.Millisecond).String() }
func micros(us int64) string { return (time.Duration(us) * time.Microsecond).String() }

func age(ms int64) string {
	if ms < 0 {
		return "-"
	}
	return millis(ms)
}

// appliedCell shows a backlog of committed entries by the time that it takes.
func appliedCell(r client.RaftReplica) command.Cell {
	if r.ApplyLagMs == 0 {
		return command.Cell{Text: fmt.Sprint(r.Applied)}
	}
	return command.Cell{Text: fmt.Sprintf("%d (%s behind)", r.Applied, millis(r.ApplyLagMs))}
}

// diskCell shows a write that hangs.
func diskCell(r client.RaftReplica) command.Cell {
	switch {
	case r.Halted != "":
		return command.Cell{Text: "halted", Color: command.Red}
	case r.Role == client.RoleUnknown:
		return command.Cell{Text: "-"}
	case r.WriteMs > 0:
		return command.Cell{Text: "waits " + millis(r.WriteMs), Color: command.Yellow}
	}
	return command.Cell{Text: "ok"}
}

func (a raftCommands) transfer(o *command.Connection) *cobra.Command {
	var to uint64
	c := &cobra.Command{
		Use: "transfer [GROUP]", Short: "Hand a group's leadership (default meta's) to another voter", Args: cobra.MaximumNArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			done, err := c.Group(groupArg(args)).TransferLeadership(ctx, to)
			if err != nil {
				return err
			}
			return a.Print(done, func(b *bytes.Buffer) {
				fmt.Fprintf(b, "node %d leads group %s in term %d\n", done.Leader, groupArg(args), done.Term)
			})
		}),
	}
	c.Flags().Uint64Var(&to, "to", 0, "node that shall lead; without it the voter that is caught up best")
	return c
}

func (a raftCommands) snapshot(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "snapshot [GROUP]", Short: "Make the node that is asked take a snapshot of its replica (default meta's)", Args: cobra.MaximumNArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			taken, err := c.Group(groupArg(args)).TakeSnapshot(ctx)
			if err != nil {
				return err
			}
			return a.Print(taken, func(b *bytes.Buffer) {
				fmt.Fprintf(b, "group %s has a snapshot of index %d\n", groupArg(args), taken.Index)
			})
		}),
	}
}

func (a raftCommands) changeMember(o *command.Connection, change client.RaftChange, short string) *cobra.Command {
	var node uint64
	var replica string
	c := &cobra.Command{
		Use: string(change) + " [GROUP]", Short: short, Args: cobra.MaximumNArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			done, err := c.Group(groupArg(args)).ChangeMember(ctx, change, node, replica)
			if err != nil {
				return err
			}
			return a.Print(done, func(b *bytes.Buffer) {
				fmt.Fprintf(b, "group %s: voters %v, learners %v\n", groupArg(args), done.Voters, done.Learners)
			})
		}),
	}
	c.Flags().Uint64Var(&node, "node", 0, "the node's id")
	c.Flags().StringVar(&replica, "replica", "", "its replica, where it has several in the group")
	_ = c.MarkFlagRequired("node")
	return c
}
