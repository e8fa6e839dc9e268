package ask

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func filterFlags(c *cobra.Command, f *client.PendingFilter) {
	c.Flags().StringVar(&f.Key, "key", "", "only what belongs to this key")
	c.Flags().StringVar((*string)(&f.Place), "place", "", "only what is in reminders, outbox, inbox, activities\nor dead_letters")
	c.Flags().StringVar(&f.Type, "type", "", "only messages of this type, such as shop.Charge")
}

func (a kindCommands) pending(o *command.Connection) *cobra.Command {
	var options client.PendingOptions
	var limit uint32
	c := &cobra.Command{
		Use: "pending NAME", Short: "List reminders, open messages, activities and dead letters", Args: cobra.ExactArgs(1),
		Long: `List the reminders, open messages, activities and dead letters of a durable
kind, with their last errors. "-o json" has the whole messages.

Each is stuck if it is a dead letter, has failed, waits for a message that has
failed, or has been in the outbox for a minute.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			all, progress := client.PendingPage{Pending: []client.Pending{}}, a.progress("result")
			defer progress.end()
			for more := true; more; more = all.Next != "" && rowsLeft(limit, len(all.Pending)) > 0 {
				options.After, options.Limit = all.Next, rowsLeft(limit, len(all.Pending))
				page, err := c.Durable(args[0]).Pending(ctx, options)
				if err != nil {
					return err
				}
				all.Pending, all.Next = append(all.Pending, page.Pending...), page.Next
				progress.add(len(page.Pending))
			}
			progress.end()
			return a.Print(all, func(b *bytes.Buffer) {
				if a.writePending(b, all.Pending); all.Next != "" {
					b.WriteString("more may follow: use --limit 0 for all\n")
				}
			})
		}),
	}
	filterFlags(c, &options.Filter)
	c.Flags().BoolVar(&options.Stuck, "stuck", false, "only what is stuck")
	c.Flags().Uint32Var(&limit, "limit", defaultRows, "the most to list; 0: all")
	return c
}

// writePending writes a block for each one: keys, messages and errors are too long for columns.
func (a kindCommands) writePending(b *bytes.Buffer, all []client.Pending) {
	if len(all) == 0 {
		b.WriteString("nothing of this sort is pending\n")
	}
	for i, it := range all {
		if i > 0 {
			b.WriteByte('\n')
		}
		heading := command.Cell{Text: command.Escape(it.ID + "  " + string(it.Place)), Color: command.Bold}
		if it.Stuck {
			heading = command.Cell{Text: heading.Text + ", stuck", Color: command.Yellow}
		}
		b.WriteString(heading.Paint(a.Color) + "\n")
		for _, row := range pendingRows(it) {
			fmt.Fprintf(b, "  %-9s %s\n", row[0], command.Escape(row[1]))
		}
	}
}

func pendingRows(it client.Pending) (rows [][2]string) {
	add := func(present bool, name, format string, args ...any) {
		if present {
			rows = append(rows, [2]string{name, fmt.Sprintf(format, args...)})
		}
	}
	add(it.Key != "", "key", "%q", it.Key)
	if it.From != nil {
		add(true, "from", "%s %q", it.From.Kind, it.From.Key)
	}
	if it.To != nil {
		add(true, "to", "%s %q", it.To.Kind, it.To.Key)
	}
	add(it.Name != "", "name", "%q", it.Name)
	add(it.ActivityID != "", "activity", "%s", it.ActivityID)
	add(!it.Call, "message", "%s", shortMessage(it.Message))
	add(it.Call, "call", "%s", shortMessage(it.Message))
	if it.Since != nil {
		add(true, "since", "%s", it.Since.Format(time.RFC3339))
	}
	if it.Due != nil {
		add(true, "due", "%s", it.Due.Format(time.RFC3339))
	}
	add(it.EveryMs > 0, "every", "%v", time.Duration(it.EveryMs)*time.Millisecond)
	add(it.Cron != "", "cron", "%s", it.Cron)
	add(it.WaitsFor != "", "waits for", "%s", it.WaitsFor)
	add(it.Failures > 0, "failures", "%d", it.Failures)
	add(it.Error != "", "error", "%s", it.Error)
	return rows
}

func shortMessage(p client.Payload) string { return p.Type + " " + shortValue(p.Value, p.Base64) }

// shortValue returns the start of a value's JSON, or its size if it has none.
func shortValue(value, encoded []byte) string {
	const most = 200
	if value == nil {
		return "(" + plural.Of(len(encoded), "byte") + ")"
	}
	if text := fmt.Sprintf("%.*s", most, value); len(text) < len(value) {
		return text + "…"
	}
	return string(value)
}

// resolution is what retry and drop differ in.
type resolution struct {
	past  string
	one   func(client.Durable, context.Context, string) error
	stuck func(client.Durable, context.Context, client.PendingFilter) (int, error)
}

func (a kindCommands) retry(o *command.Connection) *cobra.Command {
	return a.resolving(o, resolution{"retried", client.Durable.Retry, client.Durable.RetryStuck}, &cobra.Command{
		Use: "retry NAME [ID...]", Short: "Try stuck messages, activities, reminders or dead letters again now",
		Long: `Try pending work of a durable kind again now: what has the ids, or what is stuck
and the flags select. A dead letter goes behind the other messages between its
keys. "kinds pending NAME --stuck" then shows what has failed again.`,
	})
}

func (a kindCommands) drop(o *command.Connection) *cobra.Command {
	return a.resolving(o, resolution{"dropped", client.Durable.Drop, client.Durable.DropStuck}, &cobra.Command{
		Use: "drop NAME [ID...]", Short: "Give up messages, activities, reminders or dead letters for good",
		Long: `Give up pending work of a durable kind for good: what has the ids, or what is
stuck and the flags select. "kinds pending NAME --stuck" lists that with the
same flags; it includes messages that only wait for one that has failed.

A key that waits for a dropped call or activity receives a Failure. A reminder
that repeats ends. Messages in the outbox stay, because they may have arrived.`,
	})
}

func (a kindCommands) resolving(o *command.Connection, r resolution, c *cobra.Command) *cobra.Command {
	var filter client.PendingFilter
	var all bool
	c.Args = cobra.MinimumNArgs(1)
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		ways := []bool{len(args) > 1, filter != client.PendingFilter{}, all}
		if len(slices.DeleteFunc(ways, func(used bool) bool { return !used })) != 1 {
			return command.Usage("select in one way: by ids, with --key, --place and --type, or with --all")
		}
		count, err := r.apply(ctx, c.Durable(args[0]), args[1:], filter)
		summary := fmt.Sprint(count, " ", r.past)
		switch {
		case err != nil && count > 0:
			return fmt.Errorf("%w\n%s before that", err, summary)
		case err != nil:
			return err
		}
		return a.Print(map[string]int{r.past: count}, func(b *bytes.Buffer) { b.WriteString(summary + "\n") })
	})
	filterFlags(c, &filter)
	c.Flags().BoolVar(&all, "all", false, "all that is stuck in the kind")
	return c
}

func (r resolution) apply(ctx context.Context, kind client.Durable, ids []string, filter client.PendingFilter) (int, error) {
	if len(ids) == 0 {
		return r.stuck(kind, ctx, filter)
	}
	for i, id := range ids {
		if err := r.one(kind, ctx, strings.TrimSpace(id)); err != nil {
			return i, err
		}
	}
	return len(ids), nil
}
