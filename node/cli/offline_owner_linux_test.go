//go:build long

package cli_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/otheruser"
)

func TestOfflineCommandsLeaveFilesToTheOwnerOfTheDataDirectory(t *testing.T) {
	if os.Geteuid() != 0 && os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
		t.Fatal("only root can write files of another user")
	}
	if os.Geteuid() != 0 {
		t.Skip("only root can write files of another user")
	}
	_, expect := withUnreadEvent(t)
	dir := t.TempDir()
	file, data, settings := filepath.Join(dir, "backup"), filepath.Join(dir, "data"), filepath.Join(dir, "node.yaml")
	expect("backup save "+file, 0)

	secret := filepath.Join(data, "ca.key")
	text := fmt.Sprintf("cluster:\n  node_id: 1\n  data_dir: %s\n  logs: {topics: '*', dir: logs/events}\n", data)
	for _, err := range []error{
		os.Mkdir(data, 0o700), os.Chown(data, otheruser.Nobody, otheruser.Nobody),
		os.WriteFile(secret, nil, 0o600), os.WriteFile(settings, []byte(text), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	expect("tls ca create --out "+filepath.Join(dir, "ca"), 0)
	for _, line := range []string{
		"backup restore " + file + " --config " + settings,
		"recover reset --config " + settings,
		"tls cert create --id 1 --ca " + filepath.Join(dir, "ca") + " --out " + filepath.Join(data, "tls"),
		"access create admin --file " + filepath.Join(data, "tokens"),
	} {
		expect(line, 0)
		err := filepath.Walk(data, func(path string, info fs.FileInfo, err error) error {
			if err != nil {
				return err
			}
			if isRoots := info.Sys().(*syscall.Stat_t).Uid == 0; isRoots != (path == secret) {
				return fmt.Errorf("%s belongs to root: %t", path, isRoots)
			}
			return nil
		})
		if err != nil {
			t.Errorf("after %q: %v", line, err)
		}
	}
}
