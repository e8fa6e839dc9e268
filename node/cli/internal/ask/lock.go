package ask

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/child"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
)

const (
	exitLockLost = 125
	// graceParts divides the time to live into the time that a job has to exit when the lock is lost.
	graceParts = 5
	// defaultGrace is the time that processes have to exit after the command has.
	defaultGrace = 10 * time.Second
	// minRenewalCheck is the shortest pause between two looks at the lease's remaining time.
	minRenewalCheck = 10 * time.Millisecond
	// signalDelay is the longest that a signal takes to arrive after it has ended the context.
	signalDelay = 200 * time.Millisecond
)

const lockHelp = `Wait for a lock, run a command, and release the lock when the command exits. The
lock is granted in the order of the requests. The command gets the variables
RIVVEN_LOCK_NAME, RIVVEN_LOCK_TOKEN and RIVVEN_LOCK_LEASE. Signals are passed on.

The lock covers the whole job: the command and all processes that descend from it,
also those in other process groups or sessions. What the command leaves behind is
asked to exit, and killed after --grace. The lock is held until the last process
has exited. If this program is killed, so is the job.

If the lease can't be renewed, the job gets SIGTERM a fifth of --ttl before the
lease may expire, and SIGKILL when it may. After a revocation it gets the same two
signals. Ctrl-Z suspends the renewals too, so continue within half of --ttl.

Only Linux and Windows can track all descendants. On other systems, such as macOS
and FreeBSD, a process can escape if its parent exits within a second of starting
it. Windows kills processes without a warning. No system stops the processes of
another user, as under sudo, or those that a service such as Docker starts.

A paused or suspended machine stops nothing in time, so what the command writes to
must refuse old tokens.

The exit code is that of the command, or 128 plus the signal that ended it. It is
4 if the lock was not granted, 125 if it was lost, 126 if the command can't be run,
and 127 if it doesn't exist. If Ctrl-C, SIGTERM or SIGHUP ends the command, this
program dies of the same signal, so that a calling script stops.`

// lockCommand is the command "lock" with its flags.
type lockCommand struct {
	*command.Program
	connection command.Connection
	ttl, wait  time.Duration
	grace      time.Duration
	limit      int
	value      string
	try        bool
}

func (a program) lock() *cobra.Command {
	l := &lockCommand{Program: a.Program}
	c := &cobra.Command{
		Use: "lock NAME -- COMMAND [ARGUMENT...]", Short: "Run a command while it holds a lock", Long: lockHelp,
		Args: func(c *cobra.Command, args []string) error {
			if c.ArgsLenAtDash() != 1 || len(args) < 2 {
				return errors.New(`want the name of the lock, "--" and a command`)
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if l.wait == 0 && c.Flags().Changed("wait") {
				return command.Usage("--wait is 0: use --try, or leave the flag out to wait without a limit")
			}
			if l.limit < 1 {
				return command.Usage("--limit is %d, want at least 1", l.limit)
			}
			if _, err := exec.LookPath(args[1]); err != nil { // before it waits for the lock
				return l.fail(child.StartFailure(err), err)
			}
			cmd := exec.Command(args[1], args[2:]...)
			cmd.Stdin, cmd.Stdout, cmd.Stderr = c.InOrStdin(), l.Out, command.Unescaped(l.Err)
			return l.connection.Asking(func(ctx context.Context, api *client.Client, _ []string) error {
				return l.run(ctx, api.Coordination(), args[0], cmd)
			})(c, args)
		},
	}
	l.connection.Flags(c)
	c.Flags().DurationVar(&l.ttl, "ttl", defaultTTL, ttlHelp+"; the lock of\na machine that fails is free after this time")
	c.Flags().DurationVar(&l.wait, "wait", 0, "give up after this time (default: never)")
	c.Flags().DurationVar(&l.grace, "grace", defaultGrace, "how long other processes of the job may run after the command has exited")
	c.Flags().BoolVar(&l.try, "try", false, "give up if the lock is held; with --limit or --value, use --wait")
	c.Flags().IntVar(&l.limit, "limit", 1, "make it a semaphore with so many holders")
	c.Flags().StringVar(&l.value, "value", "", "make it an election: \"locks leader\" shows this value")
	c.MarkFlagsMutuallyExclusive("try", "limit", "value")
	c.MarkFlagsMutuallyExclusive("try", "wait")
	return c
}

// fail reports an error with an exit code of its own.
func (l *lockCommand) fail(code int, err error) error {
	_, _ = fmt.Fprintf(l.Err, "error: %v\n", err) // there is no other place to report it
	return &command.ExitError{Code: code}
}

func (l *lockCommand) run(ctx context.Context, c *coord.Client, name string, cmd *exec.Cmd) error {
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, child.Signals()...)
	defer signal.Stop(signals)

	waiting, interrupted := untilSignal(ctx, signals)
	host, _ := os.Hostname() // the name is only for operators
	lease, err := c.Lease(waiting, l.ttl, fmt.Sprintf("lock on %.100s, pid %d", host, os.Getpid()))
	var lock *coord.Lock
	if err == nil {
		defer l.release(context.WithoutCancel(ctx), lease)
		lock, err = l.acquire(waiting, lease, name)
	}
	if s := interrupted(); s != nil {
		return &command.ExitError{Code: child.SignalCode(s), Signal: s}
	}
	if err != nil {
		return err
	}

	cmd.Env = append(os.Environ(), "RIVVEN_LOCK_NAME="+name, fmt.Sprint("RIVVEN_LOCK_TOKEN=", lock.Token()), fmt.Sprint("RIVVEN_LOCK_LEASE=", lease.ID()))
	job, err := child.Start(cmd, l.grace, l.deadline(lease))
	if err != nil {
		return l.fail(child.StartFailure(err), err)
	}
	received := l.supervise(ctx, job, lease, signals)
	result := job.Wait()
	if lost := cmp.Or(result.Err, context.Cause(lease.Context())); lost != nil || result.Expired {
		lost = cmp.Or(lost, fmt.Errorf("no keep-alive of lease %d was confirmed for %v", lease.ID(), l.ttl-l.ttl/graceParts))
		return l.fail(exitLockLost, fmt.Errorf("lock %s was lost while the command ran: %w", name, lost))
	}
	if result.Code == 0 {
		return nil
	}
	if result.Code == child.SignalCode(os.Interrupt) && received[result.Code] == nil {
		select { // Ctrl-C may end the job before this process notices it.
		case s := <-signals:
			received[child.SignalCode(s)] = s
		case <-time.After(signalDelay):
		}
	}
	return &command.ExitError{Code: result.Code, Signal: received[result.Code]}
}

