package child

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
)

// outputDelay is how long the end of a command waits for processes that still have its output open.
// It matters only if the output is no file.
const outputDelay = time.Second

// Process is a command that has started. It is safe for concurrent use.
type Process struct {
	group *group
	done  chan struct{}
	code  int
}

// Start starts a command. When the command exits, the processes that it has left behind are killed.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := &Process{done: make(chan struct{})}
	cmd.WaitDelay = outputDelay
	started := make(chan error)
	go func() {
		// Linux kills the command when the thread ends that has started it.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		var err error
		p.group, err = startGroup(cmd)
		started <- err
		if err != nil {
			return
		}
		_ = cmd.Wait() // the state has the result
		p.group.close()
		p.code = exitCode(cmd.ProcessState)
		close(p.done)
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return p, nil
}

// StartFailure returns the exit code with which a shell reports an error of [Start].
func StartFailure(err error) int {
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, os.ErrNotExist) {
		return 127
	}
	return 126
}

// SignalCode returns the exit code of a process that a signal has ended.
func SignalCode(s os.Signal) int {
	number, _ := s.(syscall.Signal)
	return 128 + int(number)
}

// Done is closed when the command has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// ExitCode waits for the command. The code of one that a signal has ended is 128 plus its number.
func (p *Process) ExitCode() int {
	<-p.done
	return p.code
}

// Signal passes one of [Signals] on to all processes.
func (p *Process) Signal(s os.Signal) { p.group.signal(s) }

// Terminate asks all processes to exit. Windows has no way to ask, so there it kills them.
func (p *Process) Terminate() { p.group.terminate() }

// Kill ends all processes at once.
func (p *Process) Kill() { p.group.kill() }
