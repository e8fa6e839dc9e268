package ask

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

type indexCommands struct{ *command.Program }

func (a indexCommands) command() *cobra.Command {
	var o command.Connection
	c := o.Group("indexes", "List, query, verify and rebuild the indexes of a durable kind", a.list(&o), a.query(&o), a.verify(&o), a.rebuild(&o),
		a.lookup(&o), a.duplicates(&o), a.drop(&o))
	c.Long = c.Short + ".\nApps declare indexes with ringactor.Index and ringactor.Unique."
	return c
}

func (a indexCommands) list(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "list KIND", Short: "List the indexes of a kind, with their progress", Args: cobra.ExactArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			all, err := c.Durable(args[0]).Indexes(ctx)
			if err != nil {
				return err
			}
			return a.Print(all, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"INDEX", "VERSION", "STATE", "DONE", "STALE KEYS", "FAILED KEYS"}}
				for _, x := range all.Indexes {
					t.Row(x.Name, x.Version, string(x.State), fmt.Sprint(x.Percent, "%"), x.StaleKeys, x.FailedKeys)
				}
				if !t.Empty() {
					t.Write(b, a.Color)
				}
				if a.writeUniques(b, all.Uniques); b.Len() == 0 {
					b.WriteString("the kind has no indexes\n")
				}
				if all.ExpireAfterMs > 0 {
					fmt.Fprintf(b, "keys expire %v after their last change\n", time.Duration(all.ExpireAfterMs)*time.Millisecond)
				}
			})
		}),
	}
}

func (a indexCommands) query(o *command.Connection) *cobra.Command {
	var q client.IndexQuery
	var limit uint32
	var count bool
	c := &cobra.Command{
		Use: "query KIND INDEX [VALUE...]", Short: "List the entries of an index that begin with these values", Args: cobra.MinimumNArgs(2),
		Long: `List the entries of an index that begin with these values. The bounds are for the
value that follows them. "-o json" also has the states.

Each value is read as the type that the index holds: a string, a number, a bool,
a UUID, or a time such as 2026-03-01T12:00:00Z, 2026-03-01 or 7d (ago). null is
nil, and '"null"' the string. Put -- before a value that begins with a dash.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if q.Equal = args[2:]; count {
				n, err := c.Durable(args[0]).Count(ctx, args[1], q)
				if err != nil {
					return err
				}
				return a.PrintLine(map[string]uint64{"count": n}, strconv.FormatUint(n, 10))
			}
			all, err := queryIndex(ctx, c.Durable(args[0]), args[1], q, limit)
			if err != nil {
				return err
			}
			return a.Print(all, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"KEY", "VALUES"}}
				for _, e := range all.Entries {
					t.Row(e.Key, strings.Join(e.Values, ", "))
				}
				if t.Write(b, a.Color); all.Next != "" {
					fmt.Fprintf(b, "more may follow: use --limit 0, or add --after %s\n", command.Escape(all.Next))
				}
			})
		}),
	}
	f := c.Flags()
	f.StringArrayVar(&q.AtLeast, "at-least", nil, "a lower bound; repeat it for the values after that")
	f.StringArrayVar(&q.Above, "above", nil, "a lower bound that is left out")
	f.StringArrayVar(&q.AtMost, "at-most", nil, "an upper bound")
	f.StringArrayVar(&q.Below, "below", nil, "an upper bound that is left out")
	f.StringVar(&q.StartsWith, "starts-with", "", "a prefix of a string")
	f.BoolVar(&q.Descending, "descending", false, "begin with the last entry")
	f.BoolVar(&count, "count", false, "print only the number of entries")
	limitFlag(a.Program, c, &limit, "entries")
	f.StringVar(&q.After, "after", "", "go on after this cursor")
	c.MarkFlagsMutuallyExclusive("count", "after")
	c.MarkFlagsMutuallyExclusive("count", "limit")
	return c
}

// queryIndex joins the pages of a query, up to a limit of entries.
func queryIndex(ctx context.Context, kind client.Durable, index string, q client.IndexQuery, limit uint32) (client.IndexEntries, error) {
	all := client.IndexEntries{Entries: []client.IndexEntry{}}
	for more := true; more; more = all.Next != "" && rowsLeft(limit, len(all.Entries)) > 0 {
		q.Limit = rowsLeft(limit, len(all.Entries))
		page, err := kind.Query(ctx, index, q)
		if err != nil {
			return all, err
		}
		all.Entries, all.Next, q.After = append(all.Entries, page.Entries...), page.Next, page.Next
	}
	return all, nil
}

func (a indexCommands) verify(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "verify KIND INDEX", Short: "Compare the entries of an index with the states of their keys", Args: cobra.ExactArgs(2),
		Long: `Compute the entries of all keys again, and compare them with the stored ones. They
differ if the function of the index has changed without a new version. This
changes nothing. It stops at about 100 wrong keys, and exits with 1 if there are any.

For a unique index, check that each key owns its value and no other. They can
differ after a repair. Each key is locked for a moment.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if unique, err := isUnique(ctx, c.Durable(args[0]), args[1]); err != nil {
				return err
			} else if unique {
				return a.checkUnique(ctx, c.Durable(args[0]), args, false)
			}
			all, progress := client.IndexVerified{Faults: []client.IndexFault{}}, kindCommands(a).progress("key")
			defer progress.end()
			for more := true; more; more = all.Next != "" && len(all.Faults) < defaultRows {
				page, err := c.Durable(args[0]).VerifyIndex(ctx, args[1], all.Next)
				if err != nil {
					return err
				}
				all = client.IndexVerified{Keys: all.Keys + page.Keys, Faults: append(all.Faults, page.Faults...), Next: page.Next}
				progress.add(int(page.Keys)) //nolint:gosec // those of one page
			}
			progress.end()
			if err := a.Print(all, func(b *bytes.Buffer) { a.writeVerified(b, all, args) }); err != nil || len(all.Faults) == 0 {
				return err
			}
			return &command.ExitError{Code: 1}
		}),
	}
}

