//go:build long

package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// runInImage runs a cluster of one node as the user of the image. That user can only write to the volume.
func runInImage(t *testing.T, root, program string) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Log("the program does not run in the image's file system, because that needs root")
		return
	}
	const user = 65532
	if err := os.Chown(filepath.Join(root, "var/lib/rivven"), user, user); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(root, 0o755); err != nil { //nolint:gosec // as in an image
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "dev", "--nodes", "1", "--partitions", "1", "--admin-port", "0", "--data-dir", "/var/lib/rivven/dev", "--exit-after", "1s", "-o", "json")
	cmd.Dir = "/"
	cmd.Env = []string{"RIVVEN_DATA_DIR=/var/lib/rivven"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: user, Gid: user}}
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), `"cluster_id"`) {
		t.Errorf("%v\n%s", err, out)
	}
}
