//go:build unix

package child

import (
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// exitSignals ask a process to exit.
var exitSignals = []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM}

// fatalSignals end a Go program that doesn't catch them, without a dump of its goroutines. The list
// is made at the start, because package signal forgets that a signal was ignored once it is caught.
var fatalSignals = notIgnored(syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM)

// Signals returns the signals to pass on. One that this process ignores, as under nohup, is left
// out, so that the command ignores it too.
func Signals() []os.Signal {
	return notIgnored(syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2)
}

func notIgnored(signals ...os.Signal) []os.Signal { return slices.DeleteFunc(signals, signal.Ignored) }

// ExitBy ends this process by a signal that it has caught, and returns if the signal can't end it.
// A shell that got Ctrl-C stops its script only if the running program dies of SIGINT: any exit code,
// even 130, tells the shell that the program has dealt with the signal.
func ExitBy(s os.Signal) {
	number, ok := s.(syscall.Signal)
	if !ok || !slices.Contains(fatalSignals, s) || os.Getpid() == 1 { // The first process of a container is immune.
		return
	}
	signal.Reset(s)
	if syscall.Kill(os.Getpid(), number) == nil {
		time.Sleep(5 * time.Second) // Another thread may get the signal.
	}
}
