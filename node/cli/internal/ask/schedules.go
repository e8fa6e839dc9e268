package ask

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

type scheduleCommands struct{ *command.Program }

func (a scheduleCommands) command() *cobra.Command {
	var o command.Connection
	return o.Group("schedules", "See and steer the schedules of a workflow", a.list(&o), a.show(&o), a.pause(&o), a.resume(&o), a.trigger(&o), a.backfill(&o))
}

type scheduleList struct {
	Schedules []schedule `json:"schedules"`
	More      bool       `json:"more"`
}

func (a scheduleCommands) list(o *command.Connection) *cobra.Command {
	var limit uint32
	c := &cobra.Command{
		Use: "list WORKFLOW", Short: "List the schedules of a workflow, by name", Args: cobra.ExactArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			l, err := listSchedules(ctx, c.Durable(args[0]), limit)
			if err != nil {
				return err
			}
			return a.Print(l, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"NAME", "TIMES", "STATE", "NEXT", "OVERLAP", "OPEN", "WAITING", "SKIPPED"}}
				for _, s := range l.Schedules {
					t.Row(s.Name, s.Cron, s.State, s.next(), s.Overlap, len(s.Open), len(s.Waiting), s.skipped())
				}
				t.Write(b, a.Color)
				if l.More {
					b.WriteString("more schedules follow: use --limit 0 for all\n")
				}
			})
		}),
	}
	limitFlag(a.Program, c, &limit, "schedules")
	return c
}

func listSchedules(ctx context.Context, kind client.Durable, limit uint32) (scheduleList, error) {
	l, q := scheduleList{Schedules: []schedule{}}, client.IndexQuery{Limit: min(rowsLeft(limit, 0)+1, pageRows)}
	for more := true; more; more = q.After != "" {
		page, err := queryWorkflow(ctx, kind, "schedule", q)
		if err != nil {
			return l, err
		}
		for _, entry := range page.Entries {
			if rowsLeft(limit, len(l.Schedules)) == 0 {
				l.More = true
				return l, nil
			}
			if s, isSchedule := scheduleIn(entry.Key, entry.State); isSchedule {
				l.Schedules = append(l.Schedules, s)
			}
		}
		q.After = page.Next
	}
	return l, nil
}

// queryWorkflow reads one of the indexes that package workflow declares.
func queryWorkflow(ctx context.Context, kind client.Durable, index string, q client.IndexQuery) (*client.IndexEntries, error) {
	page, err := kind.Query(ctx, index, q)
	if failure, ok := errors.AsType[*client.Error](err); ok && failure.Code == client.CodeNotFound && strings.Contains(failure.Message, "has no index") {
		err = &client.Error{Code: client.CodeNotFound, Message: "the kind is no workflow"}
	}
	return page, err
}

func (a scheduleCommands) show(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "show WORKFLOW SCHEDULE", Short: "Show a schedule, with its open and recent runs and its skips", Args: cobra.ExactArgs(2),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			key, err := c.Durable(args[0]).Key(ctx, args[1])
			if err != nil {
				return err
			}
			s, isSchedule := scheduleIn(args[1], key.State)
			if !isSchedule {
				return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("kind %q has no schedule %.100q", args[0], args[1])}
			}
			return a.Print(s, func(b *bytes.Buffer) {
				kindCommands(a).writeBlock(b, command.Cell{Text: fmt.Sprintf("schedule %q is %s", s.Name, s.State), Color: command.Bold}, s.about())
				if len(s.Skips) == 0 {
					return
				}
				t := command.Table{Header: []string{"FIRST SKIPPED", "LAST SKIPPED", "TIMES", "REASON"}}
				for _, skip := range s.Skips {
					t.Row(skip.First.Format(time.RFC3339), skip.Last.Format(time.RFC3339), skip.Count, skip.Reason)
				}
				b.WriteByte('\n')
				t.Write(b, a.Color)
			})
		}),
	}
}

