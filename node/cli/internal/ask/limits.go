package ask

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

type limitCommands struct{ *command.Program }

func (a limitCommands) command() *cobra.Command {
	var o command.Connection
	c := o.Group("limits", "See and change the cluster's limits for activities", a.list(&o), a.set(&o), a.reset(&o))
	c.Long = c.Short + ".\nApps declare limits, such as ringactor.Limit(\"llm\", ringactor.Running(50))."
	return c
}

func (a limitCommands) list(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the limits, and how much of each is used", Args: cobra.NoArgs,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			list, err := c.Limits(ctx)
			if err != nil {
				return err
			}
			var lacks error
			if i := slices.IndexFunc(list.Limits, func(l client.Limit) bool { return l.Usage == nil }); i >= 0 {
				lacks = unavailable("the result lacks the use of the limit %q: try again", list.Limits[i].Name)
			}
			return printPartial(a.Program, list, lacks, func(b *bytes.Buffer) { a.table(b, list.Limits...) })
		}),
	}
}

func (a limitCommands) set(o *command.Connection) *cobra.Command {
	var values client.LimitValues
	var rate string
	c := &cobra.Command{
		Use: "set NAME", Short: "Override values of a limit", Args: cobra.ExactArgs(1),
		Long: `Override values of a limit at once, in the whole cluster. They outlast restarts
and deployments, until "limits reset". Values that you leave out stay as they
are, and attempts that are running go on.`,
	}
	c.RunE = o.Asking(func(ctx context.Context, cluster *client.Client, args []string) (err error) {
		if c.Flags().Changed("running") && values.Running < 1 || c.Flags().Changed("per-tenant") && values.PerTenant < 1 {
			return command.Usage("--running and --per-tenant are at least 1")
		}
		if rate != "" {
			if values.Rate, values.PerMillis, err = parseRate(rate); err != nil {
				return err
			}
		}
		if values == (client.LimitValues{}) {
			return command.Usage("give --running, --rate or --per-tenant")
		}
		return a.show(cluster.OverrideLimit(ctx, args[0], values))
	})
	c.Flags().IntVar(&values.Running, "running", 0, "attempts that run at the same time")
	c.Flags().IntVar(&values.PerTenant, "per-tenant", 0, "attempts of one tenant that run at the same time")
	c.Flags().StringVar(&rate, "rate", "", "attempts that start within a time, such as 100/1m")
	return c
}

func parseRate(text string) (count int, perMillis int64, err error) {
	countText, perText, _ := strings.Cut(text, "/")
	count, countErr := strconv.Atoi(countText)
	per, perErr := spelling.Duration(perText)
	if countErr != nil || perErr != nil || count < 1 || per < time.Millisecond || per%time.Millisecond != 0 {
		return 0, 0, command.Usage("--rate is %.50q, want a number and a time in whole milliseconds, such as 100/1m", text)
	}
	return count, per.Milliseconds(), nil
}

func (a limitCommands) reset(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "reset NAME", Short: "Go back to the values in the app's code", Args: cobra.ExactArgs(1),
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			return a.show(c.ResetLimit(ctx, args[0]))
		}),
	}
}

func (a limitCommands) show(l *client.Limit, err error) error {
	if err != nil {
		return err
	}
	return a.Print(l, func(b *bytes.Buffer) { a.table(b, *l) })
}

func (a limitCommands) table(b *bytes.Buffer, limits ...client.Limit) {
	t := command.Table{Header: []string{"LIMIT", "RUNNING", "STARTED", "WAITING", "TENANTS", "ALLOWS"}}
	for _, l := range limits {
		if u := l.Usage; u != nil {
			t.Row(l.Name, u.Running, u.Started, u.Waiting, u.Tenants, describeValues(l.InForce))
		} else {
			t.Row(l.Name, "?", "?", "?", "?", describeValues(l.InForce))
		}
	}
	t.Write(b, a.Color)
	for _, l := range limits {
		if l.Override != (client.LimitValues{}) {
			fmt.Fprintf(b, "%s is overridden; its code allows %s\n", command.Escape(l.Name), describeValues(l.Declared))
		}
		if l.Problem != "" {
			fmt.Fprintln(b, command.Escape(l.Name+": "+l.Problem))
		}
	}
}

func describeValues(v client.LimitValues) string {
	var parts []string
	if v.Running > 0 {
		parts = append(parts, fmt.Sprintf("%d running", v.Running))
	}
	if v.PerTenant > 0 {
		parts = append(parts, fmt.Sprintf("%d per tenant", v.PerTenant))
	}
	if v.Rate > 0 {
		parts = append(parts, fmt.Sprintf("%d in %v", v.Rate, time.Duration(v.PerMillis)*time.Millisecond))
	}
	return strings.Join(parts, ", ")
}
