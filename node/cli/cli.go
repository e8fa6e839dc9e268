package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/ask"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/offline"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/run"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/spool"
)

// The exit codes.
const (
	ExitOK = iota
	ExitFailure
	ExitUsage
	ExitNotFound
	ExitConflict
	ExitUnavailable
	ExitUnknownOutcome
	ExitUnauthorized
)

// nodeProgram is the name of the program without an app.
const nodeProgram = "rivven-node"

// Main is [App.Run] for rivven-node, which has no kinds of its own.
func Main(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return App{Name: nodeProgram}.Run(ctx, args, stdout, stderr)
}

// Run runs the command that args name and returns the exit code. Tests use it in place of
// [MainWith]. SIGINT, SIGTERM or the end of ctx stops the commands run and dev after they have
// drained; another signal a second later ends the process at once.
func (a App) Run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	code, _ := a.execute(ctx, args, stdout, stderr)
	return code
}

// execute also returns the signal that has cut the command short, or nil.
func (a App) execute(ctx context.Context, args []string, stdout, stderr io.Writer) (int, os.Signal) {
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	ctx, stopContext := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	stop := func() {
		stopContext()
		signal.Stop(interrupts)
	}
	defer stop()
	// A second signal ends the process at once. Within the first second it is ignored: some tools send the same signal twice.
	defer context.AfterFunc(ctx, func() { time.AfterFunc(time.Second, stop) })()
	stderr = command.Escaping(stderr)
	i := &invocation{Program: command.Program{Out: stdout, Err: stderr, Color: command.Colored(stdout)}}
	root := i.root(a.forCommands())
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	command.SpellDurations(root)
	c, err := root.ExecuteContextC(ctx)
	if err != nil && !i.ran {
		err = command.Usage("%w\nusage: %s\nsee %q", err, c.UseLine(), c.CommandPath()+" --help")
	}
	var exit *command.ExitError
	if errors.As(err, &exit) {
		return exit.Code, exit.Signal
	}
	if err == nil {
		return ExitOK, nil
	}
	if c.Name() == "run" { // the process must end even if nobody reads its log, or nothing would restart it
		var last spool.Queue
		last.Write(0, func() { i.report(err) })
		last.Flush()
	} else {
		i.report(err)
	}
	stop()                                                             // A signal that has ended the context is now in the channel.
	if len(interrupts) > 0 && c.Name() != "run" && c.Name() != "dev" { // Ctrl-C is the usual way to stop these two.
		return exitCode(err), os.Interrupt
	}
	return exitCode(err), nil
}

// invocation is one run of the program.
type invocation struct {
	command.Program
	ran bool // the arguments and flags were valid
}

func (a *invocation) root(own run.App) *cobra.Command {
	a.Output, a.Kinds = command.FormatTable, own.Kinds
	root := command.Group(own.Name, "Run nodes of a rivven cluster, and ask running ones",
		slices.Concat(run.Commands(&a.Program, own), ask.Commands(&a.Program), offline.Commands(&a.Program))...)
	root.Long = root.Short + ".\n\n" + exitCodesHelp
	root.SilenceErrors, root.SilenceUsage = true, true
	root.SetHelpFunc(command.WrappedHelp(root.HelpFunc()))
	root.PersistentFlags().VarP(&a.Output, "output", "o", "table or json")
	command.Must(root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"table", "json"}, cobra.ShellCompDirectiveNoFileComp)))
	a.trackRun(root)
	return root
}

// trackRun makes every command set ran and check its flags before it runs.
func (a *invocation) trackRun(c *cobra.Command) {
	command.DecimalFlags(c)
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		a.ran = true
		if err := command.CheckFlags(c); err != nil {
			return err
		}
		return run(c, args)
	}
	for _, child := range c.Commands() {
		a.trackRun(child)
	}
}

const exitCodesHelp = `Exit codes: 0 success, 1 failure, 2 wrong usage or configuration, 3 not found, 4 conflict (it exists, a
condition is false, or a lock is held), 5 unavailable (no node, leader or quorum answers), 6 the outcome of a write is unknown,
7 the token is missing, wrong or not sufficient. "status" has further codes, one for each cause, and "lock" passes on that of its command.
A command that Ctrl-C cuts short dies of SIGINT, so that a calling script stops too.

Durations look like 90s, 1d12h or 2w. A time is a duration ago, a time with its zone such as 2026-12-24T18:00Z,
a local time such as "2026-12-24 18:00:00", or the start of a day in UTC, such as 2026-12-24.`

func (a *invocation) report(err error) {
	if a.Output != command.FormatJSON {
		_, _ = fmt.Fprintf(a.Err, "error: %v\n", err) // there is no other place to report it
		if failure, ok := errors.AsType[*client.Error](err); ok && failure.Reply != nil {
			_, _ = fmt.Fprintf(a.Err, "the reply to the first request was: %s\n", failure.Reply)
		}
		return
	}
	failure := client.Error{Code: "failed", Message: err.Error()}
	var remote *client.Error
	var wrong *command.UsageError
	var config *config.Error
	switch {
	case errors.As(err, &remote):
		failure = *remote
	case errors.As(err, &wrong), errors.As(err, &config):
		failure.Code = "usage"
	}
	b, err := json.Marshal(failure)
	if err == nil {
		_, _ = fmt.Fprintf(a.Err, "%s\n", b)
	}
}

func exitCode(err error) int {
	var usage *command.UsageError
	var config *config.Error
	var failure *client.Error
	switch {
	case errors.As(err, &usage), errors.As(err, &config):
		return ExitUsage
	case !errors.As(err, &failure):
		return ExitFailure
	}
	switch failure.Code {
	case client.CodeInvalid, client.CodeTooLarge:
		return ExitUsage
	case client.CodeNotFound, client.CodeLeaseEnded:
		return ExitNotFound
	case client.CodeAlreadyExists, client.CodeRevisionMismatch, client.CodeRefused, client.CodeConditionFailed, client.CodeLocked,
		client.CodeRequestIDReused:
		return ExitConflict
	case client.CodeUnknownOutcome:
		return ExitUnknownOutcome
	case client.CodeUnauthorized, client.CodeForbidden:
		return ExitUnauthorized
	case client.CodeUnreachable, client.CodeNotLeader, client.CodeUnavailable, client.CodeBusy, client.CodeShuttingDown,
		client.CodeHalted, client.CodeNotReady, client.CodeNotLive, client.CodeTimeout:
		return ExitUnavailable
	}
	return ExitFailure
}
