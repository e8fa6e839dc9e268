package filesystem

import (
	"fmt"
	"os"
	"runtime"
)

// Sync makes a file durable. Its error wraps [ErrInDoubt].
func Sync(f *os.File) error {
	if err := SyncNew(f); err != nil {
		return fmt.Errorf("%w: %w", ErrInDoubt, err)
	}
	return nil
}

// SyncData is [Sync] without the file's times, which saves a write on Linux.
func SyncData(f *os.File) error {
	err := intercepted("sync", f.Name())
	if err == nil {
		err = syncData(f)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInDoubt, err)
	}
	return nil
}

// SyncNew is [Sync] for a file that nothing refers to yet, and that the caller throws away after an
// error. That error may be a [Shortage], because some file systems notice a full disk only now.
func SyncNew(f *os.File) error {
	if err := intercepted("sync", f.Name()); err != nil {
		return err
	}
	return f.Sync()
}

// ChangeDir calls change, which renames or removes files in a directory, and makes that durable. It
// opens the directory first, so that no [Shortage] can come between the change and its sync.
func ChangeDir(dir string, change func() error) error {
	if runtime.GOOS == "windows" { // NTFS journals its directories
		return change()
	}
	f, err := Open(dir)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if err := change(); err != nil {
		return err
	}
	return Sync(f)
}

// SyncDir makes the names in a directory durable.
func SyncDir(dir string) error { return ChangeDir(dir, func() error { return nil }) }