func (a indexCommands) writeVerified(b *bytes.Buffer, v client.IndexVerified, args []string) {
	keys := plural.Of(int(v.Keys), "key") //nolint:gosec // a count
	if len(v.Faults) == 0 {
		fmt.Fprintf(b, "the index is right for %s\n", keys)
		return
	}
	t := command.Table{Header: []string{"KEY", "PROBLEM"}}
	for _, f := range v.Faults {
		t.Row(f.Key, f.Problem)
	}
	if t.Write(b, a.Color); v.Next != "" {
		keys = "the first " + keys
	}
	fmt.Fprintf(b, "the index is wrong for %d of %s: correct its function if that fails, and run \"rivven-node indexes rebuild %s %s\"\n", len(v.Faults), keys, args[0], args[1])
}

func (a indexCommands) rebuild(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "rebuild KIND INDEX", Short: "Compute all entries of an index again, in the background", Args: cobra.ExactArgs(2),
		Long: `Compute all entries of an index again, in the background. The index goes on
answering meanwhile, with the old entries of the keys that it has not reached.

A unique index is corrected key by key while the command runs. It exits with 1 if
duplicates remain. If it is interrupted, run it again.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if unique, err := isUnique(ctx, c.Durable(args[0]), args[1]); err != nil {
				return err
			} else if unique {
				return a.checkUnique(ctx, c.Durable(args[0]), args, true)
			}
			if err := c.Durable(args[0]).RebuildIndex(ctx, args[1]); err != nil {
				return err
			}
			return a.PrintLine(struct{}{}, fmt.Sprintf("index %s is being rebuilt: follow it with \"rivven-node indexes list %s\"", args[1], args[0]))
		}),
	}
}
