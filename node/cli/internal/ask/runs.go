package ask

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

type runCommands struct{ *command.Program }

func (a runCommands) command() *cobra.Command {
	var o command.Connection
	c := o.Group("runs", "Start, see and steer the runs of a workflow", a.list(&o), a.show(&o), a.start(&o), a.signal(&o), a.query(&o), a.update(&o),
		a.rewind(&o), a.apply(&o), a.erase(&o),
		a.steer(&o, "Cancel", "Ask a run to end, after its compensations", effectOfCancel),
		a.steer(&o, "Kill", "End a run and its children at once, and give up its compensations", effectOfKill),
		a.steer(&o, "Retry", "Repeat a run's failed steps or compensations, or replay a parked run", effectOfRetry))
	c.Long = c.Short + ".\nThe role admin can steer every workflow, and a caller what workflow.Expose or ExposeOnly offers."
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
	Cancelled  bool              `json:"cancelled,omitempty"`

	// These have other names in the state and in the status.
	UnreadSignals     map[string]int `json:"unread_signals,omitempty"`
	CompensationError *runError      `json:"compensation_error,omitempty"`
	givenUp           bool           // the compensation
}

func (r run) hasEnded() bool { return r.Phase != "" && r.Phase != "running" && r.Phase != "parked" }

func (r run) unread() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(r.UnreadSignals)) {
		all = append(all, fmt.Sprintf("%s (%d)", name, r.UnreadSignals[name]))
	}
	return strings.Join(all, ", ")
}

type runError struct {
	Reason string `json:"reason"`
	Text   string `json:"text"`
}

func (e *runError) String() string { return e.Reason + ": " + e.Text }

// runStatus is a workflow.Status.
type runStatus struct {
	run
	Text  string    `json:"text,omitempty"`
	Error *runError `json:"error,omitempty"`
	Notes []string  `json:"notes,omitempty"`
}

// troubles lists what has gone wrong with a run, and what an operator may not expect.
func (r runStatus) troubles(workflow string) (all rows) {
	all.add(r.Problem != "", "problem", "%s", r.Problem)
	if r.Error != nil {
		for line := range strings.SplitSeq(r.Error.String(), "\n") { // each failed compensation adds one
			all.add(true, "error", "%s", line)
		}
	}
	all.add(r.CompensationError != nil, "undo", "%v", r.CompensationError)
	all.add(len(r.UnreadSignals) > 0, "unread", "%s", r.unread())
	for _, note := range r.Notes {
		all.add(true, "note", "%s", note)
	}
	all.add(r.Cancelled && !r.hasEnded(), "to end it", "rivven-node runs kill %s ID", workflow)
	return all
}

// shownRun is the output of "runs show".
type shownRun struct {
	runStatus
	Journal []runStep `json:"journal"`
	// JournalError says why the steps are missing.
	JournalError string `json:"journal_error,omitempty"`
}

type runStep struct {
	Sort   string    `json:"sort"`
	Name   string    `json:"name,omitempty"`
	Key    string    `json:"key,omitempty"`
	Ended  time.Time `json:"ended,omitzero"`
	Result string    `json:"result,omitempty"`
	Error  *runError `json:"error,omitempty"`

	LateResult string `json:"late_result,omitempty"`
	Attempts   int    `json:"attempts,omitempty"`
	LastError  string `json:"last_error,omitempty"`
	Reused     bool   `json:"reused,omitempty"`
	Detached   bool   `json:"detached,omitempty"`
	Retries    int    `json:"retries,omitempty"`

	// closed says why a step without an outcome isn't open.
	closed string
}

// closeSteps marks the steps that have no outcome, and will never get one. A timer has none once it is cancelled.
func closeSteps(steps []runStep, isRunOpen bool) {
	for number := range steps {
		if !isRunOpen && steps[number].closed == "" {
			steps[number].closed = "abandoned"
		}
		target, err := strconv.Atoi(steps[number].Name)
		if steps[number].Sort == "cancellation" && err == nil && target >= 0 && target < number && steps[target].Sort == "timer" {
			steps[target].closed = fmt.Sprintf("stopped by step %d", number)
		}
	}
}

