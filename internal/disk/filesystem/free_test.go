package filesystem_test

import (
	"go/build"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

func TestFreeSpaceIsKnown(t *testing.T) {
	dir := t.TempDir()
	f, err := os.Create(filepath.Join(dir, "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if free, known := filesystem.Free(f); !known || free <= 0 {
		t.Errorf("the disk of a file has %d free bytes, known: %t", free, known)
	}
	if free, known := filesystem.FreeAt(dir); !known || free <= 0 {
		t.Errorf("the disk of a directory has %d free bytes, known: %t", free, known)
	}
	if free, known := filesystem.FreeAt(filepath.Join(dir, "missing", "folder")); known {
		t.Errorf("the disk of a missing directory has %d free bytes", free)
	}
}

// A node that doesn't know its free space fills the disk, and never reports that.
func TestEveryReleasedSystemAsksForItsFreeSpace(t *testing.T) {
	release, err := os.ReadFile("../../../node/deploy/release/main.go")
	if os.IsNotExist(err) {
		t.Skip("a downloaded module lacks the program that builds releases")
	}
	platforms := regexp.MustCompile(`"(\w+)/(amd64|arm64)"`).FindAllStringSubmatch(string(release), -1)
	if len(platforms) == 0 {
		t.Fatalf("the release names no platforms: %v", err)
	}
	for _, p := range platforms {
		system := build.Default
		system.GOOS, system.GOARCH = p[1], p[2]
		if unknown, err := system.MatchFile(".", "free_other.go"); unknown || err != nil {
			t.Errorf("%s doesn't know its free space: %v", p[0], err)
		}
	}
}
