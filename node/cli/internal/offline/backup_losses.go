package offline

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/saved"
	"github.com/hupe1980/rivven-cluster/node/client"
)

type listedPoint struct {
	pointID
	Broken bool   `json:"broken"`
	Short  bool   `json:"short,omitempty"`  // it lacks the end of some logs
	Reason string `json:"reason,omitempty"` // only with --check
}

func (a program) backupList() *cobra.Command {
	var check bool
	c := &cobra.Command{
		Use: "list DESTINATION", Short: "List the restore points in a bucket or a directory", Args: cobra.ExactArgs(1),
		Long: `List the restore points at DESTINATION, the oldest first. It is written like the
setting backup.to. This needs neither a running cluster nor a private key.

A point is shown as broken if its cluster has found that it can't be restored.
With --check, the command finds that out itself, and downloads all points for it.
It then fails if any point is broken.`,
		RunE: func(c *cobra.Command, args []string) error {
			b, err := saved.WaitingBucket(a.Program, args[0])
			if err != nil {
				return err
			}
			all, err := points.List(c.Context(), b)
			if err != nil {
				return err
			}
			judge := markedPoints
			if check {
				judge = a.checkedPoints
			}
			listed, err := judge(c.Context(), b, all)
			if err != nil {
				return err
			}
			for i := range listed {
				listed[i].Short = all[i].IsShort
			}
			err = a.Print(map[string][]listedPoint{"points": listed}, func(b *bytes.Buffer) { a.pointsTable(b, listed) })
			if err == nil && check && slices.ContainsFunc(listed, func(p listedPoint) bool { return p.Broken }) {
				return errors.New("some restore points are broken")
			}
			return err
		},
	}
	c.Flags().BoolVar(&check, "check", false, "read all points, and compare their checksums")
	return c
}

func markedPoints(ctx context.Context, b bucket.Bucket, all []points.Point) (_ []listedPoint, err error) {
	listed := make([]listedPoint, len(all))
	var broken points.Spans
	for i, p := range all {
		if i == 0 || p.Series != all[i-1].Series {
			if broken, err = points.Marked(ctx, b, p.Series); err != nil {
				return nil, err
			}
		}
		listed[i] = listedPoint{pointID: idOf(p), Broken: broken.Has(p.Ticket)}
	}
	return listed, nil
}

func (a program) checkedPoints(ctx context.Context, b bucket.Bucket, all []points.Point) ([]listedPoint, error) {
	listed, report := make([]listedPoint, len(all)), a.Progress()
	var checker points.Checker
	for i, p := range all {
		if i == 0 || p.Series != all[i-1].Series {
			checker = points.Checker{Bucket: b}
		}
		report("%d of %d points checked", i, len(all))
		v, err := checker.Check(ctx, p)
		if err != nil {
			return nil, err
		}
		listed[i].pointID = idOf(p)
		if v.Loss != nil {
			listed[i].Broken, listed[i].Reason = true, v.Loss.Error()
		}
	}
	return listed, nil
}

func (a program) pointsTable(b *bytes.Buffer, listed []listedPoint) {
	if len(listed) == 0 {
		b.WriteString("there is no restore point\n")
		return
	}
	t := command.Table{Header: []string{"CLUSTER", "POINT", "TIME", "PROBLEM"}}
	for _, p := range listed {
		var problem command.Cell
		if p.Short {
			problem = command.Cell{Text: "short logs", Color: command.Yellow}
		}
		if p.Broken {
			problem = command.Cell{Text: "broken", Color: command.Red}
		}
		if p.Reason != "" {
			problem.Text += ": " + p.Reason
		}
		t.Row(p.Cluster, p.Point, p.Time.Format(saved.TimeLayout), problem)
	}
	t.Write(b, a.Color)
}

func (a program) backupRenew() *cobra.Command {
	var o command.Connection
	var options client.RenewOptions
	c := &cobra.Command{
		Use: "renew", Short: "Upload everything again, and check the restore points", Args: cobra.NoArgs,
		Long: `Make the cluster write a restore point that depends on no earlier one, and check
the points that it keeps. The command doesn't wait for that: see "status".`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			if err := c.RenewBackup(ctx, options); err != nil {
				return err
			}
			return a.PrintLine(struct{}{}, "the next restore point will have new snapshots of all groups")
		}),
	}
	o.Flags(c)
	c.Flags().BoolVar(&options.Unencrypted, "unencrypted", false, "stop encrypting if most nodes have no\nbackup.encrypt_to")
	return c
}

func (a program) backupAccept() *cobra.Command {
	var o command.Connection
	c := &cobra.Command{
		Use: "accept", Short: "Confirm that you know of the broken restore points", Args: cobra.NoArgs,
		Long: `End the finding backup_damaged for the points that are known to be broken. They
stay marked in "backup list". If another point breaks, the finding comes back.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			if err := c.AcceptBackupLosses(ctx); err != nil {
				return err
			}
			return a.PrintLine(struct{}{}, "the losses so far are accepted")
		}),
	}
	o.Flags(c)
	return c
}
