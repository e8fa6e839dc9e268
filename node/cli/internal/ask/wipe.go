package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func (a kindCommands) wipe(o *command.Connection) *cobra.Command {
	var onlyStatus bool
	var limit time.Duration
	c := &cobra.Command{
		Use: "wipe", Short: "Remove erased data from the files of all nodes now", Args: cobra.NoArgs,
		Long: `Remove erased data from the files of all nodes now, and wait for that. The
cluster also does it by itself, within the setting wipe_within. A wipe rewrites
every partition that can hold such data, so erase all keys first, and wipe once.

The command exits with 5 if the time is up, or if only nodes are left that can't
be reached or that need your help. It names them, and the wipe goes on.`,
	}
	c.RunE = o.Asking(func(ctx context.Context, cluster *client.Client, _ []string) error {
		if limit <= 0 {
			return command.Usage("--wait is %v, want more than 0", limit)
		}
		ask := cluster.Wipe
		if onlyStatus {
			ask = cluster.WipeStatus
		}
		status, err := ask(ctx)
		if err == nil && !onlyStatus {
			status, err = a.awaitWipe(ctx, cluster, status, limit)
		}
		if err != nil {
			return err
		}
		return a.Print(status, func(b *bytes.Buffer) { describeWipe(b, status) })
	})
	c.Flags().BoolVar(&onlyStatus, "status", false, "begin no wipe, and only show whether one is owed")
	c.Flags().DurationVar(&limit, "wait", time.Hour, "how long to wait")
	c.MarkFlagsMutuallyExclusive("status", "wait")
	return c
}

// awaitWipe outlasts elections and restarts, because the wipe does too.
func (a kindCommands) awaitWipe(ctx context.Context, cluster *client.Client, status *client.WipeStatus, limit time.Duration) (*client.WipeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	line := newWaitLine(a.Program)
	defer line.end()
	wanted, missing := status.Begun, wipeLacks(status)
	for status.Finished < wanted {
		line.show(&stageError{"the nodes wipe their files", errors.New(strings.Join(missing, "; "))})
		if wipeIsStuck(status) || live.Sleep(ctx, nil, waitPoll) != nil {
			return nil, &client.Error{Code: client.CodeNotReady, Message: fmt.Sprintf("wipe %d hasn't finished, and goes on by itself: %s", wanted, strings.Join(missing, "; "))}
		}
		switch latest, err := cluster.WipeStatus(ctx); {
		case err == nil:
			status, missing = latest, wipeLacks(latest)
		case errors.Is(err, client.CodeUnauthorized), errors.Is(err, client.CodeForbidden):
			return nil, err
		case ctx.Err() == nil:
			missing = []string{withoutURL(err).Error()}
		}
	}
	return status, nil
}

func wipeIsStuck(status *client.WipeStatus) bool {
	return len(status.Nodes) > 0 && !slices.ContainsFunc(status.Nodes, func(n client.WipingNode) bool { return !n.Unreachable && !n.NeedsOperator })
}

// wipeLacks lists what a running wipe waits for.
func wipeLacks(status *client.WipeStatus) (missing []string) {
	switch {
	case status.AwaitsPoint:
		return []string{"all nodes have wiped their files, but there is no new restore point yet"}
	case len(status.Nodes) == 0:
		return []string{"the leader of the metadata has yet to read the nodes' reports"}
	}
	for _, n := range status.Nodes {
		missing = append(missing, fmt.Sprintf("node %d: %s", n.ID, n.Waits))
	}
	return missing
}

func describeWipe(b *bytes.Buffer, status *client.WipeStatus) {
	if status.Finished > 0 {
		fmt.Fprintf(b, "Wipe %d finished on all nodes at %s.\n", status.Finished, status.FinishedAt.Format(time.RFC3339))
	}
	switch {
	case status.LastPoint == 0:
	case status.LastPointExpires.IsZero():
		fmt.Fprintf(b, "Restore points up to %d may contain the data. They never expire, because backups are off.\n", status.LastPoint)
	default:
		fmt.Fprintf(b, "Restore points up to %d may contain the data. The last expires at about %s.\n", status.LastPoint, status.LastPointExpires.Format(time.RFC3339))
	}
	if status.KeptPoint != 0 {
		fmt.Fprintf(b, "Point %d stays for longer while it is the last with complete logs. "+
			"Once it has outlived backup.keep, \"rivven-node backup expire\" deletes it.\n", status.KeptPoint)
	}
	switch {
	case status.Running:
		fmt.Fprintf(b, "Wipe %d is under way:\n", status.Begun)
		for _, text := range wipeLacks(status) {
			fmt.Fprintf(b, "  %s\n", command.Escape(text))
		}
	case !status.OwedSince.IsZero():
		fmt.Fprintf(b, "Data that was erased since %s waits for the next wipe.\n", status.OwedSince.Format(time.RFC3339))
	default:
		b.WriteString("No erased data waits for a wipe.\n")
	}
}
