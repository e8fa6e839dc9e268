package ask

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strconv"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
)

const maxStdin = 1 << 20 // above the limit for a value, so that the node reports its limit

type kvCommands struct{ *command.Program }

func (a kvCommands) command() *cobra.Command {
	var o command.Connection
	return o.Group("kv", "Read and write the cluster's replicated configuration",
		a.get(&o), a.put(&o), a.compareAndSet(&o), a.delete(&o), a.txn(&o), a.list(&o), a.watch(&o))
}

func (a kvCommands) get(o *command.Connection) *cobra.Command {
	var stale bool
	c := &cobra.Command{
		Use: "get KEY", Short: "Print the value of a key", Args: cobra.ExactArgs(1), ValidArgsFunction: o.CompleteKeys,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			read := c.GetConfig
			if stale {
				read = c.GetConfigStale
			}
			entry, err := read(ctx, args[0])
			if err != nil {
				return err
			}
			if a.Output == command.FormatJSON {
				return a.Print(entry, nil)
			}
			if utf8.Valid(entry.Value) && !bytes.HasSuffix(entry.Value, []byte("\n")) {
				entry.Value = append(entry.Value, '\n')
			}
			return a.PrintData(entry.Value)
		}),
	}
	c.Flags().BoolVar(&stale, "stale", false, "read the state of the node that answers, which may be old, without asking the leader")
	return c
}

func (a kvCommands) put(o *command.Connection) *cobra.Command {
	var lease uint64
	c := &cobra.Command{
		Use: "put KEY VALUE", Short: `Set a key; VALUE "-" reads the standard input`, Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if lease == 0 && cmd.Flags().Changed("lease") {
				return command.Usage("no lease has the id 0: leave --lease out for a key that stays")
			}
			value, err := valueOf(cmd, args[1])
			if err != nil {
				return err
			}
			return o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
				if lease == 0 {
					return a.printChanged(c.PutConfig(ctx, args[0], value))
				}
				result, err := c.Coordination().Txn(ctx, coord.Txn{Then: []coord.Op{coord.PutWithLease(args[0], value, lease)}})
				return a.printChanged(&client.ConfigChanged{Key: args[0], Revision: result.Revision}, err)
			})(cmd, args)
		},
	}
	c.Flags().Uint64Var(&lease, "lease", 0, "delete the key when the lease with this `id` ends")
	return c
}

func (a kvCommands) compareAndSet(o *command.Connection) *cobra.Command {
	var revision uint64
	c := &cobra.Command{
		Use: "cas KEY VALUE --revision N", Short: "Set a key if its revision is N; 0: if it does not exist", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			value, err := valueOf(cmd, args[1])
			if err != nil {
				return err
			}
			return o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
				changed, err := c.CompareAndSetConfig(ctx, args[0], value, revision)
				return a.printChanged(changed, err)
			})(cmd, args)
		},
	}
	c.Flags().Uint64Var(&revision, "revision", 0, "the revision that the key must have")
	command.Must(c.MarkFlagRequired("revision"))
	return c
}

func (a kvCommands) delete(o *command.Connection) *cobra.Command {
	var revision string
	var prefix bool
	c := &cobra.Command{
		Use: "delete KEY", Short: "Delete a key; one that does not exist is no error", Args: cobra.ExactArgs(1), ValidArgsFunction: o.CompleteKeys,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if prefix {
				return a.applyTxn(ctx, c, coord.Txn{Then: []coord.Op{coord.DeletePrefix(args[0])}})
			}
			if revision == "" {
				changed, err := c.DeleteConfig(ctx, args[0])
				return a.printChanged(changed, err)
			}
			n, err := strconv.ParseUint(revision, 10, 64)
			if err != nil {
				return command.Usage("--revision is %q, want a number", revision)
			}
			changed, err := c.CompareAndDeleteConfig(ctx, args[0], n)
			return a.printChanged(changed, err)
		}),
	}
	c.Flags().StringVar(&revision, "revision", "", "delete the key only if it has this revision")
	c.Flags().BoolVar(&prefix, "prefix", false, "delete all keys that begin with KEY, at one revision")
	c.MarkFlagsMutuallyExclusive("revision", "prefix")
	return c
}

func (a kvCommands) list(o *command.Connection) *cobra.Command {
	var stale bool
	c := &cobra.Command{
		Use: "list [PREFIX]", Short: "List keys", Args: cobra.MaximumNArgs(1),
		Long: `List keys as they were at one revision. With -o json the output has that revision
and the cluster's id, and "kv watch --after --cluster" continues from them.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			all, err := listKeys(ctx, c, client.ListOptions{Prefix: command.First(args), Stale: stale})
			if err != nil {
				return err
			}
			return a.Print(all, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"KEY", "REVISION", "VALUE"}}
				for _, e := range all.Entries {
					t.Row(e.Key, e.Revision, preview(e.Value))
				}
				t.Write(b, a.Color)
			})
		}),
	}
	c.Flags().BoolVar(&stale, "stale", false, "read the state of the node that answers, which may be old, without asking the leader")
	return c
}

// listKeys returns all keys. The pages of a stale list may be of different revisions.
// The list then has that of the first.
func listKeys(ctx context.Context, c *client.Client, options client.ListOptions) (*client.ConfigList, error) {
	all, err := c.ListConfig(ctx, options)
	if err != nil {
		return nil, err
	}
	if all.More && !options.Stale {
		entries, revision, err := c.Coordination().List(ctx, options.Prefix)
		all.Entries, all.Revision, all.More = all.Entries[:0], revision, false
		for _, e := range entries {
			all.Entries = append(all.Entries, client.ConfigEntry(e))
		}
		return all, err
	}
	for page := all; page.More && len(page.Entries) > 0; {
		options.After = all.Entries[len(all.Entries)-1].Key
		if page, err = c.ListConfig(ctx, options); err != nil {
			return nil, err
		}
		all.Entries = append(all.Entries, page.Entries...)
	}
	all.More = false
	return all, nil
}

func (a kvCommands) printChanged(changed *client.ConfigChanged, err error) error {
	if err != nil {
		return err
	}
	return a.Print(changed, func(b *bytes.Buffer) {
		if changed.Revision == 0 {
			fmt.Fprintf(b, "%s did not exist\n", changed.Key)
			return
		}
		fmt.Fprintf(b, "%s changed at revision %d\n", changed.Key, changed.Revision)
	})
}

func valueOf(cmd *cobra.Command, arg string) ([]byte, error) {
	if arg != "-" {
		return []byte(arg), nil
	}
	value, err := io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxStdin))
	if err != nil {
		return nil, fmt.Errorf("read the value: %w", err)
	}
	return value, nil
}

// preview shows a value on one line.
func preview(value []byte) string {
	const most = 60
	if !utf8.Valid(value) {
		return fmt.Sprintf("(%d bytes)", len(value))
	}
	runes := []rune(string(value))
	if len(runes) > most {
		return strconv.Quote(string(runes[:most])) + "…"
	}
	return strconv.Quote(string(value))
}
