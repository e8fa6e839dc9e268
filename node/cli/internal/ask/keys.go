package ask

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

const (
	defaultRows = 100
	pageRows    = 1000
	moreKeys    = "more keys follow: give the last one to --after, or use --limit 0\n"
)

// inspection returns the commands that look into a durable kind.
func (a kindCommands) inspection(o *command.Connection) []*cobra.Command {
	return []*cobra.Command{
		a.stats(o), a.keys(o), a.get(o), a.items(o), a.history(o), a.deleteKey(o), a.pending(o), a.retry(o), a.drop(o),
		a.pause(o), a.resume(o), a.paused(o), a.purge(o), a.erase(o), a.lockedKeys(o), a.commit(o), a.abort(o), a.export(o), a.importKeys(o),
	}
}

func (a kindCommands) keys(o *command.Connection) *cobra.Command {
	var limit uint32
	var after string
	c := &cobra.Command{
		Use: "keys NAME [PREFIX]", Short: "List the keys of a kind that have a state, items or reminders", Args: cobra.RangeArgs(1, 2),
		Long: `List the keys of a durable kind that have a state, items or reminders. For
ordinary actors, list the keys that are active. That starts no actor.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			p := newPager[client.KeySize](limit)
			p.last.Key = after
			progress := a.progress("key")
			defer progress.end()
			for p.needsPage() {
				page, err := c.Durable(args[0]).Keys(ctx, client.ListOptions{Prefix: command.First(args[1:]), After: p.last.Key, Limit: p.pageSize()})
				if err != nil {
					progress.end()
					return orOrdinary(ctx, c, args[0], err, func(actors client.Actors) error {
						return a.activeKeys(ctx, actors, command.First(args[1:]), after, limit)
					})
				}
				p.add(page.Keys, page.More)
				progress.add(len(page.Keys))
			}
			all := client.Keys{Keys: p.rows, More: p.more}
			progress.end()
			return a.Print(all, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"KEY", "BYTES", "ITEMS"}}
				for _, k := range all.Keys {
					t.Row(k.Key, k.Bytes, k.Items)
				}
				if t.Write(b, a.Color); all.More {
					b.WriteString(moreKeys)
				}
			})
		}),
	}
	limitFlag(a.Program, c, &limit, "keys")
	c.Flags().StringVar(&after, "after", "", "begin after this key")
	return c
}

func (a kindCommands) get(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME KEY", Short: "Show the state of a key, its collections, its pending work and its last turns", Args: cobra.ExactArgs(2),
		Long: `Show the state of a key, its collections, its pending work and its last turns.
For an ordinary actor, show where it runs, or fail if it isn't active. That
doesn't start it.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			key, err := c.Durable(args[0]).Key(ctx, args[1])
			if err != nil {
				return orOrdinary(ctx, c, args[0], err, func(actors client.Actors) error {
					return a.activeKey(ctx, actors, args[0], args[1])
				})
			}
			return a.Print(key, func(b *bytes.Buffer) {
				writePause(b, key.Paused)
				fmt.Fprintf(b, "key %q in partition %d has ", key.Key, key.Partition)
				writeState(b, key.State)
				if key.Expires != nil {
					fmt.Fprintf(b, "it expires at %s unless it changes\n", key.Expires.Format(time.RFC3339))
				}
				if key.Lock != nil {
					b.WriteByte('\n')
					a.writeLocks(b, args[0], *key.Lock)
				}
				if len(key.Collections) > 0 {
					b.WriteByte('\n')
					a.writeCollections(b, args[0], key.Collections)
				}
				if len(key.Pending) > 0 {
					b.WriteByte('\n')
					a.writePending(b, key.Pending)
				}
				if key.Next != "" {
					fmt.Fprintf(b, "more may be pending: list it with \"rivven-node kinds pending %s --key KEY --limit 0\"\n", args[0])
				}
				a.writeWork(b, args[0], key)
			})
		}),
	}
}

func writeState(b *bytes.Buffer, state *client.Payload) {
	if state == nil {
		b.WriteString("no state\n")
		return
	}
	fmt.Fprintf(b, "a state of type %s\n", command.Escape(cmp.Or(state.Type, "unknown")))
	if json.Indent(b, state.Value, "", "  ") == nil {
		b.WriteByte('\n')
	}
	if state.Base64 != nil {
		fmt.Fprintf(b, "the leader can't show all of it as JSON; in base64 it is\n%s\n", base64.StdEncoding.EncodeToString(state.Base64))
	}
}

