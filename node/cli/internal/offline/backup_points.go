package offline

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/saved"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

// pointID is how the commands name a restore point.
type pointID struct {
	Cluster string    `json:"cluster"`
	Point   uint64    `json:"point"`
	Time    time.Time `json:"time"`
}

func idOf(p points.Point) pointID { return pointID{p.Series, p.Ticket, p.Time} }

func (p pointID) String() string {
	return fmt.Sprintf("point %d of cluster %s, from %s", p.Point, command.Escape(p.Cluster), p.Time.Format(saved.TimeLayout))
}

func (a program) backupVerify() *cobra.Command {
	var source saved.Source
	c := &cobra.Command{
		Use: "verify DESTINATION", Short: "Prove that a restore point can be restored", Args: cobra.ExactArgs(1),
		Long: `Download a restore point, rebuild the state of each group, and compare its digest
with the one that the cluster had. This needs no running cluster, and temporary
room for the largest partition. For a file, use "backup inspect".

It also reads all logs, and fails if one is damaged, short or missing, unless its
topic had log.backup=false. With -o json it lists the offsets of each log.`,
		RunE: func(c *cobra.Command, args []string) error {
			p, err := source.Open(c.Context(), a.Program, args[0])
			if err != nil {
				return err
			}
			id := idOf(p.Point)
			v, err := p.Verify(c.Context())
			if err != nil {
				return fmt.Errorf("%v: %w", id, err)
			}
			verdict, damage := "is intact", error(nil)
			if len(v.Incomplete) > 0 {
				verdict = "is intact, but lacks events"
				damage = fmt.Errorf("%v is incomplete: it lacks events of %s, such as %q",
					id, plural.Of(len(v.Incomplete), "topic"), v.Incomplete[0])
			}
			if slices.ContainsFunc(v.Logs, func(l recovery.Log) bool { return len(l.Losses) > 0 }) {
				verdict, damage = "has damaged logs, but intact groups", fmt.Errorf("%v: some events of logs are lost", id)
			}
			err = a.Print(struct {
				pointID
				saved.Verified
			}{id, v}, func(b *bytes.Buffer) {
				fmt.Fprintf(b, "%v, %s: %s with %d bytes, of which %d have the cluster's digest\n", id, verdict, plural.Of(v.Groups, "group"), v.Bytes, v.Digests)
				if len(v.NotRebuilt) > 0 {
					fmt.Fprintf(b, "only the checksums were compared of %s, whose state machines this program lacks\n", groupList(v.NotRebuilt))
				}
				writeGaps(b, "the point", recovery.Gaps{TrackedTopics: v.TrackedTopics})
				a.writeLogs(b, v.Logs)
			})
			return errors.Join(err, damage)
		},
	}
	source.ReplayFlags(c)
	return c
}

func (a program) backupExtract() *cobra.Command {
	var source saved.Source
	var keys saved.Selection
	c := &cobra.Command{
		Use: "extract DESTINATION --kind NAME", Short: "Write keys as they were at a restore point, for \"kinds import\"", Args: cobra.ExactArgs(1),
		Long: `Write the states, items and reminders that keys of a durable kind had at a restore
point to the standard output, in the format of "kinds export". This needs no
running cluster. The app's own program writes states as JSON, and others as base64.

"kinds import NAME FILE --existing overwrite" takes these keys back to the point.`,
		RunE: func(c *cobra.Command, args []string) error {
			if keys.Kind == "" || keys.Key != "" && keys.Prefix != "" {
				return command.Usage("give --kind, and at most one of --key and --prefix")
			}
			p, err := source.Open(c.Context(), a.Program, args[0])
			if err != nil {
				return err
			}
			out := bufio.NewWriterSize(lineWriter{a.Program, new(bytes.Buffer)}, 64<<10)
			lines, err := p.Extract(c.Context(), out, keys)
			if err = errors.Join(err, out.Flush()); err != nil {
				return fmt.Errorf("%v: %w", idOf(p.Point), err)
			}
			if a.Output == command.FormatTable {
				_, _ = fmt.Fprintf(a.Err, "%s extracted from %v\n", plural.Of(lines, "line"), idOf(p.Point)) // the lines are the result
			}
			return nil
		},
	}
	source.ReplayFlags(c)
	c.Flags().StringVar(&keys.Kind, "kind", "", "the durable kind")
	c.Flags().StringVar(&keys.Prefix, "prefix", "", "only the keys that begin with this")
	c.Flags().StringVar(&keys.Key, "key", "", "only this key")
	return c
}

// lineWriter prints whole lines as data, so that no character is escaped in halves on a terminal.
type lineWriter struct {
	program *command.Program
	rest    *bytes.Buffer
}

func (w lineWriter) Write(b []byte) (int, error) {
	w.rest.Write(b)
	return len(b), w.program.PrintData(w.rest.Next(bytes.LastIndexByte(w.rest.Bytes(), '\n') + 1))
}

func (a program) backupKeygen() *cobra.Command {
	return &cobra.Command{
		Use: "keygen FILE", Short: "Make a key for encrypted backups", Args: cobra.ExactArgs(1),
		Long: `Write a new private key to FILE, which must not exist, and print its public key for
backup.encrypt_to or --encrypt-to. Keep FILE away from the nodes, and in more than
one place: without it nobody can read the backups. Keys of age-keygen work too.`,
		RunE: func(_ *cobra.Command, args []string) error {
			key, err := age.GenerateX25519Identity()
			if err != nil {
				return err
			}
			public := key.Recipient().String()
			if err := command.CreateFile(args[0], func(f *os.File) error {
				_, err := fmt.Fprintf(f, "# public key: %s\n%s\n", public, key)
				return err
			}); err != nil {
				return err
			}
			return a.Print(map[string]string{"public_key": public}, func(b *bytes.Buffer) { b.WriteString(public + "\n") })
		},
	}
}
