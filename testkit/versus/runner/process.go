package runner

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"time"
)

// processCommand is the first argument of a program that was run again.
const processCommand = "process"

// profileEnv names the file of a process's CPU profile.
const profileEnv = "VERSUS_PROFILE"

// lineDeadline is how long a process may keep silent. Loading a large state between regions takes longest.
const lineDeadline = 30 * time.Minute

// Process is a run of this program on its own. It speaks in lines: what it prints on standard output, and what it is
// sent on standard input; it ends when that is closed. Not safe for concurrent use.
type Process struct {
	cmd   *exec.Cmd
	in    io.WriteCloser
	lines chan string

	isOfOtherBuild bool
}

var (
	started         atomic.Int64
	otherBuildLines atomic.Int64 // that were read from its processes
)

// Start runs the program again as a process of the round's suite, with these arguments.
func Start(ctx context.Context, r Round, args ...string) (*Process, error) {
	return start(ctx, r, false, args)
}

// StartIsolated is [Start] for a process that can't reach the network, nor can those that it
// starts. It calls [StartLoopback] first. It needs Linux, and the right to create namespaces.
func StartIsolated(ctx context.Context, r Round, args ...string) (*Process, error) {
	return start(ctx, r, true, args)
}

func start(ctx context.Context, r Round, isolated bool, args []string) (*Process, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("finding the own program: %w", err)
	}
	if r.Program != "" {
		program, r.System = r.Program, before
	}
	p := &Process{cmd: exec.CommandContext(ctx, program, append([]string{processCommand, r.Suite}, args...)...), lines: make(chan string, 16)}
	p.isOfOtherBuild = r.Program != ""
	if isolated {
		if err := isolate(p.cmd); err != nil {
			return nil, err
		}
	}
	p.cmd.Env = os.Environ()
	if r.Profile != "" {
		name := strings.ReplaceAll(fmt.Sprintf("%s-%s-%s-%d-%d.pprof", r.Suite, r.Case, r.System, r.Number, started.Add(1)), "/", "_")
		p.cmd.Env = append(p.cmd.Env, profileEnv+"="+filepath.Join(r.Profile, name))
	}
	p.cmd.Stderr = os.Stderr
	p.cmd.WaitDelay = 5 * time.Second
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil && isolated {
		return nil, fmt.Errorf("running this program again in a network namespace, which needs root or user namespaces: %w", err)
	} else if err != nil {
		return nil, fmt.Errorf("running this program again: %w", err)
	}
	go func() {
		defer close(p.lines)
		for scanner := bufio.NewScanner(out); scanner.Scan(); {
			p.lines <- scanner.Text()
		}
	}()
	return p, nil
}

// Line returns the next line that the process prints.
func (p *Process) Line() (string, error) {
	select {
	case line, ok := <-p.lines:
		if !ok {
			return "", errors.New("the process ended early; its reason is on standard error")
		}
		if p.isOfOtherBuild {
			otherBuildLines.Add(1)
		}
		return line, nil
	case <-time.After(lineDeadline):
		return "", fmt.Errorf("the process said nothing for %v", lineDeadline)
	}
}

// Ask sends a line and returns the next one that the process prints.
func (p *Process) Ask(line string) (string, error) {
	if _, err := fmt.Fprintln(p.in, line); err != nil {
		return "", fmt.Errorf("asking the process: %w", err)
	}
	return p.Line()
}

// ID returns the id of the operating system's process.
func (p *Process) ID() int { return p.cmd.Process.Pid }

// Kill ends the process at once, as kill -9 does. Close must follow, whose error reports the signal.
func (p *Process) Kill() error { return p.cmd.Process.Kill() }

// Freeze stops the process as [Freeze] does. Kill must follow.
func (p *Process) Freeze() error { return Freeze(p.cmd.Process) }

// Close lets the process end and waits for it.
func (p *Process) Close() error {
	_ = p.in.Close()
	for range p.lines { // read to the end, or the process would block on a full pipe
	}
	return p.cmd.Wait()
}

// runProcess is the main function of a process.
func runProcess(ctx context.Context, suites []Suite, args []string) error {
	if file := os.Getenv(profileEnv); file != "" {
		f, err := os.Create(file)
		if err != nil {
			return err
		}
		if err := pprof.StartCPUProfile(f); err != nil {
			return err
		}
		defer func() {
			pprof.StopCPUProfile()
			_ = f.Close()
		}()
	}
	for _, s := range suites {
		if len(args) > 0 && s.Name == args[0] && s.Process != nil {
			return s.Process(ctx, args[1:])
		}
	}
	return fmt.Errorf("no suite has a process for %s", strings.Join(args, " "))
}
