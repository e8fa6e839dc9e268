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
)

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