// scheduleOrder is the message with which package workflow steers a schedule, and scheduleReceipt is its answer.
type scheduleOrder struct {
	Do          string
	Note        string    `json:",omitempty"`
	First, Last time.Time `json:",omitzero"`

	requestID string
}

type scheduleReceipt struct {
	ID    string `json:"id,omitempty"`
	Count int    `json:"count,omitempty"`
}

// send gives the order to the schedule in the arguments WORKFLOW SCHEDULE, and prints its effect.
func (a scheduleCommands) send(ctx context.Context, c *client.Client, args []string, order scheduleOrder) error {
	body, err := json.Marshal(order)
	if err != nil {
		return err
	}
	text, err := c.Call(ctx, client.Call{Kind: args[0], Key: args[1], Message: "go.workflow.runtime.Schedule", Body: body, RequestID: cmp.Or(order.requestID, rand.Text())})
	if err != nil {
		return err
	}
	var receipt scheduleReceipt
	if err := json.Unmarshal(text, &receipt); err != nil {
		return err
	}
	effects := map[string]string{
		"pause": "is paused", "resume": "is active",
		"trigger": fmt.Sprintf("will start the run %q", receipt.ID), "backfill": fmt.Sprintf("will start the missing runs of %d times%s", receipt.Count, order.period()),
	}
	return a.PrintLine(receipt, fmt.Sprintf("schedule %q %s", args[1], effects[order.Do]))
}

// period spells out the bounds of a backfill, because a date without a time stands for the beginning of its day.
func (o scheduleOrder) period() string {
	text := fmt.Sprintf(", from %s to %s", o.First.Format(time.RFC3339), o.Last.Format(time.RFC3339))
	if day := o.Last.Format(time.DateOnly); o.Last.Equal(o.Last.Truncate(24 * time.Hour)) {
		text += fmt.Sprintf("; that leaves out the rest of %s, which %[1]sT23:59:59Z would include", day)
	}
	return text
}

func (a scheduleCommands) steer(o *command.Connection, order *scheduleOrder, short string) *cobra.Command {
	return &cobra.Command{
		Use: order.Do + " WORKFLOW SCHEDULE", Short: short, Args: cobra.ExactArgs(2),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error { return a.send(ctx, c, args, *order) }),
	}
}

func (a scheduleCommands) pause(o *command.Connection) *cobra.Command {
	order := &scheduleOrder{Do: "pause"}
	c := a.steer(o, order, "Skip the times of a schedule until it is resumed")
	c.Flags().StringVar(&order.Note, "note", "", "tells others why it is paused")
	return c
}

func (a scheduleCommands) resume(o *command.Connection) *cobra.Command {
	return a.steer(o, &scheduleOrder{Do: "resume"}, "Let a paused schedule start runs again")
}

func (a scheduleCommands) trigger(o *command.Connection) *cobra.Command {
	order := &scheduleOrder{Do: "trigger"}
	c := a.steer(o, order, "Start one extra run, as soon as the schedule's policy allows")
	c.Flags().StringVar(&order.requestID, "request-id", "", "makes it safe to repeat the command")
	return c
}

func (a scheduleCommands) backfill(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "backfill WORKFLOW SCHEDULE FIRST [LAST]", Short: "Start the missing runs of past times", Args: cobra.RangeArgs(3, 4),
		Long: `Start the missing runs of past times. FIRST and LAST are included, and are as in
RFC 3339, or say how long ago, such as 8h. Without LAST it goes up to now.
A time whose run has expired runs again.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			bounds := [2]timeFlag{1: {at: time.Now()}}
			for i, text := range args[2:] {
				if err := bounds[i].Set(text); err != nil {
					return command.Usage("%.100q is no time: %v", text, err)
				}
			}
			return a.send(ctx, c, args, scheduleOrder{Do: "backfill", First: bounds[0].at.UTC(), Last: bounds[1].at.UTC()})
		}),
	}
}
