package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

const (
	defaultTTL = 15 * time.Second
	ttlHelp    = "time to live of the lease, from 1s to 24h"
)

type leaseCommands struct{ *command.Program }

func (a leaseCommands) command() *cobra.Command {
	var o command.Connection
	return o.Group("leases", "Grant, keep alive, list and revoke leases",
		a.grant(&o), a.keepAlive(&o), a.revoke(&o), a.list(&o), a.describe(&o))
}

// withLease makes the body of a command whose argument is the id of a lease.
func withLease(o *command.Connection, run func(context.Context, client.Leases, uint64) error) func(*cobra.Command, []string) error {
	return o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		id, err := strconv.ParseUint(args[0], 10, 64)
		if err != nil {
			return command.Usage("the id of the lease is %.50q, want a number", args[0])
		}
		return run(ctx, c.Leases(), id)
	})
}

// leaseResult is the JSON of the commands that change a lease.
type leaseResult struct {
	ID        uint64 `json:"id"`
	TTLMillis int64  `json:"ttl_ms,omitempty"`
}

func (a leaseCommands) grant(o *command.Connection) *cobra.Command {
	var ttl time.Duration
	c := &cobra.Command{
		Use: "grant [NAME]", Short: "Start a lease, and print its id", Args: cobra.MaximumNArgs(1),
		Long: `Start a lease, and print its id. It ends after its time to live, unless
"leases keep-alive" renews it. NAME tells operators who holds it.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			id, err := c.Leases().Grant(ctx, ttl, command.First(args))
			if err != nil {
				return err
			}
			return a.Print(leaseResult{id, ttl.Milliseconds()}, func(b *bytes.Buffer) { fmt.Fprintln(b, id) })
		}),
	}
	c.Flags().DurationVar(&ttl, "ttl", defaultTTL, ttlHelp)
	return c
}

func (a leaseCommands) keepAlive(o *command.Connection) *cobra.Command {
	var once bool
	c := &cobra.Command{
		Use: "keep-alive ID", Short: "Renew a lease until Ctrl-C", Args: cobra.ExactArgs(1),
		Long: `Renew a lease until Ctrl-C, three times in each time to live. The command fails
when the lease has ended, or when no renewal was confirmed for a time to live.`,
		RunE: withLease(o, func(ctx context.Context, leases client.Leases, id uint64) error {
			sent := time.Now()
			ttl, err := leases.KeepAlive(ctx, id)
			if err == nil {
				err = a.PrintLine(leaseResult{id, ttl.Milliseconds()}, fmt.Sprintf("lease %d is renewed for %v", id, ttl))
			}
			if err != nil || once {
				return err
			}
			return keepRenewing(ctx, leases, id, ttl, sent)
		}),
	}
	c.Flags().BoolVar(&once, "once", false, "renew it once, and exit")
	return c
}

// keepRenewing continues after a keep-alive that was sent at renewed.
func keepRenewing(ctx context.Context, leases client.Leases, id uint64, ttl time.Duration, renewed time.Time) error {
	for next := renewed.Add(ttl / 3); live.Sleep(ctx, nil, time.Until(next)) == nil; {
		sent := time.Now()
		attempt, cancel := context.WithTimeout(ctx, ttl/3)
		_, err := leases.KeepAlive(attempt, id)
		cancel()
		switch {
		case err == nil:
			renewed, next = sent, sent.Add(ttl/3)
		case ctx.Err() == nil && (errors.Is(err, client.CodeLeaseEnded) || time.Since(renewed) > ttl):
			return err
		default:
			next = time.Now().Add(ttl / 30)
		}
	}
	return nil
}

func (a leaseCommands) revoke(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "revoke ID", Short: "End a lease, delete its keys, and pass its locks on", Args: cobra.ExactArgs(1),
		Long: `End a lease, delete its keys, and pass its locks on. Its holder learns that only at
its next keep-alive, and may work on until then. Its tokens are refused at once.`,
		RunE: withLease(o, func(ctx context.Context, leases client.Leases, id uint64) error {
			if err := leases.Revoke(ctx, id); err != nil {
				return err
			}
			return a.Print(leaseResult{ID: id}, func(b *bytes.Buffer) { fmt.Fprintf(b, "lease %d is revoked\n", id) })
		}),
	}
}

func (a leaseCommands) list(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List leases", Args: cobra.NoArgs,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			p := newPager[client.Lease](0)
			for p.needsPage() {
				page, err := c.Leases().List(ctx, p.last.ID)
				if err != nil {
					return err
				}
				p.add(page.Leases, page.More)
			}
			all := client.LeaseList{Leases: p.rows}
			return a.Print(all, func(b *bytes.Buffer) { a.table(b, all.Leases...) })
		}),
	}
}

func (a leaseCommands) describe(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "describe ID", Short: "Show a lease with its keys and locks", Args: cobra.ExactArgs(1),
		RunE: withLease(o, func(ctx context.Context, leases client.Leases, id uint64) error {
			lease, err := leases.Get(ctx, id)
			if err != nil {
				return err
			}
			return a.Print(lease, func(b *bytes.Buffer) {
				a.table(b, *lease)
				keys := command.Table{Header: []string{"KEY"}}
				for _, key := range lease.Keys {
					keys.Row(key)
				}
				for _, t := range []command.Table{keys, claimTable(lease.Claims)} {
					if !t.Empty() {
						b.WriteString("\n")
						t.Write(b, a.Color)
					}
				}
			})
		}),
	}
}

func (a leaseCommands) table(b *bytes.Buffer, leases ...client.Lease) {
	t := command.Table{Header: []string{"LEASE", "TTL", "STATE", "KEYS", "CLAIMS", "OWNER", "NAME"}}
	for _, l := range leases {
		state := command.Cell{Text: "alive", Color: command.Green}
		if l.RemainingMillis > 0 {
			state = command.Cell{Text: "silent", Color: command.Yellow}
		}
		t.Row(l.ID, time.Duration(l.TTLMillis)*time.Millisecond, state, l.KeyCount, l.ClaimCount, l.Owner, l.Name)
	}
	t.Write(b, a.Color)
}
