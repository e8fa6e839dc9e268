package bucket_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

// volume stands for a mounted directory with the objects "marker" and "a/1". flip renames it, which has the effect of a
// lazy unmount, or of the next mount.
func volume(t *testing.T) (d bucket.Directory, flip func()) {
	path, other := t.TempDir(), t.TempDir()
	d = bucket.Directory(path)
	if err := errors.Join(d.Put(t.Context(), "marker", []byte("m")), d.Put(t.Context(), "a/1", []byte("1"))); err != nil {
		t.Fatal(err)
	}
	return d, func() {
		if err := errors.Join(os.Rename(path, path+"~"), os.Rename(other, path), os.Rename(path+"~", other)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWitnessSpeaksForTheSameMount(t *testing.T) {
	ctx, errUnmounted := t.Context(), errors.New("it is unmounted")
	d, flip := volume(t)
	b := bucket.Witnessed(bucket.Limited(d), func(ctx context.Context, b bucket.Bucket) error {
		defer flip()
		if _, err := b.Get(ctx, "marker", 0, 1); err != nil {
			return errUnmounted
		}
		return nil
	})
	for name, request := range map[string]func() error{
		"put":    func() error { return b.Put(ctx, "b/2", []byte("2")) },
		"delete": func() error { return b.Delete(ctx, []string{"a/none"}) },
		"list": func() error {
			listed, err := b.List(ctx, "a/", "")
			if err == nil && len(listed) != 1 {
				t.Errorf("the listing is %v", listed)
			}
			return err
		},
		"get": func() error {
			_, err := b.Get(ctx, "a/none", 0, 1)
			if !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			if !strings.Contains(err.Error(), filepath.Join(string(d), "a", "none")) {
				t.Errorf("the error doesn't name the file: %v", err)
			}
			return nil
		},
	} {
		if mounted, unmounted := request(), request(); mounted != nil || !errors.Is(unmounted, errUnmounted) {
			t.Errorf("%s: got %v with the volume, and %v without", name, mounted, unmounted)
		}
	}
	if _, err := d.Get(ctx, "b/2", 0, 1); err != nil {
		t.Errorf("the write has gone elsewhere: %v", err)
	}
}

func TestPinnedDirectoryFollowsLinks(t *testing.T) {
	d, _ := volume(t)
	err := os.Symlink(t.TempDir(), filepath.Join(string(d), "check"))
	if err := errors.Join(err, d.Pin(func(b bucket.Bucket) error { return bucket.Check(t.Context(), b, "one") })); err != nil {
		t.Error(err)
	}
}
