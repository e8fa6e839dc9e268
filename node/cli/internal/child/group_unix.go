//go:build unix

package child

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// Signals returns the signals to pass on. One that this process ignores, as under nohup, is left
// out, so that the command ignores it too.
func Signals() []os.Signal {
	all := []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2}
	return slices.DeleteFunc(all, signal.Ignored)
}

// group is the process group of a command.
type group struct {
	guard    *guard         // nil if the machine has no shell
	terminal *os.File       // nil unless the command has got it
	stops    chan os.Signal // reports that the command may have been suspended

	mu sync.Mutex
	id int // 0 after close, because the system may give the number to another group
}

func startGroup(cmd *exec.Cmd) (*group, error) {
	g := &group{guard: startGuard(), terminal: foregroundTerminal(cmd), stops: make(chan os.Signal, 1)}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	dieWithParent(cmd.SysProcAttr)
	if g.terminal != nil {
		cmd.SysProcAttr.Foreground, cmd.SysProcAttr.Ctty = true, int(g.terminal.Fd())
		signal.Notify(g.stops, syscall.SIGCHLD)
	}
	err := cmd.Start()
	// A suspended process could not stop its command. This follows the start, because the command
	// would inherit it.
	signal.Ignore(syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
	if err != nil {
		g.close()
		return nil, err
	}
	g.id = cmd.Process.Pid
	g.guard.watch(g.id)
	go func() {
		for range g.stops { // after Ctrl-Z, nobody would read the terminal
			g.signal(syscall.SIGCONT)
		}
	}()
	return g, nil
}

// foregroundTerminal returns the terminal if the command is interactive. In a pipeline, another
// program may need the terminal.
func foregroundTerminal(cmd *exec.Cmd) *os.File {
	in, isFile := cmd.Stdin.(*os.File)
	out, alsoFile := cmd.Stdout.(*os.File)
	if !isFile || !alsoFile || !term.IsTerminal(int(out.Fd())) {
		return nil
	}
	if id, err := unix.IoctlGetInt(int(in.Fd()), unix.TIOCGPGRP); err != nil || id != ownGroup() {
		return nil
	}
	return in
}

func ownGroup() int {
	id, _ := unix.Getpgid(0) // it never fails for the calling process
	return id
}

func (g *group) signal(s os.Signal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if number, ok := s.(syscall.Signal); ok && g.id != 0 {
		_ = syscall.Kill(-g.id, number) // all may have exited
	}
}

func (g *group) terminate() {
	g.signal(syscall.SIGTERM)
	g.signal(syscall.SIGCONT)
}

func (g *group) kill() { g.signal(syscall.SIGKILL) }

func (g *group) close() {
	g.kill()
	g.mu.Lock()
	g.id = 0
	g.mu.Unlock()
	g.guard.stop()
	signal.Stop(g.stops)
	close(g.stops)
	if g.terminal != nil {
		_ = unix.IoctlSetPointerInt(int(g.terminal.Fd()), unix.TIOCSPGRP, ownGroup()) // it may have hung up
	}
}

func exitCode(state *os.ProcessState) int {
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return SignalCode(status.Signal())
	}
	return state.ExitCode()
}

// guard is a shell that kills a process group when its input ends, which it does when this process
// is killed. The methods of a nil guard do nothing.
type guard struct {
	shell *exec.Cmd
	input io.WriteCloser
}

func startGuard() *guard {
	shell := exec.Command("/bin/sh", "-c", `read -r group || exit; read -r _; kill -s KILL -- "-$group"`)
	shell.Env = []string{}
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // out of reach of signals to this process's group
	input, err := shell.StdinPipe()
	if err != nil || shell.Start() != nil {
		return nil
	}
	return &guard{shell: shell, input: input}
}

func (g *guard) watch(group int) {
	if g != nil {
		_, _ = fmt.Fprintln(g.input, group) // it fails only if somebody has killed the shell
	}
}

func (g *guard) stop() {
	if g != nil {
		_ = g.shell.Process.Kill()
		_ = g.shell.Wait() // it reports the signal
	}
}
