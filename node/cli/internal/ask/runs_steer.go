package ask

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// glanceTimeout bounds the wait for a status that only serves to describe the effect of a command.
const glanceTimeout = 3 * time.Second

// glance returns a status without a phase if the run doesn't answer. A command must not fail for that.
func glance(ctx context.Context, c *client.Client, args []string) runStatus {
	ctx, cancel := context.WithTimeout(ctx, glanceTimeout)
	defer cancel()
	status, _ := askStatus(ctx, c, args)
	return status
}

// steer returns a command whose message has no answer, so effect describes it by the run's status.
func (a runCommands) steer(o *command.Connection, message, short string, effect func(before, after run) string) *cobra.Command {
	c := &cobra.Command{
		Use: strings.ToLower(message) + " WORKFLOW ID", Short: short, Args: cobra.ExactArgs(2),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			var before runStatus
			if message == "Cancel" { // the status of an open run replays its function, which Kill must never depend on
				before = glance(ctx, c, args)
			}
			if _, err := c.Call(ctx, client.Call{Kind: args[0], Key: args[1], Message: message, RequestID: rand.Text()}); err != nil {
				return err
			}
			after := glance(ctx, c, args)
			if after.Phase == "" {
				return a.PrintLine(struct{}{}, fmt.Sprintf(`run %q has accepted the command, but its status is unknown: see "rivven-node runs show %s ID"`, args[1], args[0]))
			}
			var b bytes.Buffer
			heading := command.Cell{Text: fmt.Sprintf("run %q %s", args[1], command.Escape(effect(before.run, after.run)))}
			kindCommands(a).writeBlock(&b, heading, after.troubles(args[0]))
			return a.PrintLine(after, b.String())
		}),
	}
	return a.withPlan(o, c, planForm{args: cobra.ExactArgs(1), mend: func([]string) (client.Mend, error) {
		return client.Mend{Action: client.MendAction(c.Name())}, nil
	}})
}

func effectOfCancel(before, after run) string {
	asked := "is asked to end"
	if before.Cancelled {
		asked = "had already been asked to end"
	}
	switch {
	case after.Phase == "parked":
		return asked + ", but is parked"
	case !after.hasEnded():
		return asked + ", and is still running"
	case before.hasEnded() || !after.Cancelled && after.Phase == "completed":
		return "had already ended as " + after.Phase
	}
	return asked + ", and has ended as " + after.Phase
}

func effectOfKill(_, after run) string {
	switch {
	case after.Phase == "killed":
		return "has ended as killed"
	case !after.hasEnded():
		return "had ended, but is " + after.Phase + " again"
	case after.CompensationError != nil:
		return "had already ended as " + after.Phase + ", and its failed compensation is given up"
	}
	return "had already ended as " + after.Phase
}

func effectOfRetry(_, after run) string {
	switch {
	case after.Phase == "parked":
		return "is tried again, but is parked"
	case after.hasEnded():
		return "is tried again, and has ended as " + after.Phase
	}
	return "is tried again"
}
