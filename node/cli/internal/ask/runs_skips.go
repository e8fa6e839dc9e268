package ask

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// skipList is the output of "runs skips", and a part of a schedule's stored state.
type skipList struct {
	Skips []skip `json:"skips"`
}

// skip is a workflow.Skip.
type skip struct {
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`
	Count  int       `json:"count"`
	Reason string    `json:"reason"`
}

func (a runCommands) skips(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "skips WORKFLOW SCHEDULE", Short: "List the due times at which a schedule has started no run", Args: cobra.ExactArgs(2),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			key, err := c.Durable(args[0]).Key(ctx, args[1])
			if err != nil {
				return err
			}
			l, isSchedule := skipsIn(key.State)
			if !isSchedule {
				return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("kind %q has no schedule %.100q", args[0], args[1])}
			}
			if len(l.Skips) == 0 {
				return a.PrintLine(skipList{Skips: []skip{}}, fmt.Sprintf("schedule %q has recorded no skips", args[1]))
			}
			return a.Print(l, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"FIRST", "LAST", "TIMES", "REASON"}}
				for _, s := range l.Skips {
					t.Row(s.First.Format(time.RFC3339), s.Last.Format(time.RFC3339), s.Count, s.Reason)
				}
				t.Write(b, a.Color)
			})
		}),
	}
}

func skipsIn(state *client.Payload) (l skipList, isSchedule bool) {
	var stored struct {
		Cron      string
		Timetable *skipList
	}
	if state == nil || json.Unmarshal(state.Value, &stored) != nil {
		return l, false
	}
	if stored.Timetable == nil {
		return l, stored.Cron != ""
	}
	return *stored.Timetable, true
}
