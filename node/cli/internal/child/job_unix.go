//go:build unix

package child

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// control is this process's end of the conversation with a supervisor.
type control struct {
	supervisor *exec.Cmd
	orders     *os.File // The supervisor kills the job when this pipe is closed.
	reports    *os.File
	decoder    *json.Decoder
	command    int // the process id; 0 if the command never started
	last       report

	mu       sync.Mutex
	terminal *terminal // nil if this process has none
}

func start(cmd *exec.Cmd, grace time.Duration, deadline Deadline) (*control, error) {
	c := &control{terminal: openTerminal()}
	if err := c.startSupervisor(cmd); err != nil {
		c.terminal.close()
		return nil, fmt.Errorf("start the supervisor of the command: %s", err.Error()) // It isn't the command that is missing.
	}
	c.send(order{Start: &startOrder{Grace: grace, OwnGroup: c.terminal == nil}, Deadline: onSharedClock(deadline)})
	_ = c.decoder.Decode(&c.last) // If the supervisor has died, wait says so.
	if errno := c.last.StartError; errno != 0 {
		c.wait()
		return nil, &os.PathError{Op: "run", Path: cmd.Path, Err: errno}
	}
	c.command = c.last.Command
	return c, nil
}

func (c *control) startSupervisor(cmd *exec.Cmd) error {
	program, err := ownProgram()
	if err != nil {
		return err
	}
	theirOrders, orders, err := os.Pipe()
	if err != nil {
		return err
	}
	reports, theirReports, err := os.Pipe()
	if err != nil {
		closeFiles(theirOrders, orders)
		return err
	}
	files, numbers := besideInherited(theirOrders, theirReports)
	defer closeFiles(files...)
	c.orders, c.reports, c.decoder = orders, reports, json.NewDecoder(reports)
	c.supervisor = &exec.Cmd{
		Path: program, Args: slices.Concat([]string{supervisorName}, numbers, []string{cmd.Path}, cmd.Args),
		Env: cmd.Env, Dir: cmd.Dir, Stdin: cmd.Stdin, Stdout: cmd.Stdout, Stderr: cmd.Stderr,
		ExtraFiles: files, WaitDelay: outputDelay,
	}
	if err := c.supervisor.Start(); err != nil {
		closeFiles(orders, reports)
		return err
	}
	return nil
}

// besideInherited returns ExtraFiles that contain the given files, and the numbers that these get.
// Descriptors that this process has inherited, as from "3< input", keep their numbers.
func besideInherited(own ...*os.File) (files []*os.File, numbers []string) {
	for fd := 3; len(own) > 0; fd++ {
		if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err == nil && flags&unix.FD_CLOEXEC == 0 {
			if copied, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0); err == nil {
				files = append(files, os.NewFile(uintptr(copied), "inherited"))
				continue
			}
		}
		files, numbers, own = append(files, own[0]), append(numbers, strconv.Itoa(fd)), own[1:]
	}
	return files, numbers
}

func closeFiles(files ...*os.File) {
	for _, f := range files {
		_ = f.Close() // Nothing is buffered.
	}
}

func (c *control) send(o order) {
	_ = json.NewEncoder(c.orders).Encode(o) // It fails only after the supervisor has exited.
}

func (c *control) signal(s os.Signal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if number, ok := s.(syscall.Signal); ok {
		c.send(order{Signal: number, GroupHasIt: c.terminal.takeGroupSignal(number)})
	}
}

func (c *control) terminate() { c.send(order{Signal: syscall.SIGTERM}) }

func (c *control) setDeadline(d Deadline) { c.send(order{Deadline: onSharedClock(d)}) }

func (c *control) wait() Result {
	for c.last.End == nil && c.decoder.Decode(&c.last) == nil {
		if c.last.End == nil {
			// The command has exited, perhaps of a Ctrl-C that this process has yet to notice.
			c.mu.Lock()
			c.send(order{Sweep: &sweepOrder{GroupSignal: c.terminal.pendingGroupSignal()}})
			c.mu.Unlock()
		}
	}
	if c.last.End == nil && c.command != 0 {
		_ = syscall.Kill(-c.command, syscall.SIGKILL) // Without the supervisor, only this group can be found.
	}
	closeFiles(c.orders, c.reports)
	err := c.supervisor.Wait()
	c.mu.Lock()
	c.terminal.close()
	c.terminal = nil
	c.mu.Unlock()
	if end := c.last.End; end != nil {
		return Result{Code: end.Code, Expired: end.Expired}
	}
	if s := killedBy(err); c.command == 0 && slices.Contains(Signals(), os.Signal(s)) {
		return Result{Code: SignalCode(s)} // It was still starting, and in this process's group.
	}
	return Result{Err: fmt.Errorf("the supervisor of the command ended early (%v), so some of its processes may still run", c.supervisor.ProcessState)}
}

// killedBy returns the signal that an error of [exec.Cmd.Wait] reports, or 0.
func killedBy(err error) syscall.Signal {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
			return status.Signal()
		}
	}
	return 0
}
