// Package faults lets a test fail each file operation of a scenario in turn.
package faults

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// A Fault makes some operations in a row fail.
type Fault struct {
	errno       syscall.Errno
	first, last int

	mu         sync.Mutex
	dir        string
	count      int
	syncFailed bool
}

// Arm begins to count the operations in a directory, and to fail those whose turn it is.
func (f *Fault) Arm(dir string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dir = dir
}

// Disarm lets all further operations succeed.
func (f *Fault) Disarm() { f.Arm("") }

// SyncFailed reports whether one of the failed operations was a sync.
func (f *Fault) SyncFailed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.syncFailed
}

// Synced counts a write to a file that includes its own sync, and so doesn't pass through package filesystem.
// If it is that write's turn to fail, it isn't done.
func (f *Fault) Synced(path string, write func() error) error {
	if err := f.intercept("sync", path); err != nil {
		return err
	}
	return write()
}

func (f *Fault) intercept(op, path string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.dir == "" || !strings.HasPrefix(filepath.ToSlash(path), filepath.ToSlash(f.dir)) {
		return nil
	}
	f.count++
	if f.count < f.first || f.count > f.last {
		return nil
	}
	f.syncFailed = f.syncFailed || op == "sync"
	return f.errno
}

// Each runs a scenario with a fault at every stride-th of its operations, with EMFILE, ENOSPC and EACCES.
// In a fourth round the fault lasts for several operations, so that cleaning up and retrying fail too.
// Only one test of a process may call it at a time.
func Each(t *testing.T, stride int, scenario func(*testing.T, *Fault)) {
	t.Helper()
	for i, round := range []struct {
		errno  syscall.Errno
		length int
	}{{syscall.EMFILE, 1}, {syscall.ENOSPC, 1}, {syscall.EACCES, 1}, {syscall.EACCES, 4}} {
		for at, reached := 1+i%stride, true; reached && !t.Failed(); at += stride {
			f := &Fault{errno: round.errno, first: at, last: at + round.length - 1}
			t.Run(fmt.Sprintf("%v at %d to %d", f.errno, f.first, f.last), func(t *testing.T) {
				defer filesystem.Intercept(f.intercept)()
				scenario(t, f)
				if f.Disarm(); f.count == 0 {
					t.Error("the scenario has no file operations")
				}
			})
			reached = f.count >= at
		}
	}
}
