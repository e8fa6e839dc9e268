package command

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Program is one run of rivven-node.
type Program struct {
	Out, Err io.Writer
	Color    bool
	Output   Format
	// Kinds are those of the app, with which commands can read its states in a backup.
	Kinds []ringactor.Kind
}

// Group is a command that only has subcommands.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use: use, Short: short, Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return c.Help()
			}
			return Usage("%w\nsee %q", unknownCommand(c, args[0]), c.CommandPath()+" --help")
		},
	}
	// In "topics alter --partitions 3", the mistake is the command and not its flag.
	c.SetFlagErrorFunc(func(failed *cobra.Command, err error) error {
		if failed == c && c.Flags().NArg() > 0 {
			return unknownCommand(c, c.Flags().Arg(0))
		}
		return err
	})
	c.SuggestionsMinimumDistance = 2
	c.AddCommand(commands...)
	return c
}

func unknownCommand(group *cobra.Command, name string) error {
	message := fmt.Sprintf("unknown command %q for %q", name, group.CommandPath())
	if near := group.SuggestionsFor(name); len(near) > 0 {
		message += fmt.Sprintf("; did you mean %q?", near[0])
	}
	return errors.New(message)
}

// Must panics if a command is declared wrongly.
func Must(err error) {
	if err != nil {
		panic("cli: " + err.Error())
	}
}

// UsageError is a mistake in the arguments or the configuration. [Usage] makes one.
type UsageError struct{ cause error }

func (e *UsageError) Error() string { return e.cause.Error() }
func (e *UsageError) Unwrap() error { return e.cause }

// Usage reports a mistake in the arguments or the configuration: the program exits with 2.
func Usage(format string, args ...any) error { return &UsageError{fmt.Errorf(format, args...)} }

// ExitError ends the program with a code of its own, without a message: the command has printed everything.
type ExitError struct {
	Code int
	// Signal is set if a signal has ended the command. The process then dies of it, if it can.
	Signal os.Signal
}

func (e *ExitError) Error() string { return fmt.Sprintf("exit code %d", e.Code) }

// First returns the first argument, or "".
func First(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}

// CreateFile creates a file that appears only if write succeeds. A path that exists or can't be
// created is a mistake in the arguments.
func CreateFile(path string, write func(*os.File) error) error {
	opened := false
	err := wholefile.Create(path, func(f *os.File) error {
		opened = true
		return write(f)
	})
	switch {
	case errors.Is(err, fs.ErrExist):
		return Usage("%s exists already", path)
	case err != nil && !opened:
		return Usage("%w", err)
	}
	return err
}
