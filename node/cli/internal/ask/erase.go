package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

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
			if err := eraseKey(ctx, a.Program, c.Durable(args[0]), args[1]); err != nil {
				return err
			}
			return a.Print(erased{Key: args[1]}, func(b *bytes.Buffer) { fmt.Fprintf(b, "key %q is erased\n", args[1]) })
		}),
	}
}

func (a runCommands) erase(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "erase WORKFLOW ID", Short: "Make all that is stored for a run unreadable, for good", Args: cobra.ExactArgs(2),
		Long: `Erase the input, journal, result and attributes of a run. Its id stays taken
until its retention ends. Kill the run first if it is open, or has a failed
compensation. Its children are runs of their own, and are not erased. The
command names those that the run has started since its last Continue.` + erasingHelp,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			kind := c.Durable(args[0])
			if _, err := queryWorkflow(ctx, kind, "started", client.IndexQuery{Limit: 1}); err != nil { // a wrong name must not erase an actor
				return err
			}
			result := childrenOf(ctx, c, args)
			if err := eraseKey(ctx, a.Program, kind, args[1]); err != nil {
				return result.addTo(err)
			}
			return a.Print(result, func(b *bytes.Buffer) { fmt.Fprintf(b, "run %q is erased\n%s", args[1], result.describeChildren()) })
		}),
	}
}

// erased is the output of "kinds erase" and "runs erase".
type erased struct {
	Key      string     `json:"erased"`
	Children []childRun `json:"children,omitempty"`
	// ChildrenError says why the children of the run aren't known.
	ChildrenError string `json:"children_error,omitempty"`
}

type childRun struct {
	Workflow string `json:"workflow"`
	ID       string `json:"id"`
}

// childrenOf reads the journal of a run while there is one. An error must not prevent the erasure, because an
// interrupted erasure is one of its causes.
func childrenOf(ctx context.Context, c *client.Client, args []string) erased {
	result := erased{Key: args[1]}
	steps, err := askSteps(ctx, c, args)
	if err != nil && !errors.Is(err, client.CodeNotFound) {
		result.ChildrenError = withoutURL(err).Error()
	}
	for _, s := range steps {
		if child := (childRun{s.Name, s.Key}); s.Sort == "child" && !slices.Contains(result.Children, child) {
			result.Children = append(result.Children, child)
		}
	}
	return result
}

func (e erased) describeChildren() string {
	if e.ChildrenError != "" {
		return fmt.Sprintf("any children are not erased, and can't be listed: %s\n", command.Escape(e.ChildrenError))
	}
	var text strings.Builder
	for _, child := range e.Children {
		fmt.Fprintf(&text, "its child %s %q is not erased\n", command.Escape(child.Workflow), child.ID)
	}
	return text.String()
}

// addTo names the children in the error of an erasure that may go on, because a repetition would find no journal.
func (e erased) addTo(err error) error {
	if len(e.Children) == 0 || errors.Is(err, client.CodeRefused) {
		return err
	}
	return fmt.Errorf("%w\n%s", err, strings.TrimSpace(e.describeChildren()))
}

func eraseKey(ctx context.Context, a *command.Program, kind client.Durable, key string) error {
	var told string
	return kind.EraseKey(ctx, key, client.EraseOptions{Waiting: func(what string) {
		if what != told {
			told = what
			_, _ = fmt.Fprintln(a.Err, "waiting for", command.Escape(what)) // progress: the result doesn't depend on it
		}
	}})
}
