package child

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Signals returns the signals that must not end this process before the command.
func Signals() []os.Signal { return []os.Signal{os.Interrupt, syscall.SIGTERM} }

// ExitBy does nothing, because a process on Windows can't end by a signal.
func ExitBy(os.Signal) {}

// control is a job object. Windows kills its processes when its handle is closed, also by the end of
// this process.
type control struct {
	cmd *exec.Cmd

	mu       sync.Mutex
	job      windows.Handle // 0 after close
	deadline *time.Timer
	expired  bool
}

// start starts the command suspended, so that it starts no process before it is in the job.
func start(cmd *exec.Cmd, _ time.Duration, deadline Deadline) (*control, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return nil, fmt.Errorf("create a job: %w", err)
	}
	c := &control{cmd: cmd, job: job}
	cmd.WaitDelay = outputDelay
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_SUSPENDED}
	if err := cmd.Start(); err != nil {
		c.close()
		return nil, err
	}
	if err := c.adopt(uint32(cmd.Process.Pid)); err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it reports the kill
		c.close()
		return nil, fmt.Errorf("put the command into a job: %w", err)
	}
	c.deadline = time.AfterFunc(time.Until(deadline.Terminate), c.expire)
	return c, nil
}

func (c *control) adopt(id uint32) error {
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	if _, err := windows.SetInformationJobObject(c.job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits))); err != nil {
		return err
	}
	process, err := windows.OpenProcess(windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE, false, id)
	if err != nil {
		return err
	}
	if err := errors.Join(windows.AssignProcessToJobObject(c.job, process), windows.CloseHandle(process)); err != nil {
		return err
	}
	return resume(id)
}

// resume resumes the only thread of a process. Package os doesn't keep its handle.
func resume(process uint32) error {
	threads, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPTHREAD, 0)
	if err != nil {
		return err
	}
	defer func() { _ = windows.CloseHandle(threads) }() // it was only read
	var entry windows.ThreadEntry32
	entry.Size = uint32(unsafe.Sizeof(entry))
	err = windows.Thread32First(threads, &entry)
	for err == nil && entry.OwnerProcessID != process {
		err = windows.Thread32Next(threads, &entry)
	}
	if err != nil {
		return err
	}
	thread, err := windows.OpenThread(windows.THREAD_SUSPEND_RESUME, false, entry.ThreadID)
	if err != nil {
		return err
	}
	_, err = windows.ResumeThread(thread)
	return errors.Join(err, windows.CloseHandle(thread))
}

// signal does nothing, because the console sends its events to the command too.
func (c *control) signal(os.Signal) {}

func (c *control) setDeadline(d Deadline) { c.deadline.Reset(time.Until(d.Terminate)) }

func (c *control) expire() {
	c.mu.Lock()
	c.expired = true
	c.mu.Unlock()
	c.terminate()
}

func (c *control) terminate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.job != 0 {
		_ = windows.TerminateJobObject(c.job, 1) // all may have exited
	}
}

func (c *control) close() {
	c.terminate()
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = windows.CloseHandle(c.job) // it is valid
	c.job = 0
}

func (c *control) wait() Result {
	_ = c.cmd.Wait() // the state has the result
	c.deadline.Stop()
	c.close()
	c.mu.Lock()
	defer c.mu.Unlock()
	return Result{Code: c.cmd.ProcessState.ExitCode(), Expired: c.expired}
}
