package ask

import (
	"bytes"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

const erasingHelp = `

The command waits until the erasure is complete. Repeat it if it fails or is
interrupted. The bytes leave the nodes' files later: see "kinds wipe".`

func (a kindCommands) erase(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "erase NAME KEY", Short: "Make all that is stored for a key unreadable, for good", Args: cobra.ExactArgs(2),
		Long: `Erase the state, items, events, history, index entries, unique values, pending
work and remembered answers of a key, even if the key was deleted before. Its
messages are still delivered, and callers that wait for it get a failure. What
other keys have stored about it stays.` + erasingHelp,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			return a.eraseKey(ctx, c.Durable(args[0]), "key", args[1])
		}),
	}
}

func (a runCommands) erase(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "erase WORKFLOW ID", Short: "Make all that is stored for a run unreadable, for good", Args: cobra.ExactArgs(2),
		Long: `Erase the input, journal, result and attributes of a run. Its id stays taken
until its retention ends. Kill the run first if it is open, or has a failed
compensation. Its children are runs of their own, and are not erased.` + erasingHelp,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			kind := c.Durable(args[0])
			if _, err := queryWorkflow(ctx, kind, "started", client.IndexQuery{Limit: 1}); err != nil { // a wrong name must not erase an actor
				return err
			}
			return a.eraseKey(ctx, kind, "run", args[1])
		}),
	}
}

func (a program) eraseKey(ctx context.Context, kind client.Durable, noun, key string) error {
	var told string
	err := kind.EraseKey(ctx, key, client.EraseOptions{Waiting: func(what string) {
		if what != told {
			told = what
			_, _ = fmt.Fprintln(a.Err, "waiting for", command.Escape(what)) // progress: the result doesn't depend on it
		}
	}})
	if err != nil {
		return err
	}
	return a.Print(map[string]string{"erased": key}, func(b *bytes.Buffer) { fmt.Fprintf(b, "%s %q is erased\n", noun, key) })
}
