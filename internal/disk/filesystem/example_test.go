package filesystem_test

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

func ExampleLock() {
	dir, err := os.MkdirTemp("", "lock")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = os.RemoveAll(dir) }()
	lock, err := filesystem.Lock(filepath.Join(dir, "LOCK"))
	if err != nil {
		fmt.Println(err)
		return
	}
	_, err = filesystem.Lock(filepath.Join(dir, "LOCK"))
	fmt.Println(err)
	_ = lock.Close()
	// Output: data directory is in use by another process
}
