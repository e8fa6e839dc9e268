package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

type lockCommands struct{ *command.Program }

func (a lockCommands) command() *cobra.Command {
	var o command.Connection
	return o.Group("locks", "Show the holders and waiters of locks, semaphores and elections",
		a.list(&o), a.describe(&o), a.leader(&o), a.raiseTokens(&o))
}

func (a lockCommands) list(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "list [PREFIX]", Short: "List the locks that are held", Args: cobra.MaximumNArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			p := newPager[client.Lock](0)
			for p.needsPage() {
				page, err := c.Locks().List(ctx, client.ListOptions{Prefix: command.First(args), After: p.last.Name})
				if err != nil {
					return err
				}
				p.add(page.Locks, page.More)
			}
			all := client.LockList{Locks: p.rows}
			return a.Print(all, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"LOCK", "HOLDERS", "WAITERS", "LEASE", "TOKEN"}}
				for _, lock := range all.Locks {
					var first client.Claim
					if len(lock.Holders) > 0 {
						first = lock.Holders[0]
					}
					holders := min(lock.ClaimCount, lock.Limit)
					t.Row(lock.Name, fmt.Sprintf("%d of %d", holders, lock.Limit), lock.ClaimCount-holders, first.Lease, first.Token)
				}
				t.Write(b, a.Color)
			})
		}),
	}
}

func (a lockCommands) describe(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "describe NAME", Short: "Show the holders of a lock, and its waiters in their order", Args: cobra.ExactArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			lock, err := c.Locks().Get(ctx, args[0])
			if err != nil {
				return err
			}
			return a.Print(lock, func(b *bytes.Buffer) {
				claims := slices.Concat(lock.Holders, lock.Waiters)
				if len(claims) == 0 {
					fmt.Fprintf(b, "nobody holds %s\n", args[0])
					return
				}
				t := claimTable(claims)
				t.Write(b, a.Color)
				if more := lock.ClaimCount - len(claims); more > 0 {
					fmt.Fprintf(b, "and %d more\n", more)
				}
			})
		}),
	}
}

func claimTable(claims []client.Claim) command.Table {
	t := command.Table{Header: []string{"LOCK", "STATE", "LEASE", "TOKEN", "VALUE"}}
	for _, c := range claims {
		state, token, value := command.Cell{Text: "waits"}, "", ""
		if c.Token != 0 {
			state, token = command.Cell{Text: "holds", Color: command.Green}, strconv.FormatUint(c.Token, 10)
		}
		if len(c.Value) > 0 {
			value = preview(c.Value)
		}
		t.Row(c.Lock, state, c.Lease, token, value)
	}
	return t
}

func (a lockCommands) leader(o *command.Connection) *cobra.Command {
	var follow bool
	c := &cobra.Command{
		Use: "leader NAME", Short: "Show the leader of an election", Args: cobra.ExactArgs(1),
		Long: `Show the leader of an election with its lease, its token and the value that it gave
to "lock --value". Without a leader the exit code is 3. With --follow the command
shows each new leader until Ctrl-C.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			if !follow {
				leader, err := c.Coordination().Leader(ctx, args[0])
				if errors.Is(err, coord.ErrNotFound) {
					return &client.Error{Code: client.CodeNotFound, Message: err.Error()}
				}
				if err != nil {
					return err
				}
				return a.printLeader(args[0], leader)
			}
			for leader, err := range c.Coordination().Observe(ctx, args[0]) {
				if err == nil {
					err = a.printLeader(args[0], leader)
				}
				if err != nil && ctx.Err() == nil {
					return err
				}
			}
			return nil
		}),
	}
	c.Flags().BoolVarP(&follow, "follow", "f", false, "go on with each new leader")
	return c
}

func (a lockCommands) printLeader(name string, leader coord.Holder) error {
	text := "no leader"
	if leader.Token != 0 {
		text = fmt.Sprintf("lease %d  token %d  %s", leader.Lease, leader.Token, preview(leader.Value))
	}
	return a.PrintLine(client.Claim{Lock: name, Lease: leader.Lease, Token: leader.Token, Value: leader.Value}, text)
}

func (a lockCommands) raiseTokens(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "raise-tokens FLOOR", Short: "Make all later fencing tokens higher than FLOOR", Args: cobra.ExactArgs(1),
		Long: `Make all later fencing tokens higher than FLOOR. After a restore, tokens continue
above the wall clock in microseconds. If that clock is behind, give the highest
token that your systems have seen. This can't be undone.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			floor, err := strconv.ParseUint(args[0], 10, 64)
			if err != nil {
				return command.Usage("FLOOR is %.50q, want a number", args[0])
			}
			if floor, err = c.Locks().RaiseTokens(ctx, floor); err != nil {
				return err
			}
			return a.Print(coordwire.Floor{Floor: floor}, func(b *bytes.Buffer) { fmt.Fprintf(b, "new tokens are above %d\n", floor) })
		}),
	}
}
