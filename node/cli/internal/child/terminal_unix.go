//go:build unix

package child

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// terminal is the controlling terminal of this process. The methods of a nil terminal do nothing.
//
// A terminal serves one process group at a time. So the command stays in this process's group, where
// it shares prompts, Ctrl-C and Ctrl-Z with the calling script and the rest of the pipeline. The price
// is that a signal to the group reaches the command directly, and must not be passed on as well.
type terminal struct {
	file       *os.File
	foreground bool           // The group had the terminal at the start.
	witness    *witness       // nil if the machine has no shell
	pending    syscall.Signal // The group has got it, and it wasn't taken yet.
}

func openTerminal() *terminal {
	file, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	t := &terminal{file: file, witness: startWitness()}
	t.foreground = t.owner() == ownGroup()
	return t
}

// owner returns the foreground process group, or 0 after a hang-up.
func (t *terminal) owner() int {
	group, _ := unix.IoctlGetInt(int(t.file.Fd()), unix.TIOCGPGRP)
	return group
}

func ownGroup() int {
	id, _ := unix.Getpgid(0) // It never fails for the calling process.
	return id
}

// pendingGroupSignal returns the signal that was sent to the whole group and wasn't taken yet, or 0.
func (t *terminal) pendingGroupSignal() syscall.Signal {
	if t == nil {
		return 0
	}
	if t.witness != nil && !t.witness.answers() {
		t.pending = t.witness.stop()
		t.witness = startWitness()
	}
	return t.pending
}

// takeGroupSignal reports whether a signal that this process has received was sent to the whole group.
func (t *terminal) takeGroupSignal(s syscall.Signal) bool {
	if t.pendingGroupSignal() != s {
		return false
	}
	t.pending = 0
	return true
}

// close takes the terminal back if a process of the job, such as an interactive shell, was killed
// while it had it. Otherwise the calling script would go on in the background.
func (t *terminal) close() {
	if t == nil {
		return
	}
	if t.witness != nil {
		t.witness.stop()
	}
	if owner := t.owner(); t.foreground && owner > 1 && errors.Is(syscall.Kill(-owner, 0), syscall.ESRCH) {
		signal.Ignore(syscall.SIGTTOU)
		_ = unix.IoctlSetPointerInt(int(t.file.Fd()), unix.TIOCSPGRP, ownGroup()) // It may have hung up.
	}
	closeFiles(t.file)
}

// witness tells signals to the group from signals to this process alone, which package signal can't.
// It is a cat in the same group: a signal to the group kills it before it can echo another byte.
type witness struct {
	cat *exec.Cmd
	in  io.WriteCloser
	out io.Reader
}

func startWitness() *witness {
	cat := exec.Command("/bin/sh", "-c", "ulimit -c 0; exec cat -u") // SIGQUIT must leave no core file.
	cat.Env = []string{}
	in, inErr := cat.StdinPipe()
	out, outErr := cat.StdoutPipe()
	if inErr != nil || outErr != nil || cat.Start() != nil {
		return nil
	}
	w := &witness{cat: cat, in: in, out: out}
	if !w.answers() {
		w.stop()
		return nil
	}
	return w
}

func (w *witness) answers() bool {
	_ = w.cat.Process.Signal(syscall.SIGCONT) // This process may have been continued without it.
	b := []byte{'\n'}
	if _, err := w.in.Write(b); err != nil {
		return false
	}
	_, err := w.out.Read(b)
	return err == nil
}

// stop returns the signal that has killed the witness, or 0.
func (w *witness) stop() syscall.Signal {
	_ = w.in.Close()                          // That ends it.
	_ = w.cat.Process.Signal(syscall.SIGCONT) // It may have exited.
	return killedBy(w.cat.Wait())
}
