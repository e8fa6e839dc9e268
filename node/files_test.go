package node

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// The key must survive a restart. Otherwise the peers of a killed node would wait for a timeout.
func TestResetKeyOutlivesTheProcess(t *testing.T) {
	system := live.NewSystem()
	defer system.Shutdown()
	env := system.Env()
	path := filepath.Join(t.TempDir(), "quic-reset.key")
	if err := os.WriteFile(path+".new", []byte("half"), 0o600); err != nil { // as a power failure leaves it
		t.Fatal(err)
	}
	first, err := datadir.ResetKey(path, env)
	if err != nil || first == [32]byte{} {
		t.Fatalf("made %x, %v", first, err)
	}
	if again, err := datadir.ResetKey(path, env); err != nil || again != first {
		t.Errorf("read %x, %v, want %x", again, err, first)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 && runtime.GOOS != "windows" { // Windows has no such modes
		t.Errorf("%v, %v: the key is a secret", info, err)
	}
	if err := os.WriteFile(path, first[:31], 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := datadir.ResetKey(path, env); err == nil || !strings.Contains(err.Error(), "31 bytes") {
		t.Errorf("a damaged key: %v", err)
	}
}

// A snapshot of a group without a log is never read, so a starting node removes it.
func TestStartRemovesSnapshotsOfUnknownGroups(t *testing.T) {
	system := live.NewSystem()
	defer system.Shutdown()
	cfg := Config{ID: 1, DataDir: t.TempDir()}
	files, err := snapshots.OpenDirectory(filepath.Join(cfg.DataDir, recovery.SnapshotsDirectory))
	if err != nil {
		t.Fatal(err)
	}
	w, err := files.Create(logstore.SnapshotRef{Group: "gone", Index: 1, Term: 1})
	if err != nil {
		t.Fatal(err)
	}
	_, writeErr := w.Write([]byte("state"))
	_, commitErr := w.Commit()
	if err := errors.Join(writeErr, commitErr); err != nil {
		t.Fatal(err)
	}
	storage, err := openFiles(cfg, system.Env(), actors.NoMetrics)
	if err != nil {
		t.Fatal(err)
	}
	refs, err := storage.Files.List("gone")
	if err := errors.Join(err, storage.Store.Close()); err != nil || len(refs) > 0 {
		t.Fatalf("left are %v, %v", refs, err)
	}
}

// A removed replica leaves its vote in the log store, and a crash may come before its files are removed.
func TestStartRemovesTheFilesOfARemovedReplica(t *testing.T) {
	system := live.NewSystem()
	defer system.Shutdown()
	cfg := Config{ID: 1, DataDir: t.TempDir()}
	storage, err := openFiles(cfg, system.Env(), actors.NoMetrics)
	if err != nil {
		t.Fatal(err)
	}
	storage.Store.Submit([]logstore.GroupWrite{{Group: "gone", Remove: true, HardState: &raftpb.HardState{Term: new(uint64(3))}}}, 1)
	err = storage.Store.Close()
	dir := filepath.Join(cfg.DataDir, recovery.SnapshotsDirectory)
	for _, name := range []string{"gone/1.snapshot", "state.d/gone.state", "state.d/gone.1.seg"} {
		path := filepath.Join(dir, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("state"), 0o600))
	}
	if err == nil {
		storage, err = openFiles(cfg, system.Env(), actors.NoMetrics)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer storage.Store.Close()
	left, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	if groups := storage.Store.Groups(); err != nil || len(left) > 0 || len(groups) != 1 {
		t.Errorf("left are the files %q and the groups %q: %v", left, groups, err)
	}
}
