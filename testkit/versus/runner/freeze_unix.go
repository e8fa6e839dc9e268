//go:build unix

package runner

import (
	"os"
	"syscall"
)

// Freeze stops a process without ending it, which stands for the silent loss of its machine: its
// ports stay open, so nothing is refused and nothing is answered. The caller must kill it later.
func Freeze(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }
