package recovery_test

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestMountedSnapshots runs itself again in a mount namespace of its own.
func TestMountedSnapshots(t *testing.T) {
	await.Medium(t)
	const inside = "RIVVEN_TEST_MOUNT_NAMESPACE"
	if os.Getenv(inside) == "" {
		if out, err := exec.Command("unshare", "-rm", "true").CombinedOutput(); err != nil {
			t.Skipf("no mount namespace here: %v: %s", err, out)
		}
		again := exec.Command("unshare", "-rm", os.Args[0], "-test.run=^TestMountedSnapshots$")
		again.Env = append(os.Environ(), inside+"=1")
		if out, err := again.CombinedOutput(); err != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
		return
	}
	checkSnapshotsElsewhere(t, func(disk, place string) error {
		t.Cleanup(func() { _ = syscall.Unmount(place, 0) })
		return errors.Join(os.Mkdir(place, 0o700), syscall.Mount(disk, place, "", syscall.MS_BIND, ""))
	})
}

func TestLinkedSnapshots(t *testing.T) {
	await.Medium(t)
	checkSnapshotsElsewhere(t, os.Symlink)
}

// checkSnapshotsElsewhere recovers, resets and restores a node whose snapshots have their own disk.
func checkSnapshotsElsewhere(t *testing.T, attach func(disk, place string) error) {
	dir, disk := dataDirectory(t), filepath.Join(t.TempDir(), "disk")
	place := filepath.Join(dir, recovery.SnapshotsDirectory)
	backup := backupOf(t, dir)
	succeeds(t, errors.Join(os.Rename(place, disk), attach(disk, place), os.Mkdir(filepath.Join(disk, "lost+found"), 0o700)))
	isNewCluster := func(dir string) {
		t.Helper()
		d := openDisk(t, dir)
		d.checkNewCluster("meta", 12, "state at 12")
		d.close()
		_, err := os.Stat(filepath.Join(place, "lost+found"))
		succeeds(t, err)
	}

	plan, err := recovery.MakePlan(dir, 1, epoch)
	succeeds(t, err)
	cluster, err := recovery.ApplySteps(plan, target(dir), 0)
	succeeds(t, err)
	// The recovery is interrupted once more, when the snapshots are in place and the log is not.
	obstacle := filepath.Join(cluster.Archive, "raft.db")
	succeeds(t, os.MkdirAll(obstacle, 0o700))
	if _, err := plan.Apply(target(dir)); err == nil {
		t.Fatal("the recovery was not interrupted")
	}
	succeeds(t, os.Remove(obstacle))
	_, err = plan.Apply(target(dir))
	succeeds(t, err)
	isNewCluster(dir)
	if !bytes.Equal(backupOf(t, cluster.Archive), backup) {
		t.Error("the archive has another state than the node had")
	}

	var archives []string
	for range 2 { // in the same second
		archive, err := recovery.Reset(dir, epoch)
		succeeds(t, err)
		archives = append(archives, archive)
		if _, err := recovery.Reset(dir, epoch); !errors.Is(err, recovery.ErrNoState) {
			t.Fatalf("a reset left state: %v", err)
		}
		if _, err := recovery.Restore(bytes.NewReader(backup[:len(backup)-1]), target(dir)); !errors.Is(err, recovery.ErrDamaged) {
			t.Fatalf("a damaged backup: %v", err)
		}
		_, err = recovery.Restore(bytes.NewReader(backup), target(dir))
		succeeds(t, err)
		isNewCluster(dir)
	}
	for _, archive := range archives {
		isNewCluster(archive)
	}
	if left, _ := filepath.Glob(filepath.Join(disk, "*")); len(left) != 5 {
		t.Errorf("the disk has %v, want three archives, lost+found and meta", left)
	}
}