// summary returns the outcome, followed by what else has happened to the step.
func (s runStep) summary() string {
	text := s.outcome()
	if s.Retries > 0 {
		text += fmt.Sprintf("; taken %d times", s.Retries+1)
	}
	if s.Attempts > 0 {
		text += fmt.Sprintf("; attempt %d failed: %s", s.Attempts, s.LastError)
	}
	if s.LateResult != "" {
		text += "; succeeded later: " + s.LateResult
	}
	if s.Reused {
		text += "; reused an existing run"
	}
	return text
}

func (s runStep) outcome() string {
	switch {
	case s.Error != nil:
		return s.Error.String()
	case s.Ended.IsZero() && s.Detached:
		return "detached"
	case s.Ended.IsZero() && s.Sort != "patch" && s.Sort != "cancellation" && s.Sort != "update":
		return cmp.Or(s.closed, "open")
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

func askStatus(ctx context.Context, c *client.Client, args []string) (runStatus, error) {
	var answer struct {
		runStatus
		Unread    map[string]int
		NotUndone *runError `json:"CompensationError"`
	}
	err := askRun(ctx, c, args, "Status", &answer)
	answer.UnreadSignals, answer.CompensationError = answer.Unread, answer.NotUndone
	return answer.runStatus, err
}

func askSteps(ctx context.Context, c *client.Client, args []string) (steps []runStep, _ error) {
	var answer []struct {
		runStep
		Late string `json:"LateResult"`
		Last string `json:"LastError"`
	}
	err := askRun(ctx, c, args, "Steps", &answer)
	if answer != nil {
		steps = make([]runStep, len(answer))
	}
	for i, s := range answer {
		s.LateResult, s.LastError = s.Late, s.Last
		steps[i] = s.runStep
	}
	return steps, err
}

func (a runCommands) show(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "show WORKFLOW ID", Short: "Show a run, and its steps with their results and errors", Args: cobra.ExactArgs(2),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			status, err := askStatus(ctx, c, args)
			if err != nil {
				return err
			}
			r := shownRun{runStatus: status}
			r.Journal, err = askSteps(ctx, c, args)
			if errors.Is(err, client.CodeNotFound) { // an app may expose only the status
				r.JournalError = err.Error()
			} else if err != nil {
				return err
			}
			return a.Print(r, func(b *bytes.Buffer) {
				var about rows
				about.add(true, "started", "%s, with version %d", r.Started.Format(time.RFC3339), r.Version)
				isOpen := r.Phase == "running" || r.Phase == "parked"
				about.add(r.Text != "" && isOpen, "status", "%s", r.Text) // after the end it may still say that the run waits
				about.add(len(r.Attributes) > 0, "attributes", "%s", r.attributes())
				about = append(about, r.troubles(args[0])...)
				about.add(r.JournalError != "", "steps", "not shown: %s", r.JournalError)
				kindCommands(a).writeBlock(b, command.Cell{Text: fmt.Sprintf("run %q is %s", r.ID, command.Escape(r.Phase)), Color: command.Bold}, about)
				if r.JournalError != "" {
					return
				}
				t := command.Table{Header: []string{"STEP", "SORT", "NAME", "KEY", "OUTCOME"}}
				closeSteps(r.Journal, isOpen)
				for number, s := range r.Journal {
					t.Row(number, s.Sort, cmp.Or(s.Name, "-"), cmp.Or(s.Key, "-"), s.summary())
				}
				b.WriteByte('\n')
				t.Write(b, a.Color)
			})
		}),
	}
}

// effectOfStart gets the phase that the run had before, which is empty if there was none.
func effectOfStart(phase string) string {
	switch phase {
	case "":
		return "has started"
	case "failed":
		return `exists already and has failed, so nothing was started: use "runs retry", or another id`
	}
	return fmt.Sprintf("exists already and is %s, so nothing was started", command.Escape(phase))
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
				return printReply(ctx, a.Program, c, call)
			}
			before, _ := askStatus(ctx, c, args) // there may be no such run, or the app may expose only its start
			if _, err := c.Call(ctx, call); err != nil {
				return err
			}
			return a.PrintLine(struct{}{}, fmt.Sprintf("run %q %s", args[1], effectOfStart(before.Phase)))
		}),
	}
	c.Flags().DurationVar(&wait, "wait", 0, "wait so long for the result, and print it")
	return c
}