func (a kindCommands) deleteKey(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "delete-key NAME KEY", Short: "Delete the state, the items and the reminders of a key", Args: cobra.ExactArgs(2),
		Long: `Delete the state, the items, the reminders and the history of a key. The handler
is not called. The key's messages and activities go on, and their turns may give
it a new state: "kinds purge" removes them.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := c.Durable(args[0]).DeleteKey(ctx, args[1]); err != nil {
				return err
			}
			return a.Print(map[string]string{"deleted": args[1]}, func(b *bytes.Buffer) { fmt.Fprintf(b, "key %q is deleted\n", args[1]) })
		}),
	}
}

// kindStats is the output of "kinds stats". HotKeys is nil without the permission for them.
type kindStats struct {
	*client.KindStats
	HotKeys []client.HotKey `json:"hot_keys"`
}

func (a kindCommands) stats(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "stats NAME", Short: "Show the size, rates, latencies and hottest keys of a kind", Args: cobra.ExactArgs(1),
		Long: `Show what a durable kind holds, and what its leaders have done in the last 30 to
65 seconds. A latency is the time from a request's arrival at the leader to its
answer. The hottest keys need the permission to read states.

For ordinary actors, show each partition with its node, its active keys, the
messages that arrive and that wait, and its restarts, moves and dead letters.

If partitions don't answer, it shows the figures of the others and exits with 5.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			stats, err := c.Durable(args[0]).Stats(ctx)
			if err != nil {
				return orOrdinary(ctx, c, args[0], err, func(actors client.Actors) error { return a.actorStats(ctx, actors, args[0]) })
			}
			out, lacks := kindStats{KindStats: stats}, lacksPartitions(args[0], stats.Unanswered)
			if hot, err := c.Durable(args[0]).HotKeys(ctx); err == nil {
				out.HotKeys, lacks = hot.Keys, cmp.Or(lacks, lacksPartitions(args[0], hot.Unanswered))
			} else if !errors.Is(err, client.CodeForbidden) {
				return err
			}
			return printPartial(a.Program, out, lacks, func(b *bytes.Buffer) {
				a.writeStats(b, out)
				writePaused(b, args[0], &stats.Paused)
			})
		}),
	}
}

func (a kindCommands) writeStats(b *bytes.Buffer, s kindStats) {
	t := command.Table{Header: []string{"KEYS", "ITEMS", "BYTES", "REMINDERS", "OUTBOX", "INBOX", "ACTIVITIES", "DEAD-LETTERS"}}
	t.Row(s.Keys, s.Items, s.Bytes, s.Pending[client.PlaceReminders], s.Pending[client.PlaceOutbox], s.Pending[client.PlaceInbox],
		s.Pending[client.PlaceActivities], s.Pending[client.PlaceDeadLetters])
	t.Write(b, a.Color)
	b.WriteByte('\n')
	r := s.PerSecond
	t = command.Table{Header: []string{"REQUESTS/S", "FAILED/S", "P50", "P90", "P99", "MESSAGES/S", "REMINDERS/S", "ATTEMPTS/S"}}
	t.Row(rate(r.Requests), rate(r.FailedRequests), latency(s.Latency.P50), latency(s.Latency.P90), latency(s.Latency.P99),
		rate(r.Messages), rate(r.Reminders), rate(r.Activities))
	t.Write(b, a.Color)
	if s.HotKeys == nil {
		b.WriteString("\nthe hottest keys need a token with --read-states\n")
	}
	if len(s.HotKeys) == 0 {
		return
	}
	b.WriteByte('\n')
	t = command.Table{Header: []string{"TURNS/S", "PARTITION", "KEY"}}
	for _, k := range s.HotKeys {
		t.Row(rate(k.PerSecond), k.Partition, k.Key)
	}
	t.Write(b, a.Color)
}

func rate(perSecond float64) string {
	if perSecond == 0 || perSecond >= 100 {
		return strconv.FormatFloat(perSecond, 'f', 0, 64)
	}
	return strconv.FormatFloat(perSecond, 'f', 2, 64)
}

func latency(us int64) string {
	d := time.Duration(us) * time.Microsecond
	switch {
	case d == 0:
		return "-"
	case d > time.Millisecond:
		d = d.Round(100 * time.Microsecond)
	}
	return d.String()
}
