package raftactor

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem/faults"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// withRealSnapshots returns a group of one node, which nobody could rebuild.
func withRealSnapshots(t *testing.T) (w *world, n *node, dir string) {
	w, dir = cluster(t, 74, 1, small), t.TempDir()
	n = w.leader()
	n.crash()
	var err error
	if n.files, err = snapshots.OpenDirectory(dir); err != nil {
		t.Fatal(err)
	}
	n.start(nil, small)
	return w, n, dir
}

func TestReplicaOutlastsAShortageAtEveryOperationOnSnapshots(t *testing.T) {
	faults.Each(t, await.ScaleLong(17, 1), func(t *testing.T, fault *faults.Fault) {
		w, n, dir := withRealSnapshots(t)
		fault.Arm(dir)
		w.write(30)
		w.run(time.Second)
		want := n.machine.dump()
		n.crash()
		n.start(nil, small)
		w.run(6 * time.Second)
		fault.Disarm()
		if s := n.status(); s.GetHalted() != "" || n.machine.dump() != want || n.metrics.of("snapshot_fallbacks_total") > 0 {
			t.Fatalf("it has %s, want %s: %v", n.machine.dump(), want, s)
		}
		w.leader().set("more", "v")
	})
}

func TestPostponedSnapshotIsTakenWithoutFurtherWrites(t *testing.T) {
	w, n, _ := withRealSnapshots(t)
	stop := filesystem.Intercept(func(string, string) error { return syscall.EMFILE })
	defer stop()
	w.write(30)
	w.run(time.Minute)
	if s := n.status(); !strings.Contains(s.GetSnapshotError(), string(filesystem.NoDescriptors)) {
		t.Fatalf("the status doesn't name the shortage: %v", s)
	}
	stop()
	w.until("a snapshot", 2*snapshotPause, func() bool { return n.status().GetSnapshotError() == "" && n.status().GetSnapshotIndex() > 30 })
}

func TestReplicaWaitsUntilItCanReadItsState(t *testing.T) {
	w := cluster(t, 75, 3, small)
	w.write(5)
	n := w.followers()[0]
	n.unreadable = checkpoint.Postpone(syscall.EMFILE)
	w.write(5)
	w.run(45 * time.Second)
	if s := n.status(); s.GetHalted() != "" || !strings.Contains(strings.Join(s.GetProblems(), ""), string(filesystem.NoDescriptors)) {
		t.Fatalf("it doesn't wait for the shortage to pass: %v", s)
	}
	n.unreadable = nil
	w.run(2 * reopenAfter)
	w.agree(w.nodes...)
	if s := n.status(); len(s.GetProblems()) > 0 {
		t.Errorf("after the shortage: %v", s)
	}
}
