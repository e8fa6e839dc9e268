package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/capacity"
	"github.com/hupe1980/rivven-cluster/node/internal/states"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// openFiles opens the storage in the node's data directory.
func openFiles(cfg Config, env actors.Env, m actors.Metrics) (Storage, error) {
	if err := wholefile.MakeDir(cfg.DataDir); err != nil {
		return Storage{}, fmt.Errorf("make the data directory: %w", err)
	}
	if err := recovery.CheckInterrupted(cfg.DataDir); err != nil {
		return Storage{}, err
	}
	machine := capacity.Of(cfg.DataDir)
	budgets := budgetLimits{log: machine.Log(), state: machine.State(), memory: machine.MemoryState(), cache: machine.Cache()}
	store, err := logstore.OpenBolt(cfg.DataDir, logstore.BoltOptions{NodeID: cfg.ID, DirectoryID: env.NewID(), NowMs: uint64(env.Now().UnixMilli()), BudgetBytes: budgets.with(cfg).log})
	if err != nil {
		return Storage{}, err
	}
	s := Storage{Store: store, budgets: budgets, Generations: durableFile(filepath.Join(cfg.DataDir, "generations"))}
	s.KnownMembers = durableFile(filepath.Join(cfg.DataDir, "known-members"))
	// Check again: a restore or recovery may have held the directory lock until now.
	if err := recovery.CheckInterrupted(cfg.DataDir); err != nil {
		return Storage{}, errors.Join(err, store.Close())
	}
	dir := filepath.Join(cfg.DataDir, recovery.SnapshotsDirectory)
	if _, err = snapshots.RemoveOrphans(dir, store.Groups()); err == nil {
		s.Files, err = states.Open(dir, store.Groups(), budgets.with(cfg).pages(), m)
	}
	if err == nil {
		s.ResetKey, err = resetKey(filepath.Join(cfg.DataDir, "quic-reset.key"), env)
	}
	if err == nil {
		s.crashNotes, err = openCrashFile(filepath.Join(cfg.DataDir, "crash-notes"), env)
	}
	if err != nil {
		return Storage{}, errors.Join(err, store.Close())
	}
	return s, nil
}

// resetKey reads the key from the file, or creates it at the first start.
func resetKey(path string, env actors.Env) (key [32]byte, err error) {
	b, err := os.ReadFile(path) //nolint:gosec // a path of the operator's own
	switch {
	case errors.Is(err, fs.ErrNotExist):
		a, b := env.NewID(), env.NewID()
		copy(key[:16], a[:])
		copy(key[16:], b[:])
		return key, wholefile.Write(path, key[:])
	case err != nil:
		return key, fmt.Errorf("read the reset key: %w", err)
	case len(b) != len(key):
		return key, fmt.Errorf("reset key %s has %d bytes, want %d: remove it, the node creates a new one", path, len(b), len(key))
	}
	copy(key[:], b)
	return key, nil
}

// durableFile is a small file whose content is always replaced as a whole.
type durableFile string

func (f durableFile) Read() ([]byte, error) {
	b, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}

func (f durableFile) Write(b []byte) error { return wholefile.Write(string(f), b) }