// untilSignal returns a context that a signal ends. The function ends it too, and returns that
// signal or nil. Later signals stay in the channel.
func untilSignal(parent context.Context, signals <-chan os.Signal) (context.Context, func() os.Signal) {
	ctx, cancel := context.WithCancel(parent)
	got := make(chan os.Signal, 1)
	go func() {
		defer cancel()
		select {
		case s := <-signals:
			got <- s
		case <-ctx.Done():
			got <- nil
		}
	}()
	return ctx, func() os.Signal {
		cancel()
		if s := <-got; s != nil || parent.Err() == nil {
			return s
		}
		select {
		case s := <-signals:
			return s
		case <-time.After(signalDelay):
			return os.Interrupt
		}
	}
}

func (l *lockCommand) acquire(ctx context.Context, lease *coord.Lease, name string) (lock *coord.Lock, err error) {
	if l.wait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, l.wait)
		defer cancel()
	}
	switch {
	case l.try:
		lock, err = lease.TryLock(ctx, name)
	case l.value != "":
		lock, err = lease.Campaign(ctx, name, []byte(l.value))
	default:
		lock, err = lease.Acquire(ctx, name, l.limit)
	}
	switch {
	case err == nil:
		return lock, nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, &client.Error{Code: client.CodeLocked, Message: fmt.Sprintf("lock %s was not granted within %v", name, l.wait)}
	case errors.Is(err, coord.ErrLeaseEnded):
		return nil, &client.Error{Code: client.CodeUnavailable, Message: fmt.Sprintf("lock %s was not granted: %v", name, err)}
	}
	return nil, err
}

// deadline returns when the job must end unless the lease is renewed.
func (l *lockCommand) deadline(lease *coord.Lease) child.Deadline {
	now, grace := time.Now(), l.ttl/graceParts
	remaining := lease.Remaining()
	if lease.Context().Err() != nil {
		remaining = min(remaining, grace)
	}
	return child.Deadline{Terminate: now.Add(remaining - grace), Kill: now.Add(remaining)}
}

// supervise passes signals and renewals on to the job until it has ended. It returns these signals,
// by the exit code that each would cause.
func (l *lockCommand) supervise(ctx context.Context, job *child.Job, lease *coord.Lease, signals <-chan os.Signal) map[int]os.Signal {
	received := map[int]os.Signal{}
	stopped, ended := ctx.Done(), lease.Context().Done()
	var terminate <-chan time.Time
	for {
		deadline := l.deadline(lease)
		job.SetDeadline(deadline)
		select {
		case <-job.Done():
			return received
		case <-ended:
			ended = nil
		case <-time.After(max(time.Until(deadline.Terminate)/2, minRenewalCheck)):
		case s := <-signals:
			received[child.SignalCode(s)] = s
			job.Signal(s)
		case <-stopped: // usually by a signal, which the command must get only once
			stopped, terminate = nil, time.After(signalDelay)
		case <-terminate:
			if len(received) == 0 {
				job.Terminate()
			}
		}
	}
}

// release ends the lease, and with it the lock or the place in its queue.
func (l *lockCommand) release(ctx context.Context, lease *coord.Lease) {
	alive := lease.Context().Err() == nil
	ctx, cancel := context.WithTimeout(ctx, l.ttl/graceParts+time.Second)
	defer cancel()
	if err := lease.Close(ctx); err != nil && alive {
		_, _ = fmt.Fprintf(l.Err, "warning: the lock may stay held until lease %d expires: %v\n", lease.ID(), withoutURL(err))
	}
}
