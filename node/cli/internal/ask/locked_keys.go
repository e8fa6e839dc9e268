package ask

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func (a kindCommands) lockedKeys(o *command.Connection) *cobra.Command {
	var options client.KeyLockOptions
	var limit uint32
	c := &cobra.Command{
		Use: "locks NAME", Short: "List the keys of a durable kind that transactions have locked", Args: cobra.ExactArgs(1),
		Long: `List the keys of a durable kind that wait for the decision of a transaction. That
normally takes milliseconds. "-o json" has the whole states.

If partitions don't answer, it lists the locks of the others and exits with 5.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			p := newPager[client.KeyLock](limit)
			unanswered := []uint32{}
			for p.needsPage() {
				options.After, options.Limit = p.last.Key, p.pageSize()
				page, err := c.Durable(args[0]).Locks(ctx, options)
				if err != nil {
					return err
				}
				p.add(page.Locks, page.More)
				unanswered = append(unanswered, page.Unanswered...)
			}
			slices.Sort(unanswered)
			all := client.KeyLocks{Locks: p.rows, More: p.more, Unanswered: slices.Compact(unanswered)}
			return printPartial(a.Program, all, lacksPartitions(args[0], all.Unanswered), func(b *bytes.Buffer) {
				switch a.writeLocks(b, args[0], all.Locks...); {
				case all.More:
					b.WriteString("more keys are locked: use --limit 0 for all\n")
				case len(all.Locks)+len(all.Unanswered) > 0:
				case options.InDoubt:
					b.WriteString("no transaction is in doubt\n")
				default:
					b.WriteString("no key is locked\n")
				}
			})
		}),
	}
	c.Flags().BoolVar(&options.InDoubt, "in-doubt", false, "only the transactions that you must decide")
	limitFlag(a.Program, c, &limit, "keys")
	return c
}

func (a kindCommands) writeLocks(b *bytes.Buffer, kind string, locks ...client.KeyLock) {
	for i, lock := range locks {
		if i > 0 {
			b.WriteByte('\n')
		}
		heading := command.Cell{Text: "transaction " + command.Escape(lock.Transaction), Color: command.Bold}
		if lock.InDoubt {
			heading = command.Cell{Text: heading.Text + ", in doubt", Color: command.Yellow}
		}
		a.writeBlock(b, heading, lockRows(kind, lock))
	}
	if slices.ContainsFunc(locks, func(lock client.KeyLock) bool { return lock.InDoubt }) {
		fmt.Fprintf(b, "\ndecide with \"rivven-node kinds commit %s KEY TRANSACTION\", or the same with abort\n", kind)
	}
}

// lockRows lists the chain in its order, with the locked key among the others.
func lockRows(kind string, lock client.KeyLock) (r rows) {
	label := "before"
	for _, m := range lock.Members {
		if m == (client.LockMember{Kind: kind, Key: lock.Key}) {
			r.addKey("locks", new(client.KeyAddress(m)))
			label = "waits for"
			continue
		}
		r.add(m.Key == "", label, "a key of %s", m.Kind)
		r.add(m.Key != "", label, "%s %q", m.Kind, m.Key)
		if label == "waits for" {
			label = "then"
		}
	}
	r.addTime("since", &lock.Since)
	switch {
	case lock.State != nil:
		r.add(true, "on commit", "%s", shortMessage(*lock.State))
	case lock.Deletes:
		r.add(true, "on commit", "the state is deleted")
	default:
		r.add(true, "on commit", "the state stays as it is")
	}
	return r
}

const decisionHelp = `
Give the key at which "kinds locks --in-doubt" shows it. The keys before that one
follow. Those after it have ended already, and don't change: look at them to find
out what was decided. The decision can't be taken back.`

func (a kindCommands) commit(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "commit NAME KEY TRANSACTION", Short: "Commit a transaction that is in doubt", Args: cobra.ExactArgs(3),
		Long: "Let a transaction that is in doubt take effect, and unlock its keys.\n" + decisionHelp,
		RunE: a.deciding(o, client.Durable.Commit, "committed"),
	}
}

func (a kindCommands) abort(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "abort NAME KEY TRANSACTION", Short: "Abort a transaction that is in doubt", Args: cobra.ExactArgs(3),
		Long: "Unlock the keys of a transaction that is in doubt, and leave them unchanged.\n" + decisionHelp,
		RunE: a.deciding(o, client.Durable.Abort, "aborted"),
	}
}

func (a kindCommands) deciding(o *command.Connection, decide func(client.Durable, context.Context, string, string) error, done string) func(*cobra.Command, []string) error {
	return o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		if err := decide(c.Durable(args[0]), ctx, args[1], args[2]); err != nil {
			return err
		}
		return a.PrintLine(map[string]string{done: args[2]}, fmt.Sprintf("transaction %s is %s", args[2], done))
	})
}
