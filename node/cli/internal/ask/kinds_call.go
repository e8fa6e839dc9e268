package ask

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func (a kindCommands) call(o *command.Connection) *cobra.Command {
	var id string
	var wait time.Duration
	c := &cobra.Command{
		Use: "call NAME KEY MESSAGE [JSON]", Short: "Send an exposed message to a key, and print the reply", Args: cobra.RangeArgs(3, 4),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			body, err := jsonArgument(args[3:])
			if err != nil {
				return err
			}
			return printReply(ctx, a.Program, c, client.Call{Kind: args[0], Key: args[1], Message: args[2], Body: body, RequestID: id, Wait: wait})
		}),
	}
	c.Flags().StringVar(&id, "request-id", "", "makes it safe to repeat the command")
	c.Flags().DurationVar(&wait, "wait", 0, "how long to wait for a reply that the key defers")
	return c
}

// jsonArgument returns the last argument of a command, and an empty object if that is left out.
func jsonArgument(rest []string) (json.RawMessage, error) {
	value := textfile.TrimMark([]byte(cmp.Or(command.First(rest), "{}"))) // it may come from a file
	if fault, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(value, new(json.RawMessage))); ok {
		return nil, command.Usage("the value %.100q is no JSON: %v, at byte %d; a string needs double quotes", value, fault, fault.Offset)
	}
	return value, nil
}

func printReply(ctx context.Context, a *command.Program, c *client.Client, call client.Call) error {
	reply, err := c.Call(ctx, call)
	if err != nil {
		return err
	}
	return a.PrintLine(reply, string(bytes.TrimSpace(reply)))
}
