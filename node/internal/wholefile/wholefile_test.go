package wholefile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestFailedWritesChangeNothing(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	if err := MakeDir(dir); err != nil {
		t.Fatal(err)
	}
	key := filepath.Join(dir, "key")
	if err := Create(key, func(*os.File) error { return Write(key, []byte("old")) }); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a file that appeared meanwhile: %v", err)
	}
	if err := Create(key+"2", func(*os.File) error { return io.EOF }); !errors.Is(err, io.EOF) {
		t.Errorf("a write that fails: %v", err)
	}
	if Replace(File{key, []byte("new"), 0o600}, File{filepath.Join(dir, "none", "cert"), nil, 0o600}) == nil {
		t.Error("wrote into a missing directory")
	}
	left, _ := os.ReadDir(dir)
	if b, err := Read(key); string(b) != "old" || len(left) != 1 {
		t.Errorf("the key is %q, %v; the directory has %v", b, err, left)
	}
}
