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
	c.Flags().StringVar((*string)(&f.Place), "place", "", "only what is in reminders, outbox, inbox, activities,\ndead_letters, calls or deferred")
	c.Flags().StringVar(&f.Type, "type", "", "only messages of this type, such as shop.Charge")
}

func (a kindCommands) pending(o *command.Connection) *cobra.Command {
	var options client.PendingOptions
	var limit uint32
	c := &cobra.Command{
		Use: "pending NAME", Short: "List reminders, open messages, activities and dead letters", Args: cobra.ExactArgs(1),
		Long: `List the reminders, open messages, activities and dead letters of a durable
kind, with their last errors. "-o json" has the whole messages. Unanswered calls
and deferred requests are listed with --place calls and --place deferred.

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
	limitFlag(a.Program, c, &limit, "results")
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
		a.writeBlock(b, heading, pendingRows(it))
	}
}

// rows are the names and the values in a block.
type rows [][2]string

func (r *rows) add(present bool, name, format string, args ...any) {
	if present {
		*r = append(*r, [2]string{name, fmt.Sprintf(format, args...)})
	}
}

func (r *rows) addKey(name string, key *client.KeyAddress) {
	if key != nil {
		r.add(true, name, "%s %q", key.Kind, key.Key)
	}
}

func (r *rows) addTime(name string, t *time.Time) {
	if t != nil {
		r.add(true, name, "%s", t.Format(time.RFC3339))
	}
}

func (a kindCommands) writeBlock(b *bytes.Buffer, heading command.Cell, r rows) {
	b.WriteString(heading.Paint(a.Color) + "\n")
	for _, row := range r {
		fmt.Fprintf(b, "  %-9s %s\n", command.Escape(row[0]), command.Escape(row[1]))
	}
}

func pendingRows(it client.Pending) (r rows) {
	r.add(it.State != "" && it.Node == 0, "state", "%s", strings.ReplaceAll(string(it.State), "_", " "))
	r.add(it.Node != 0, "state", "%s on node %d", it.State, it.Node)
	r.add(it.Key != "", "key", "%q", it.Key)
	r.addKey("from", it.From)
	r.addKey("to", it.To)
	r.add(it.Name != "", "name", "%q", it.Name)
	r.add(it.Tenant != "", "tenant", "%q", it.Tenant)
	r.add(it.RequestID != "", "request", "%q", it.RequestID)
	r.add(it.ActivityID != "" && it.ActivityID != it.ID, "activity", "%s", it.ActivityID)
	r.add(!it.Call, "message", "%s", shortMessage(it.Message))
	r.add(it.Call, "call", "%s", shortMessage(it.Message))
	r.addTime("since", it.Since)
	r.addTime("due", it.Due)
	r.addTime("deadline", it.Deadline)
	r.add(it.EveryMs > 0, "every", "%v", time.Duration(it.EveryMs)*time.Millisecond)
	r.add(it.Cron != "", "cron", "%s", it.Cron)
	r.add(it.WaitsFor != "", "waits for", "%s", it.WaitsFor)
	r.add(it.Failures > 0, "failures", "%d", it.Failures)
	r.add(it.Error != "", "error", "%s", it.Error)
	return r
}

func shortMessage(p client.Payload) string {
	if p.Value == nil && p.Base64 == nil { // only its type is kept
		return p.Type
	}
	return p.Type + " " + shortValue(p.Value, p.Base64)
}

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
and the flags select. A dead letter goes after the other messages between its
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
		var left error
		if len(args) == 1 {
			left = r.findLeft(ctx, c.Durable(args[0]), filter, count)
		}
		return printPartial(a.Program, map[string]int{r.past: count}, left, func(b *bytes.Buffer) { b.WriteString(summary + "\n") })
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

// findLeft fails if the filter selects stuck work that the command has passed over. If the command had an effect,
// only the outbox counts, because other work may have failed since then.
func (r resolution) findLeft(ctx context.Context, kind client.Durable, filter client.PendingFilter, count int) error {
	if count > 0 {
		if filter.Place != "" {
			return nil
		}
		filter.Place = client.PlaceOutbox
	}
	options := client.PendingOptions{Filter: filter, Stuck: true, Limit: 1}
	for more := true; more; more = options.After != "" {
		page, err := kind.Pending(ctx, options)
		if err != nil {
			return fmt.Errorf("look for what is still stuck: %w", err)
		}
		if len(page.Pending) > 0 {
			it := page.Pending[0]
			return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("some stuck work was not %s, such as %s in %s: give its id to see why", r.past, it.ID, it.Place)}
		}
		options.After = page.Next
	}
	return nil
}
