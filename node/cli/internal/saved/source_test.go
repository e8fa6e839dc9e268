//go:build long

package saved

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

// A restore with --skip-damaged would leave out all that counts as lost.
func TestUnmountedPointHasLostNothing(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "mount")
	if err := os.CopyFS(dir, os.DirFS("../../../recovery/testdata/logs-format5")); err != nil {
		t.Fatal(err)
	}
	point, err := new(Source).Open(t.Context(), &command.Program{Err: io.Discard}, dir)
	if err := errors.Join(err, os.Rename(dir, dir+"~"), os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	if logs, err := recovery.VerifyLogs(t.Context(), point.Reader); err == nil || points.IsLoss(err) {
		t.Errorf("got %+v, %v", logs, err)
	}
}

func TestReadingAFileEndsWithItsContext(t *testing.T) {
	path := filepath.Join(t.TempDir(), "backup")
	if err := os.WriteFile(path, make([]byte, 8<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		var copied int64
		err := new(Source).ReadFile(ctx, path, func(in io.Reader) (err error) {
			interrupt()
			synctest.Wait()
			copied, err = io.Copy(io.Discard, in)
			return err
		})
		if !errors.Is(err, context.Canceled) || copied == 8<<20 {
			t.Errorf("after %d bytes, the error is %v", copied, err)
		}
	})
}
