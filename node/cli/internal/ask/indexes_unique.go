package ask

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func (a indexCommands) writeUniques(b *bytes.Buffer, all []client.UniqueIndex) {
	if len(all) == 0 {
		return
	}
	t := command.Table{Header: []string{"UNIQUE INDEX", "VERSION", "STATE", "DONE", "DUPLICATES"}}
	for _, u := range all {
		percent := uint64(100)
		if u.Keys > 0 {
			percent = 100 * u.Examined / u.Keys
		}
		if u.State == client.IndexFilling || u.State == client.IndexRemoving { // the last claims may still be open
			percent = min(percent, 99)
		}
		t.Row(u.Name, u.Version, string(u.State), fmt.Sprint(percent, "%"), u.Duplicates)
	}
	if b.Len() > 0 {
		b.WriteByte('\n')
	}
	t.Write(b, a.Color)
}

// isUnique reports whether a name means a unique index. While a deployment turns one sort of index into the other, it
// means the one that the programs have.
func isUnique(ctx context.Context, kind client.Durable, name string) (bool, error) {
	all, err := kind.Indexes(ctx)
	if err != nil {
		return false, err
	}
	inUse := func(x client.Index) bool {
		return x.Name == name && x.State != client.IndexUnused && x.State != client.IndexRemoving
	}
	return slices.ContainsFunc(all.Uniques, func(u client.UniqueIndex) bool { return u.Name == name }) && !slices.ContainsFunc(all.Indexes, inUse), nil
}

func (a indexCommands) lookup(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "lookup KIND INDEX VALUE", Short: "Print the key that has a value in a unique index", Args: cobra.ExactArgs(3),
		Long: `Print the key that has a value in a unique index, or exit with 3 if none has. Give
the value as the function of the index returns it, for example in lower case.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			key, err := c.Durable(args[0]).Lookup(ctx, args[1], args[2])
			if err != nil {
				return err
			}
			if key == "" {
				return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("no key has the value %q in the unique index %s", args[2], args[1])}
			}
			return a.PrintLine(map[string]string{"key": key}, command.Escape(key))
		}),
	}
}

func (a indexCommands) duplicates(o *command.Connection) *cobra.Command {
	var limit uint32
	c := &cobra.Command{
		Use: "duplicates KIND INDEX", Short: "List the keys that keep a unique index from becoming ready", Args: cobra.ExactArgs(2),
		Long: `List the keys that have the value of another key in a unique index, or on whose
states its function fails. The index is ready once all are changed or deleted.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			p := newPager[client.UniqueFault](limit)
			for p.needsPage() {
				page, err := c.Durable(args[0]).Duplicates(ctx, args[1], p.last.Key, p.pageSize())
				if err != nil {
					return err
				}
				p.add(page.Duplicates, page.More)
			}
			all := client.Duplicates{Duplicates: p.rows, More: p.more}
			return a.Print(all, func(b *bytes.Buffer) {
				if len(all.Duplicates) == 0 {
					b.WriteString("the index has no duplicates\n")
					return
				}
				if a.writeUniqueFaults(b, all.Duplicates); all.More {
					b.WriteString("more keys follow: use --limit 0 for all\n")
				}
			})
		}),
	}
	limitFlag(a.Program, c, &limit, "keys")
	return c
}

func (a indexCommands) writeUniqueFaults(b *bytes.Buffer, faults []client.UniqueFault) {
	t := command.Table{Header: []string{"KEY", "VALUE", "OWNER", "PROBLEM"}}
	for _, f := range faults {
		if f.Corrected {
			f.Problem = "corrected: " + f.Problem
		}
		t.Row(f.Key, cmp.Or(f.Value, "-"), cmp.Or(f.Owner, "-"), f.Problem)
	}
	t.Write(b, a.Color)
}

// checkUnique joins the pages of a verification or a rebuild. A verification stops at about 100 differences.
func (a indexCommands) checkUnique(ctx context.Context, kind client.Durable, args []string, rebuild bool) error {
	next, advice := kind.VerifyUnique, fmt.Sprintf(`run "rivven-node indexes rebuild %s %s"`, args[0], args[1])
	if rebuild {
		next, advice = kind.RebuildUnique, "change or delete the keys that are not corrected"
	}
	all, progress := client.UniqueCheck{Differences: []client.UniqueFault{}}, kindCommands(a).progress("check")
	defer progress.end()
	for more := true; more; more = all.Next != "" && (rebuild || len(all.Differences) < defaultRows) {
		page, err := next(ctx, args[1], all.Next)
		if err != nil {
			return err
		}
		all = client.UniqueCheck{Checked: all.Checked + page.Checked, Differences: append(all.Differences, page.Differences...), Next: page.Next}
		progress.add(page.Checked)
	}
	progress.end()
	left := len(slices.DeleteFunc(slices.Clone(all.Differences), func(f client.UniqueFault) bool { return f.Corrected }))
	err := a.Print(all, func(b *bytes.Buffer) {
		if len(all.Differences) > 0 {
			a.writeUniqueFaults(b, all.Differences)
		}
		if left == 0 {
			fmt.Fprintf(b, "the index is right after %s of values and keys\n", plural.Of(all.Checked, "check"))
		} else {
			fmt.Fprintf(b, "the index has %s: %s\n", plural.Of(left, "difference"), advice)
		}
	})
	if err != nil || left == 0 {
		return err
	}
	return &command.ExitError{Code: 1}
}

func (a indexCommands) drop(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "drop KIND INDEX", Short: "Remove a unique index that no leader's program has", Args: cobra.ExactArgs(2),
		Long: `Remove a unique index that no leader's program has, as after a rollback. The kind
then takes changes again, and no longer refuses duplicates. Other indexes need no
command: they are removed once the leaders have lacked them for an hour.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := c.Durable(args[0]).DropUnique(ctx, args[1]); err != nil {
				return err
			}
			return a.PrintLine(struct{}{}, fmt.Sprintf("the unique index %s is being removed: follow it with \"rivven-node indexes list %s\"", args[1], args[0]))
		}),
	}
}
