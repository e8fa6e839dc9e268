package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/start/capacity"
	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
	"github.com/hupe1980/rivven-cluster/node/internal/start/statewiring"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// openFiles opens the storage in the node's data directory.
func openFiles(cfg Config, env actors.Env, m actors.Metrics) (Storage, error) {
	if err := wholefile.MakeDir(cfg.DataDir); err != nil {
		return Storage{}, fmt.Errorf("make the data directory: %w", err)
	}
	machine := capacity.Of(cfg.DataDir)
	budgets := budgetLimits{log: machine.Log(), state: machine.State(), memory: machine.MemoryState(), cache: machine.Cache()}
	dir, err := datadir.Open(cfg.DataDir, cfg.ID, env, budgets.with(cfg).log)
	if err != nil {
		return Storage{}, err
	}
	store := dir.Store
	s := Storage{Store: store, budgets: budgets, Generations: dir.Generations, KnownMembers: dir.KnownMembers, ResetKey: dir.ResetKey}
	s.dataDir = os.DirFS(cfg.DataDir)
	s.Files, err = statewiring.Open(dir.Snapshots, logstore.GroupsWithState(store), budgets.with(cfg).pages(), m)
	if err == nil {
		s.crashNotes, err = openCrashFile(filepath.Join(cfg.DataDir, "crash-notes"), env)
	}
	if err != nil {
		return Storage{}, errors.Join(err, store.Close())
	}
	return s, nil
}
