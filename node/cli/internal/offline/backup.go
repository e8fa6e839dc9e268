package offline

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/saved"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/node/internal/start/statewiring"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

func (a program) backup() *cobra.Command {
	return command.Group("backup", "Save the cluster's state, look into a backup, make a new cluster of one",
		a.backupSave(), a.backupInspect(), a.backupList(), a.backupVerify(), a.backupRestore(), a.backupExtract(), a.backupKeygen(),
		a.backupRenew(), a.backupAccept(), a.backupExpire())
}

func (a program) backupSave() *cobra.Command {
	var o command.Connection
	var timeout time.Duration
	var partial, withoutLogs, withoutArchive, quiet, compress, unencrypted bool
	var encryptTo []string
	c := &cobra.Command{
		Use: "save FILE", Short: "Save the state of the whole cluster, with all that was acknowledged before", Args: cobra.ExactArgs(1),
		Long: `Save the state of all Raft groups of the cluster to FILE, which must not exist. Any node
collects them from the others. The backup contains every write that was acknowledged before
the command started. FILE appears once the backup is complete and verified. If the cluster
has the setting backup.encrypt_to, FILE is encrypted for those keys.

The logs of all topics follow the groups, except for those with log.backup=false. If a group or
a log can't be read, the command fails and names it. With --partial it saves the others. A topic
that is deleted meanwhile is left out and named. Tiered topics include their archives.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			recipients, err := packing.ParseRecipients(encryptTo)
			if err != nil {
				return command.Usage("--encrypt-to: %w", err)
			}
			switch {
			case unencrypted && len(encryptTo) > 0:
				return command.Usage("--unencrypted and --encrypt-to contradict each other")
			case !unencrypted && len(encryptTo) == 0:
				if recipients, err = clusterRecipients(ctx, c); err != nil {
					return err
				}
			}
			pack := func(w io.Writer) (io.WriteCloser, error) { return recipients.Writer(w, compress) }
			ctx, watch := watchProgress(ctx, timeout)
			defer watch.stop()
			options := client.BackupOptions{Partial: partial, WithoutLogs: withoutLogs, Unencrypted: true} // pack encrypts it
			options.WithoutArchive = withoutArchive
			progress := io.Writer(watch)
			if !quiet {
				report := a.Progress()
				options.Preparing = func(ready, groups int) {
					watch.noteReady(ready)
					report("%d of %d groups have taken a snapshot", ready, groups)
				}
				progress = io.MultiWriter(watch, &copyProgress{report: report})
			}
			summary, err := saveBackup(ctx, c, args[0], options, progress, pack)
			if err != nil {
				return watch.explain(ctx, err)
			}
			return a.Print(summary, func(b *bytes.Buffer) {
				a.backupTable(b, summary)
				if len(recipients) > 0 {
					b.WriteString("the file is encrypted: to read it, name a private key with --identity\n")
				}
			})
		}),
	}
	o.Flags(c)
	c.Flags().DurationVar(&timeout, "backup-timeout", time.Hour, "how long it may make no progress")
	c.Flags().BoolVar(&withoutLogs, "without-logs", false, "leave out the events of all topics")
	c.Flags().BoolVar(&withoutArchive, "without-archive", false, "leave out the events that are only in the archive")
	c.Flags().BoolVar(&partial, "partial", false, "save the backup even if groups or logs are missing")
	c.Flags().BoolVar(&compress, "compress", false, "compress FILE with Zstandard")
	c.Flags().StringArrayVar(&encryptTo, "encrypt-to", nil, "encrypt FILE for this public key instead of the\ncluster's; can be repeated")
	c.Flags().BoolVar(&unencrypted, "unencrypted", false, "write plain text although the cluster encrypts")
	c.Flags().BoolVar(&quiet, "no-progress", false, "neither ask for the progress nor print it")
	return c
}

// download verifies a backup while it copies it to w, because an encrypted file can't be read back.
func download(ctx context.Context, c *client.Client, w io.Writer, options client.BackupOptions) (*recovery.Summary, error) {
	in, out := io.Pipe()
	downloaded := make(chan error, 1)
	go func() {
		err := c.BackupWith(ctx, io.MultiWriter(w, out), options)
		downloaded <- err
		_ = out.CloseWithError(err) // it never fails
	}()
	summary, err := recovery.Inspect(in)
	_, _ = io.Copy(io.Discard, in) // if the download has failed, its error says more
	return summary, cmp.Or(<-downloaded, err)
}

// saveBackup downloads and verifies a backup. progress gets a copy of it.
func saveBackup(ctx context.Context, c *client.Client, path string, options client.BackupOptions, progress io.Writer,
	pack func(io.Writer) (io.WriteCloser, error),
) (summary *recovery.Summary, err error) {
	err = command.CreateFile(path, func(f *os.File) error {
		packed, err := pack(f)
		if err != nil {
			return err
		}
		summary, err = download(ctx, c, io.MultiWriter(packed, progress), options)
		if err = cmp.Or(err, packed.Close()); err != nil {
			return err
		}
		if len(summary.Missing) > 0 && !options.Partial {
			return fmt.Errorf("the backup lacks the groups %s, because node %d runs a version that sends only its own: ask a node that is upgraded, or use --partial",
				groupList(summary.Missing), summary.NodeID)
		}
		if topics := summary.UnsavedTopics; len(topics) > 0 && !options.Partial && !options.WithoutLogs {
			return fmt.Errorf("the backup lacks the events of %s, such as %q: ask a node that is upgraded, or use --partial",
				plural.Of(len(topics), "topic"), topics[0])
		}
		return nil
	})
	return summary, err
}

func (a program) backupInspect() *cobra.Command {
	var source saved.Source
	c := &cobra.Command{
		Use: "inspect FILE", Short: "Check a backup and show what it holds and what it lacks", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if saved.IsDestination(args[0]) {
				return command.Usage(`"backup inspect" reads a file: for a bucket or a directory, use "backup list" and "backup verify"`)
			}
			return source.ReadFile(c.Context(), args[0], func(in io.Reader) error {
				summary, err := recovery.Inspect(in)
				if err != nil {
					return err
				}
				return a.Print(summary, func(b *bytes.Buffer) { a.backupTable(b, summary) })
			})
		},
	}
	source.KeyFlag(c)
	return c
}

func (a program) backupTable(b *bytes.Buffer, s *recovery.Summary) {
	fmt.Fprintf(b, "cluster %s (%s), taken on node %d at %s, %d bytes of state\n\n", s.ClusterID, s.ClusterName, s.NodeID, s.Created.Format(time.RFC3339), s.Bytes)
	t := command.Table{Header: []string{"GROUP", "INDEX", "TERM", "BYTES", "VOTERS"}}
	for _, g := range s.Groups {
		t.Row(g.Group, g.Index, g.Term, g.Size, nodeList(g.Voters))
	}
	t.Write(b, a.Color)
	b.WriteByte('\n')
	if len(s.Missing) == 0 && s.Unchecked == "" {
		b.WriteString("the backup has every partition of every kind\n")
	}
	writeGaps(b, "the backup", s.Gaps)
	a.writeLogs(b, s.Logs)
}

func nodeList(members []recovery.Member) string {
	ids := make([]uint64, len(members))
	for i, m := range members {
		ids[i] = m.NodeID
	}
	return plural.IDs(ids)
}

func (a program) backupRestore() *cobra.Command {
	var file string
	var logs recovery.LogOptions
	var source saved.Source
	c := &cobra.Command{
		Use: "restore FILE|DESTINATION --config CONFIG", Short: "Make the first node of a new cluster from a backup, offline", Args: cobra.ExactArgs(1),
		Long: "Make the data directory of a node from a backup. The node is the first one of a new cluster, with an id of its own: start it. On\neach other node run \"recover reset\" where it has a state, then start it, and it joins. A data directory that has a node's state is refused.\n\nThe backup is a FILE of \"backup save\", or a restore point at the DESTINATION of the setting backup.to." + `

The node also gets one copy of each log in the backup, so use the program that runs the node.
--only-logs writes just some logs, on any stopped node. That spreads large logs over several
nodes, or brings back a deleted topic. A PATTERN is the name of a topic, in which * stands for
any text. It may end with partitions, as in orders/3 or orders/0-99.`,
		RunE: func(c *cobra.Command, args []string) error {
			cfg, err := config.Load(file)
			if err != nil {
				return command.Usage("%w", err)
			}
			target := targetFor(cfg)
			target.Logs = logs
			target.Logs.Kinds = statewiring.WithConfiguredLogs(a.Kinds, cfg)
			created, err := a.restore(c.Context(), &source, args[0], target)
			if err != nil {
				return err
			}
			if len(logs.Only) > 0 {
				return a.printOnlyLogs(created.Logs)
			}
			var warnings []string
			if len(logs.Without) > 0 {
				warnings = append(warnings, fmt.Sprintf("warning: the logs %q were left out: write them on other nodes with --only-logs before you accept their loss\n", logs.Without))
			}
			return a.printNewCluster(created, target, warnings...)
		},
	}
	configFlag(c, &file)
	source.PointFlags(c)
	c.Flags().StringArrayVar(&logs.Only, "only-logs", nil, "write only the logs that match this `PATTERN`, and\nno state; can be repeated")
	c.Flags().StringArrayVar(&logs.Without, "without-logs", nil, "leave out the logs that match this `PATTERN`; can\nbe repeated")
	c.Flags().BoolVar(&logs.SkipDamaged, "skip-damaged", false, "give up the events of logs whose objects a restore\npoint has lost")
	return c
}

func (a program) restore(ctx context.Context, source *saved.Source, from string, target recovery.Target) (created *recovery.NewCluster, err error) {
	selection, err := logcopy.Select(target.Logs.Only, target.Logs.Without)
	if err != nil {
		return nil, command.Usage("%w", err)
	}
	if !saved.IsDestination(from) {
		if target.Logs.SkipDamaged {
			return nil, command.Usage("--skip-damaged is for restore points: a file must be intact")
		}
		err = source.ReadFile(ctx, from, func(in io.Reader) (err error) {
			created, err = recovery.Restore(io.TeeReader(in, &copyProgress{report: a.Progress()}), target)
			return err
		})
		return created, err
	}
	p, err := source.Open(ctx, a.Program, from)
	if err != nil {
		return nil, err
	}
	if a.Output != command.FormatJSON {
		_, _ = fmt.Fprintf(a.Err, "restoring %v\n", idOf(p.Point)) // the restore goes on without it
	}
	chains := p.Chains
	if len(target.Logs.Only) > 0 {
		chains = nil
	}
	p.ShowProgress(chains, slices.DeleteFunc(slices.Clone(p.Logs), func(l *points.Log) bool { return !selection.Wants(l.Key) })...)
	created, err = recovery.RestorePoint(ctx, p.Reader, target)
	if _, isLoss := errors.AsType[*points.LogLossError](err); isLoss {
		err = fmt.Errorf("%w\n\"backup verify\" lists all that this point has lost: take another point, or give those events up with --skip-damaged", err)
	}
	return created, err
}

// configFlag adds the flag for the configuration of a stopped node.
func configFlag(c *cobra.Command, file *string) {
	c.Flags().StringVar(file, "config", "", "the node's YAML file; without it, the configuration comes from RIVVEN_ variables alone")
	command.Must(c.MarkFlagFilename("config", "yaml", "yml"))
}

// targetOf is the node that a configuration describes, with a new directory id.
func targetOf(file string) (recovery.Target, error) {
	cfg, err := config.Load(file)
	if err != nil {
		return recovery.Target{}, command.Usage("%w", err)
	}
	return targetFor(cfg), nil
}

func targetFor(cfg config.Config) recovery.Target {
	env := live.New(nil)
	return recovery.Target{
		DataDir: cfg.DataDir, ClusterName: cfg.Name, NodeID: cfg.ID, Address: cfg.Advertise, DirectoryID: env.NewID(), Now: env.Now(),
	}
}

func (a program) printNewCluster(f *recovery.NewCluster, t recovery.Target, warnings ...string) error {
	return a.Print(f, func(b *bytes.Buffer) {
		fmt.Fprintf(b, "node %d in %s is the first node of the new cluster %s, groups %v\n", f.NodeID, t.DataDir, f.ClusterID, f.Groups)
		if len(f.WithoutGroups) > 0 {
			fmt.Fprintf(b, "groups %v were not recovered: those of an app start empty, and their old data is in the archive\n", f.WithoutGroups)
		}
		if f.Archive != "" {
			fmt.Fprintf(b, "the old data is in %s\n", f.Archive)
		}
		a.writeRestoredLogs(b, f.Logs)
		b.WriteString("start it, then run \"recover reset\" on each other node and start it: it joins\n")
		if len(f.Logs) > 0 {
			b.WriteString("once all have joined, run \"topics elect --all --accept-loss\" to go on without the events that no copy has\n")
		}
		writeGaps(b, "the new cluster", f.Gaps)
		if len(f.TrackedTopics) > 0 {
			b.WriteString("keep those files on every node: tracked topics are offline until all nodes have joined and reported their copies, see \"status\"\n")
		}
		if len(f.TrackedTopics)+len(f.Logs) > 0 {
			b.WriteString("logs keep all their events until you run \"topics resume-retention\"\n")
		}
		if len(f.Missing) > 0 {
			b.WriteString("missing partitions don't answer until they are repaired: once the cluster runs, see \"repair plan\"\n")
		}
		if f.Unconfirmed != nil {
			fmt.Fprintf(b, "the users are back as they were, even if they were revoked or rotated since: %v\n", f.Unconfirmed.Users)
			b.WriteString("only the admins of token files are served until you run \"access confirm\", or \"access confirm --config FILE\" now\n")
		}
		b.WriteString("warning: keys and runs that were erased after this data was written are back: erase them again once the cluster runs\n")
		if slices.ContainsFunc(f.Groups, isOfLedger) {
			b.WriteString(saved.LedgerWarning)
		}
		for _, warning := range warnings {
			b.WriteString(warning)
		}
	})
}

func isOfLedger(group string) bool {
	g, isOfKind := partition.ParseGroup(group)
	return isOfKind && g.Kind == ledger.KindName
}
