package ask

import (
	"bytes"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/deploycheck"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func (a program) deploy() *cobra.Command {
	o := &command.Connection{}
	var accepted []string
	check := &cobra.Command{
		Use: "check [KIND...]", Short: "Say what deploying this program would do to the cluster's data",
		Long: `Say what deploying this program would do to the cluster's data. Run it with the
new build of your app. It compares the types and indexes of all kinds, or of the
named ones, replays the open runs, and looks for pending work that would lose
its handler. Without names, it also checks that the program declares all tracked
topics. It changes nothing and runs no activity. It needs the permission to
read states, and a terminal shows its progress.

An error would lose data or strand work. Warnings don't fail the command, and
neither does what the nodes can't describe, which is listed as unchecked.

Exit codes: 0 no errors, 4 errors, 5 or 7 a part of the data could not be read.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, only []string) error {
			return a.checkDeployment(ctx, c, only, accepted)
		}),
	}
	check.Flags().StringSliceVar(&accepted, "accept", nil, "only warn of these losses: expiry, ended-runs")
	return o.Group("deploy", "Check a new version of an app against a running cluster", check)
}

func (a program) checkDeployment(ctx context.Context, c *client.Client, only, accepted []string) error {
	for _, name := range accepted {
		if loss := deploycheck.Loss(name); loss != deploycheck.Expiry && loss != deploycheck.EndedRuns {
			return command.Usage("--accept is %.50q, want %s or %s", name, deploycheck.Expiry, deploycheck.EndedRuns)
		}
	}
	if len(a.Kinds) == 0 {
		return command.Usage("this program has no kinds: run the command with the new build of your app")
	}
	if err := (&ringactor.Config{NodeID: 1, Kinds: a.Kinds}).Validate(); err != nil {
		return command.Usage("a node would not start with this program: %w", err)
	}
	progress := kindCommands(a).progress("record")
	report, err := deploycheck.Run(ctx, c, a.Kinds, only, func(kind string, records int) {
		progress.label = "checking " + command.Escape(kind) + ": "
		progress.add(records)
	})
	if progress.end(); err != nil {
		return err
	}
	report.Accept(accepted)
	err = a.Print(report, func(b *bytes.Buffer) {
		for _, f := range report.Findings {
			if f.Loss != "" && f.Severity == deploycheck.Error {
				f.Message += fmt.Sprintf(" If you intend this loss, pass --accept %s.", f.Loss)
			}
			fmt.Fprintf(b, "%-9s  %s\n", f.Severity, command.Escape(f.String()))
		}
		fmt.Fprintf(b, "checked %s and %s: %s, %s, %d unchecked\n", plural.Of(report.Kinds, "kind"), plural.Of(report.OpenRuns, "open run"),
			plural.Of(report.Count(deploycheck.Error), "error"), plural.Of(report.Count(deploycheck.Warning), "warning"), report.Count(deploycheck.Unchecked))
	})
	if err != nil {
		return err
	}
	return report.Err()
}
