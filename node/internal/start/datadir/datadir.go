// Package datadir opens the files that every node with a Raft group has in its data directory.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// These names are a stored format.
const (
	Snapshots  = "snapshots"
	Staging    = "recovery.tmp" // where a restore or recovery prepares the new state
	Commit     = "COMMIT"       // in Staging, once the new state is complete
	IssuerKeys = "issuer-keys.json"

	generations  = "generations"
	knownMembers = "known-members"
	resetKey     = "quic-reset.key"
)

// Directory is an open data directory. Closing Store unlocks it.
type Directory struct {
	Store                     logstore.Store
	Snapshots                 string // the path of the directory of snapshots
	Generations, KnownMembers File
	ResetKey                  [32]byte
}

// Open locks and opens a directory that exists, and begins a new generation. logBytes is the budget for logs.
func Open(dir string, node uint64, env actors.Env, logBytes uint64) (*Directory, error) {
	if err := CheckInterrupted(dir); err != nil {
		return nil, err
	}
	store, err := logstore.OpenBolt(dir, logstore.BoltOptions{NodeID: node, DirectoryID: env.NewID(), NowMs: uint64(env.Now().UnixMilli()), BudgetBytes: logBytes})
	if err != nil {
		return nil, err
	}
	d := &Directory{
		Store: store, Snapshots: filepath.Join(dir, Snapshots),
		Generations: File(filepath.Join(dir, generations)), KnownMembers: KnownMembers(dir),
	}
	err = CheckInterrupted(dir) // again, because a restore or recovery may have held the lock until now
	if err == nil {
		_, err = snapshots.RemoveOrphans(d.Snapshots, logstore.GroupsWithState(store)) // a removed replica leaves its vote
	}
	if err == nil {
		d.ResetKey, err = ResetKey(filepath.Join(dir, resetKey), env)
	}
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return d, nil
}

// KnownMembers returns the file with the addresses of the members.
func KnownMembers(dir string) File { return File(filepath.Join(dir, knownMembers)) }

// ErrInterrupted is returned for a data directory whose replacement was interrupted.
var ErrInterrupted = errors.New("interrupted restore or recovery")

// CheckInterrupted returns ErrInterrupted if a restore or recovery of this data directory is not finished. A node must not start on
// it.
func CheckInterrupted(dir string) error {
	_, err := os.Stat(filepath.Join(dir, Staging, Commit))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("%w in %s: run the same command again to finish it", ErrInterrupted, dir)
}

// ResetKey reads the key from the file, or creates it at the first start.
func ResetKey(path string, env actors.Env) (key [32]byte, err error) {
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

// File is a small file whose content is always replaced as a whole.
type File string

// Read returns nil if the file doesn't exist.
func (f File) Read() ([]byte, error) {
	b, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}

// Write replaces the content durably.
func (f File) Write(b []byte) error { return wholefile.Write(string(f), b) }
