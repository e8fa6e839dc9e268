package ask

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func (a program) log() *cobra.Command {
	var o command.Connection
	level := &cobra.Command{
		Use: "level [debug|info|warn|error]", Short: "Show or change the log level of a node until it restarts", Args: cobra.MaximumNArgs(1),
		ValidArgs: []string{"debug", "info", "warn", "error"},
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			read := c.LogLevel
			if len(args) > 0 {
				read = func(ctx context.Context) (*client.LogLevel, error) { return c.SetLogLevel(ctx, args[0]) }
			}
			level, err := read(ctx)
			if err != nil {
				return err
			}
			return a.Print(level, func(b *bytes.Buffer) { b.WriteString(level.Level + "\n") })
		}),
	}
	return o.Group("log", "Show or change the log level of a running node", level)
}

func (a program) check() *cobra.Command {
	var o command.Connection
	perf := &cobra.Command{
		Use: "perf", Short: "Measure the disk, the connections and the commits of a node", Args: cobra.NoArgs,
		Long: `Measure a node for a few seconds: an fsync of its disk, a message to each other
node and back, and commits of the cluster's metadata, first one at a time, then
from 64 writers. It loads the cluster meanwhile and changes nothing.

The node is fast enough if
  an fsync of the disk takes at most 25 ms (p99),
  a round trip to another node takes at most 50 ms (median),
  a commit takes at most 100 ms (p99), and
  the throughput is at least 200 commits per second.
Otherwise the command says what is too slow and ends with exit code 1.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			p, err := c.CheckPerformance(ctx)
			if err != nil {
				return err
			}
			err = a.Print(p, func(b *bytes.Buffer) { a.performanceTable(b, p) })
			if err == nil && len(p.Problems) > 0 {
				return &command.ExitError{Code: 1}
			}
			return err
		}),
	}
	return o.Group("check", "Check a running node", perf)
}

func (a program) performanceTable(b *bytes.Buffer, p *client.Performance) {
	fmt.Fprintf(b, "node %d\n\n", p.Node)
	t := command.Table{Header: []string{"MEASURED", "COUNT", "MEDIAN", "P99", "WORST"}}
	row := func(what string, l client.Latencies) {
		t.Row(what, l.Count, micros(l.MedianMicro), micros(l.P99Micro), micros(l.WorstMicro))
	}
	if p.Disk.Count > 0 {
		row("disk fsync", p.Disk)
	}
	for _, peer := range p.Peers {
		row(fmt.Sprintf("round trip to node %d", peer.Node), peer.Latencies)
	}
	row("commit", p.Commits)
	t.Write(b, a.Color)
	fmt.Fprintf(b, "\n%d commits per second from 64 writers\n", p.CommitsPerSecond)
	if len(p.Problems) == 0 {
		b.WriteString(command.Cell{Text: "fast enough", Color: command.Green}.Paint(a.Color) + "\n")
	}
	for _, problem := range p.Problems {
		b.WriteString(command.Cell{Text: "too slow: ", Color: command.Yellow}.Paint(a.Color) + problem + "\n")
	}
}

func (a program) debug() *cobra.Command {
	var o command.Connection
	bundle := &cobra.Command{
		Use: "bundle [FILE]", Short: "Collect what is needed to analyse a problem", Args: cobra.MaximumNArgs(1),
		Long: `Write a tar.gz with a directory for each node in --server: its configuration,
status, members, connections, Raft groups, planned moves, metrics, goroutines,
heap profile, recent events and log lines. It contains no keys, states, errors
of handlers, private keys or tokens. It does name kinds, nodes and addresses, and
has the messages that the app has logged: look through it before you publish it.
If some nodes don't answer, the file has the others, and the command exits with 5.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			name := command.First(args)
			if name == "" {
				name = "rivven-debug-" + time.Now().UTC().Format("20060102-150405") + ".tar.gz"
			}
			var nodes int
			var lacks error
			if err := command.CreateFile(name, func(f *os.File) (err error) {
				nodes, lacks, err = writeBundle(cmd.Context(), &o, f)
				return err
			}); err != nil {
				return err
			}
			return printPartial(a.Program, map[string]any{"file": name, "nodes": nodes}, lacks, func(b *bytes.Buffer) {
				fmt.Fprintf(b, "%s has the state of %d of %d nodes\n", name, nodes, len(o.Servers()))
			})
		},
	}
	return o.Group("debug", "Collect what is needed to analyse a problem", bundle)
}

// writeBundle writes the bundles of all servers into one archive. It fails if none of them answers, and lacks names
// those that haven't.
func writeBundle(ctx context.Context, o *command.Connection, w io.Writer) (nodes int, lacks, err error) {
	packed := gzip.NewWriter(w)
	archive := tar.NewWriter(packed)
	var missing []error
	for _, server := range o.Servers() {
		if err := addBundle(ctx, o, server, archive); err != nil {
			missing = append(missing, fmt.Errorf("%s: %w", server, err))
			continue
		}
		nodes++
	}
	if nodes == 0 {
		return 0, nil, errors.Join(missing...)
	}
	if len(missing) > 0 {
		if err := addFile(archive, "errors.txt", []byte(errors.Join(missing...).Error()+"\n")); err != nil {
			return 0, nil, err
		}
		lacks = unavailable("the bundle lacks %s:\n%v", plural.Of(len(missing), "node"), errors.Join(missing...))
	}
	return nodes, lacks, errors.Join(archive.Close(), packed.Close())
}

// maxBundle limits what one node may send.
const maxBundle = 256 << 20

func addBundle(ctx context.Context, o *command.Connection, server string, archive *tar.Writer) error {
	c, err := o.OpenOne(server)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, max(o.Timeout, time.Minute))
	defer cancel()
	var b bytes.Buffer
	if err := c.DebugBundle(ctx, &b); err != nil {
		return err
	}
	unpacked, err := gzip.NewReader(&b)
	if err != nil {
		return err
	}
	directory := strings.NewReplacer("https://", "", "http://", "", ":", "_", "/", "").Replace(server)
	for files := tar.NewReader(io.LimitReader(unpacked, maxBundle)); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		content, err := io.ReadAll(files)
		if err != nil {
			return err
		}
		if err := addFile(archive, path.Join(directory, path.Base(header.Name)), content); err != nil {
			return err
		}
	}
}

func addFile(archive *tar.Writer, name string, content []byte) error {
	err := archive.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content)), ModTime: time.Now()})
	if err == nil {
		_, err = archive.Write(content)
	}
	return err
}
