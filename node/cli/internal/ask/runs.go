package ask

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

type runCommands struct{ program }

func (a runCommands) command() *cobra.Command {
	var o command.Connection
	c := command.Group("runs", "Start, see and steer the runs of a workflow", a.list(&o), a.show(&o), a.start(&o), a.signal(&o),
		a.steer(&o, "Cancel", "Ask a run to end, after its compensations", "is asked to end"),
		a.steer(&o, "Kill", "End a run and its children at once, without compensations", "has ended"),
		a.steer(&o, "Retry", "Take the failed steps of a failed run again, or replay a parked one", "is tried again"))
	c.Long = c.Short + ".\nThe role admin can steer every workflow, and a caller those with workflow.Expose."
	o.Flags(c)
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
}

var phases = []string{"running", "parked", "completed", "failed", "cancelled", "killed"}

// runList takes the pages of an export, until it is full.
type runList struct {
	Runs []run `json:"runs"`
	More bool  `json:"more"`

	phase string
	limit uint32
}

func (l *runList) Write(page []byte) (int, error) {
	for text := range bytes.Lines(page) {
		var line struct {
			Key       string
			Continues bool
			State     struct{ Value run }
		}
		err := json.Unmarshal(text, &line)
		r := line.State.Value
		switch r.ID = line.Key; {
		case err != nil:
			return 0, fmt.Errorf("the kind is no workflow: key %.100q: %w", line.Key, err)
		case line.Continues || !slices.Contains(phases, r.Phase) || l.phase != "" && r.Phase != l.phase:
		case rowsLeft(l.limit, len(l.Runs)) == 0:
			l.More = true
			return 0, errors.New("the list is full")
		default:
			l.Runs = append(l.Runs, r)
		}
	}
	return len(page), nil
}

func (a runCommands) list(o *command.Connection) *cobra.Command {
	l := runList{Runs: []run{}}
	c := &cobra.Command{
		Use: "list WORKFLOW [PREFIX]", Short: "List runs by their ids; this reads all runs with the prefix", Args: cobra.RangeArgs(1, 2),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if l.phase != "" && !slices.Contains(phases, l.phase) {
				return command.Usage("--phase is %q, want one of %s", l.phase, strings.Join(phases, ", "))
			}
			if _, err := c.Durable(args[0]).Export(ctx, &l, command.First(args[1:])); err != nil && !l.More {
				return err
			}
			return a.Print(l, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"ID", "PHASE", "VERSION", "STEPS", "STARTED", "PROBLEM"}}
				for _, r := range l.Runs {
					t.Row(r.ID, r.Phase, r.Version, r.Steps, r.Started.Format(time.RFC3339), cmp.Or(r.Problem, "-"))
				}
				if t.Write(b, a.Color); l.More {
					b.WriteString("more runs follow: use --limit 0 for all\n")
				}
			})
		}),
	}
	c.Flags().StringVar(&l.phase, "phase", "", "only the runs that are running, parked, completed, failed,\ncancelled or killed")
	c.Flags().Uint32Var(&l.limit, "limit", defaultRows, "the most runs to list; 0: all")
	return c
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
