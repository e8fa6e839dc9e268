// Package bucket is the place where backups on a schedule are kept. A directory implements it here,
// package node/s3 does for object storage, and simulations have their own.
package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
)

// A Bucket stores objects by name. node.Bucket documents what an implementation must do.
type Bucket interface {
	Put(ctx context.Context, name string, data []byte) error
	Get(ctx context.Context, name string, offset, length int64) ([]byte, error)
	List(ctx context.Context, folder, after string) ([]Object, error)
	Delete(ctx context.Context, names []string) error
}

// Lifecycle is implemented by a store that has rules which delete or move objects by themselves.
type Lifecycle interface {
	// ExpiringRule names a rule that would take away the objects in a folder, or returns "".
	ExpiringRule(ctx context.Context, folder string) (string, error)
}

// ErrArchived is the error of Get for an object that is listed, but must be brought back from an archive
// before anybody can read it. It counts as [fs.ErrNotExist].
var ErrArchived error = archivedError{}

type archivedError struct{}

func (archivedError) Error() string { return "the store has moved it to an archive class" }
func (archivedError) Unwrap() error { return fs.ErrNotExist }

// Object is an entry of a folder.
type Object struct {
	// Name doesn't include the folder. That of another folder ends with a slash.
	Name string
	Size int64
}

// Check does with a small object all that backups do, and names the step that fails. unique must differ
// from call to call.
func Check(ctx context.Context, b Bucket, unique string) error {
	const folder = "check/"
	data := []byte("This object tests the destination of backups, and can be deleted.\n")
	if _, err := b.List(ctx, "", ""); err != nil { // first, because some stores create a bucket for a write
		return fmt.Errorf("list: %w", err)
	}
	if err := b.Put(ctx, folder+unique, data); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	got, readErr := b.Get(ctx, folder+unique, 5, 6)
	listed, listErr := b.List(ctx, folder, "")
	deleteErr := b.Delete(ctx, []string{folder + unique})
	switch {
	case readErr != nil:
		return fmt.Errorf("read: %w", readErr)
	case !bytes.Equal(got, data[5:11]):
		return errors.New("read: it returns other bytes than were written")
	case listErr != nil:
		return fmt.Errorf("list: %w", listErr)
	case !slices.Contains(listed, Object{unique, int64(len(data))}):
		return errors.New("list: it lacks an object that was just written")
	case deleteErr != nil:
		return fmt.Errorf("delete: %w", deleteErr)
	}
	return nil
}
