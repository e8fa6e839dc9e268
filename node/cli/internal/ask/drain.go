package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

const drainPoll = time.Second

func (a program) membersDrain(o *command.Connection) *cobra.Command {
	var limit time.Duration
	c := &cobra.Command{
		Use: "drain NODE", Short: "Move the replicas and leaderships of a node to other nodes", Args: cobra.ExactArgs(1),
		Long: `Move the replicas and leaderships of a node to other nodes, and give it no new
ones. The command shows the progress and returns when the node has none left.
Then it can be stopped without a loss of redundancy, and removed. The drain
continues if the command is interrupted, and lasts until "members undrain", also
if the node restarts. "partitions plan --drain NODE" shows beforehand what
would move.

A replica of a tracked topic leaves only after its successor has caught up. If
the node runs, the drain also waits until it has deleted that replica's data.

A restart needs no drain: a node hands over its leaderships whenever it stops,
and keeps its replicas.`,
		RunE: withNode(o, func(ctx context.Context, c *client.Client, node uint64) error {
			status, err := c.Drain(ctx, node)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			status, err = a.followDrain(ctx, c, status)
			if err != nil {
				return err
			}
			return a.Print(status, func(b *bytes.Buffer) {
				fmt.Fprintf(b, "node %d is drained: it can be stopped, and then removed with \"members remove %d\"\n", node, node)
			})
		}),
	}
	c.Flags().DurationVar(&limit, "wait", time.Hour, "how long to wait for the end of the drain")
	return c
}

// followDrain reports the progress until the node has no replicas and leaderships, or they can't move.
func (a program) followDrain(ctx context.Context, c *client.Client, status *client.DrainStatus) (*client.DrainStatus, error) {
	progress := drainProgress{began: time.Now(), replicas: status.Replicas}
	for said := ""; !status.Done; {
		if !status.Draining {
			return nil, &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("the drain of node %d was ended by somebody else", status.Node)}
		}
		if status.Blocked != "" && status.Leaders == 0 {
			return nil, &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("node %d leads nothing any more, but its drain is blocked: %s", status.Node, status.Blocked)}
		}
		if line := progress.line(status, time.Now()); line != said && a.Output != command.FormatJSON {
			_, _ = fmt.Fprintln(a.Err, line) // progress: the result doesn't depend on it
			said = line
		}
		if live.Sleep(ctx, nil, drainPoll) != nil {
			return nil, &client.Error{Code: client.CodeTimeout, Message: fmt.Sprintf("node %d still has %s; the drain continues%s", status.Node, holdings(status), awaited(status)), Cause: ctx.Err()}
		}
		next, err := c.Drained(ctx, status.Node)
		switch {
		case err == nil:
			status = next
		case ctx.Err() == nil && !errors.Is(err, client.CodeTimeout) && !errors.Is(err, client.CodeNotLeader) && !errors.Is(err, client.CodeUnavailable):
			return nil, err
		}
	}
	return status, nil
}

func holdings(s *client.DrainStatus) string {
	replicas := plural.Of(s.Replicas, "replica")
	if s.Bytes > 0 {
		replicas += " with " + plural.Bytes(s.Bytes) + " of logs"
	}
	return replicas + " and " + plural.Of(s.Leaders, "leadership")
}

// awaited returns what the drain waits for in tracked topics, as the end of a line.
func awaited(s *client.DrainStatus) string {
	switch {
	case s.MissingBytes > 0:
		return "; the other nodes lack " + plural.Bytes(s.MissingBytes) + " of room to take them all"
	case s.Progress != "":
		return "; waiting for " + command.Escape(s.Progress)
	case s.Dropping > 0:
		return "; deleting the data of " + plural.Of(s.Dropping, "partition")
	}
	return ""
}

// drainProgress estimates when a drain ends.
type drainProgress struct {
	began    time.Time
	replicas int // at the beginning
}

func (p drainProgress) line(s *client.DrainStatus, now time.Time) string {
	line := fmt.Sprintf("node %d: %s left", s.Node, holdings(s))
	if s.VoteNeeded {
		line += ", and the metadata needs its vote"
	}
	if s.Blocked != "" {
		return line + "; " + s.Blocked
	}
	if moved := p.replicas - s.Replicas; moved > 0 && s.Replicas > 0 {
		left := now.Sub(p.began) * time.Duration(s.Replicas) / time.Duration(moved)
		line += fmt.Sprintf(", about %v", left.Round(time.Second))
	}
	return line + awaited(s)
}

func (a program) membersUndrain(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "undrain NODE", Short: "End a drain: the node gets replicas again", Args: cobra.ExactArgs(1),
		RunE: withNode(o, func(ctx context.Context, c *client.Client, node uint64) error {
			status, err := c.Undrain(ctx, node)
			if err != nil {
				return err
			}
			return a.Print(status, func(b *bytes.Buffer) { fmt.Fprintf(b, "node %d no longer drains\n", node) })
		}),
	}
}

func (a program) membersRemove(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "remove NODE", Short: "Remove a node that has stopped and has no replicas", Args: cobra.ExactArgs(1),
		Long: `Remove a node from the cluster, after it was drained and stopped. A node that
died can be drained, too: its replicas are then created on other nodes. A node
that still has replicas is refused, because their data could be lost.

If the node starts again, it joins again. "members block" prevents that.`,
		RunE: withNode(o, func(ctx context.Context, c *client.Client, node uint64) error {
			if err := c.RemoveMember(ctx, node); err != nil {
				return err
			}
			return a.Print(map[string]uint64{"removed": node}, func(b *bytes.Buffer) { fmt.Fprintf(b, "node %d is removed\n", node) })
		}),
	}
}
