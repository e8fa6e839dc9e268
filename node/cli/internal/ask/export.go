package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// dataWriter writes to the output what [command.Program.PrintData] does.
type dataWriter struct{ *command.Program }

func (w dataWriter) Write(b []byte) (int, error) { return len(b), w.PrintData(b) }

func (a kindCommands) export(o *command.Connection) *cobra.Command {
	var prefix string
	c := &cobra.Command{
		Use: "export NAME FILE", Short: "Write the states, items and reminders of a kind as JSON Lines", Args: cobra.ExactArgs(2),
		Long: `Write the states, items and reminders of a durable kind to FILE. Each key has a
line, and a large one has several. FILE must not exist, and appears once it is
complete; "-" is the standard output. A terminal shows the progress.

It is no backup: the keys are read at different moments, and messages,
activities, events and request ids are not in it. See "backup save".`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			kind, lines := c.Durable(args[0]), 0
			progress := a.progress("line")
			defer progress.end()
			if args[1] == "-" {
				if command.Terminal(a.Out) { // the lines show it
					progress.out = io.Discard
				}
				_, err := kind.Export(ctx, io.MultiWriter(dataWriter(a), progress), prefix)
				return err
			}
			err := command.CreateFile(args[1], func(f *os.File) (err error) {
				lines, err = kind.Export(ctx, io.MultiWriter(f, progress), prefix)
				return err
			})
			if progress.end(); err != nil {
				return err
			}
			return a.Print(map[string]int{"lines": lines}, func(b *bytes.Buffer) {
				fmt.Fprintf(b, "%s with states, items and reminders written to %s; it is no backup\n", plural.Of(lines, "line"), command.Escape(args[1]))
			})
		}),
	}
	c.Flags().StringVar(&prefix, "prefix", "", "only the keys that begin with this")
	return c
}

func (a kindCommands) importKeys(o *command.Connection) *cobra.Command {
	var options client.ImportOptions
	var refuseUnknown bool
	c := &cobra.Command{
		Use: "import NAME FILE", Short: "Store the states, items and reminders that export has written", Args: cobra.ExactArgs(2),
		Long: `Store the states, items and reminders in FILE in a durable kind; "-" is the
standard input. The handler is not called. Reminders whose time has passed come
at once. A terminal shows the progress.

Up to 1,000 lines are checked and then stored together. An error names its line,
and says how far the import has got. --check checks the whole file first.`,
	}
	c.RunE = o.Asking(func(ctx context.Context, api *client.Client, args []string) error {
		in, progress := c.InOrStdin(), a.progress("line")
		if args[1] != "-" {
			f, err := os.Open(args[1])
			if err != nil {
				return command.Usage("%w", err)
			}
			defer func() { _ = f.Close() }() // it was only read
			if info, err := f.Stat(); err == nil {
				progress.total = info.Size()
			}
			in = f
		}
		onUnknown := client.KeepUnknown
		if refuseUnknown {
			onUnknown = client.RefuseUnknown
		}
		done, unknown, err := api.Durable(args[0]).ImportWith(ctx, io.TeeReader(in, progress), options, onUnknown)
		progress.end()
		for _, f := range unknown {
			_, _ = fmt.Fprintf(a.Err, "warning: line %d: the kind doesn't know the field %s, so no handler sees its value\n", f.Line, f.Field)
		}
		summary := fmt.Sprintf("%s imported, %d skipped", plural.Of(done.Imported, "line"), done.Skipped)
		if options.Check {
			summary = fmt.Sprintf("%s would be imported, %d skipped", plural.Of(done.Imported, "line"), done.Skipped)
		}
		if err != nil {
			return importFailure(err, done, summary, options)
		}
		return a.Print(done, func(b *bytes.Buffer) { b.WriteString(summary + "\n") })
	})
	c.Flags().StringVar((*string)(&options.Existing), "existing", string(client.ExistingRefuse), "what to do with a key that has a state, items or\nreminders: refuse, skip or overwrite")
	c.Flags().BoolVar(&options.Check, "check", false, "check the lines, and store nothing")
	c.Flags().BoolVar(&refuseUnknown, "refuse-unknown", false, "stop at a field that the kind doesn't know")
	return c
}

func importFailure(err error, done client.Imported, summary string, o client.ImportOptions) error {
	if done.Lines > 0 && !o.Check {
		err = fmt.Errorf("%w\nlines 1 to %d are done: %s", err, done.Lines, summary)
	}
	switch {
	case errors.Is(err, client.CodeAlreadyExists):
		return fmt.Errorf("%w\nuse --existing skip or --existing overwrite", err)
	case done.Lines > 0 && !o.Check && o.Existing == client.ExistingRefuse:
		return fmt.Errorf("%w\nto continue, run it again with --existing skip", err)
	}
	return err
}
