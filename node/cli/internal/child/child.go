package child

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// outputDelay is how long the end of a job waits for other processes that have its output open.
// It matters only if the output is no file.
const outputDelay = time.Second

// Deadline says when a job is asked to exit, and when it is killed. Windows has no way to ask, so
// there the job is killed at the first time.
type Deadline struct{ Terminate, Kill time.Time }

// Result is how a job has ended.
type Result struct {
	// Code is the command's exit code, or 128 plus the number of the signal that ended it.
	Code int
	// Expired is true if the job was still running at its deadline.
	Expired bool
	// Err is set if control of the job was lost, so that some of its processes may still run.
	Err error
}

// Job is a command that has started, with its descendants. It is safe for concurrent use.
type Job struct {
	control *control
	done    chan struct{}
	result  Result
}

// Start starts a command. When the command exits, the processes that it has left behind are asked
// to exit, and are killed after the grace period.
func Start(cmd *exec.Cmd, grace time.Duration, deadline Deadline) (*Job, error) {
	if cmd.Err != nil {
		return nil, cmd.Err
	}
	control, err := start(cmd, grace, deadline)
	if err != nil {
		return nil, err
	}
	j := &Job{control: control, done: make(chan struct{})}
	go func() {
		j.result = control.wait()
		close(j.done)
	}()
	return j, nil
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

// Done is closed when all processes of the job have exited.
func (j *Job) Done() <-chan struct{} { return j.done }

// Wait returns when all processes of the job have exited.
func (j *Job) Wait() Result {
	<-j.done
	return j.result
}

// Signal passes on one of [Signals] that this process has received. Processes that got the signal
// from the same sender, as after Ctrl-C, don't get it again.
func (j *Job) Signal(s os.Signal) { j.control.signal(s) }

// Terminate asks all processes to exit. On Windows it kills them.
func (j *Job) Terminate() { j.control.terminate() }

// SetDeadline replaces the deadline. Once the job has expired, the deadline can only get earlier.
func (j *Job) SetDeadline(d Deadline) { j.control.setDeadline(d) }
