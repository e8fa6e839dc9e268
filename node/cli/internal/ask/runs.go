package ask

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

type runCommands struct{ program }

func (a runCommands) command() *cobra.Command {
	var o command.Connection
	c := o.Group("runs", "Start, see and steer the runs of a workflow", a.list(&o), a.show(&o), a.start(&o), a.signal(&o), a.skips(&o),
		a.steer(&o, "Cancel", "Ask a run to end, after its compensations", "is asked to end"),
		a.steer(&o, "Kill", "End a run and its children at once, without compensations", "has ended"),
		a.steer(&o, "Retry", "Take the failed steps of a failed run again, or replay a parked one", "is tried again"))
	c.Long = c.Short + ".\nThe role admin can steer every workflow, and a caller those with workflow.Expose."
	return c
}

// run has the fields that a run's stored state and its workflow.Status have in common.
type run struct {
	ID      string    `json:"id"`
	Phase   string    `json:"phase"`
	Version int       `json:"version"`
	Steps   int       `json:"steps"`
	Started time.Time `json:"started"`
	Problem string    `json:"problem,omitempty"`

	Attributes map[string]string `json:"attributes,omitempty"`
}

type runError struct {
	Reason string `json:"reason"`
	Text   string `json:"text"`
}

func (e *runError) String() string { return e.Reason + ": " + e.Text }

// shownRun is the output of "runs show".
type shownRun struct {
	run
	Text    string    `json:"text,omitempty"`
	Error   *runError `json:"error,omitempty"`
	Journal []runStep `json:"journal"`
}

type runStep struct {
	Sort   string    `json:"sort"`
	Name   string    `json:"name,omitempty"`
	Key    string    `json:"key,omitempty"`
	Ended  time.Time `json:"ended,omitzero"`
	Result string    `json:"result,omitempty"`
	Error  *runError `json:"error,omitempty"`
}

func (s runStep) outcome() string {
	switch {
	case s.Error != nil:
		return s.Error.String()
	case s.Ended.IsZero() && s.Sort != "patch" && s.Sort != "cancellation":
		return "open"
	}
	return cmp.Or(s.Result, "done")
}

// askRun sends a message without input to the run in the arguments WORKFLOW ID.
func askRun[T any](ctx context.Context, c *client.Client, args []string, message string, answer *T) error {
	text, err := c.Call(ctx, client.Call{Kind: args[0], Key: args[1], Message: message})
	if err != nil {
		return err
	}
	return json.Unmarshal(text, answer)
}

func (a runCommands) show(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "show WORKFLOW ID", Short: "Show a run, and its steps with their results and errors", Args: cobra.ExactArgs(2),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			var r shownRun
			if err := askRun(ctx, c, args, "Status", &r); err != nil {
				return err
			}
			if err := askRun(ctx, c, args, "Steps", &r.Journal); err != nil {
				return err
			}
			return a.Print(r, func(b *bytes.Buffer) {
				var about rows
				about.add(true, "started", "%s, with version %d", r.Started.Format(time.RFC3339), r.Version)
				about.add(r.Text != "", "status", "%s", r.Text)
				about.add(len(r.Attributes) > 0, "attributes", "%s", r.attributes())
				about.add(r.Problem != "", "problem", "%s", r.Problem)
				about.add(r.Error != nil, "error", "%v", r.Error)
				kindCommands(a).writeBlock(b, command.Cell{Text: fmt.Sprintf("run %q is %s", r.ID, command.Escape(r.Phase)), Color: command.Bold}, about)
				t := command.Table{Header: []string{"STEP", "SORT", "NAME", "KEY", "OUTCOME"}}
				for number, s := range r.Journal {
					t.Row(number, s.Sort, cmp.Or(s.Name, "-"), cmp.Or(s.Key, "-"), s.outcome())
				}
				b.WriteByte('\n')
				t.Write(b, a.Color)
			})
		}),
	}
}

func (a runCommands) start(o *command.Connection) *cobra.Command {
	var wait time.Duration
	c := &cobra.Command{
		Use: "start WORKFLOW ID [JSON]", Short: "Start a run, unless it exists with the same input", Args: cobra.RangeArgs(2, 3),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			input, err := jsonArgument(args[2:])
			if err != nil {
				return err
			}
			call := client.Call{Kind: args[0], Key: args[1], Message: "Start", Body: input, RequestID: rand.Text(), Wait: wait}
			if wait > 0 {
				call.Message = "Execute"
				return a.printReply(ctx, c, call)
			}
			if _, err := c.Call(ctx, call); err != nil {
				return err
			}
			return a.PrintLine(struct{}{}, fmt.Sprintf("run %q has started", args[1]))
		}),
	}
	c.Flags().DurationVar(&wait, "wait", 0, "wait so long for the result, and print it")
	return c
}

func (a runCommands) signal(o *command.Connection) *cobra.Command {
	var id string
	c := &cobra.Command{
		Use: "signal WORKFLOW ID SIGNAL [JSON]", Short: "Send a signal to a run", Args: cobra.RangeArgs(3, 4),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			value, err := jsonArgument(args[3:])
			if err != nil {
				return err
			}
			if _, err := c.Call(ctx, client.Call{Kind: args[0], Key: args[1], Message: args[2], Body: value, RequestID: cmp.Or(id, rand.Text())}); err != nil {
				return err
			}
			return a.PrintLine(struct{}{}, fmt.Sprintf("run %q has the signal", args[1]))
		}),
	}
	c.Flags().StringVar(&id, "request-id", "", "makes it safe to repeat the command")
	return c
}

func (a runCommands) steer(o *command.Connection, message, short, done string) *cobra.Command {
	return &cobra.Command{
		Use: strings.ToLower(message) + " WORKFLOW ID", Short: short, Args: cobra.ExactArgs(2),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if _, err := c.Call(ctx, client.Call{Kind: args[0], Key: args[1], Message: message, RequestID: rand.Text()}); err != nil {
				return err
			}
			return a.PrintLine(struct{}{}, fmt.Sprintf("run %q %s", args[1], done))
		}),
	}
}
