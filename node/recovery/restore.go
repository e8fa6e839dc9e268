package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// lockName is the file of logstore.LockDirectory.
const lockName = "LOCK"

// ErrNotEmpty is returned by [Restore] if the data directory contains a node's state.
var ErrNotEmpty = errors.New("data directory is not empty")

// Restore creates the data directory of the first node of a new cluster from a backup. It returns ErrNotEmpty if the directory
// contains a node's state, and an error if a node runs on it. Other files, such as certificates, stay. If an earlier call was
// interrupted while it moved the data into place, Restore finishes that and does not read the backup. A backup with the logs
// of topics needs [Target.Logs].
func Restore(in io.Reader, t Target) (*NewCluster, error) {
	return restore(context.Background(), t, backupFile{in})
}

// restorable is a backup file or a restore point.
type restorable interface {
	// restoreAll stages the groups, and writes the logs.
	restoreAll(ctx context.Context, st *staging, logs *logcopy.Restore) (*NewCluster, error)
	restoreLogs(ctx context.Context, logs *logcopy.Restore) ([]Log, error)
}

type backupFile struct{ in io.Reader }

func restore(ctx context.Context, t Target, from restorable) (cluster *NewCluster, err error) {
	if err := t.check(); err != nil {
		return nil, err
	}
	logs, err := t.newLogRestore()
	if err != nil {
		return nil, err
	}
	ownership := ownershipOf(t.DataDir)
	defer func() { err = errors.Join(err, ownership.restore(cmp.Or(cluster, &NewCluster{}).Logs...)) }()
	// What the lock adds to the directory is removed again after a failure.
	var added []string
	for _, path := range []string{filepath.Join(t.DataDir, lockName), t.DataDir} {
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			added = append(added, path)
		}
	}
	if err := os.MkdirAll(t.DataDir, 0o700); err != nil {
		return nil, fmt.Errorf("make the data directory: %w", err)
	}
	lock, err := logstore.LockDirectory(t.DataDir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err = errors.Join(err, lock.Close()); cluster == nil {
			for _, path := range added {
				_ = os.Remove(path) // an empty file or directory does no harm
			}
		}
	}()
	if len(t.Logs.Only) > 0 {
		written, err := from.restoreLogs(ctx, logs)
		if err := logs.End(ctx, err); err != nil {
			return nil, err
		}
		return &NewCluster{NodeID: t.NodeID, Logs: written}, nil
	}
	if cluster, err = finishReplacement(t.DataDir); cluster != nil || err != nil {
		return cluster, err
	}
	for _, name := range stateNames {
		if holds, err := holdsState(t.DataDir, name); err != nil {
			return nil, err
		} else if holds {
			return nil, fmt.Errorf("%w: %s exists: archive the old state with \"rivven-node recover reset\", or restore into another directory", ErrNotEmpty, filepath.Join(t.DataDir, name))
		}
	}
	st, err := newStaging(t)
	if err != nil {
		return nil, err
	}
	// Only the state is replaced atomically, so the logs are finished first. Without a state, no node uses them.
	cluster, err = from.restoreAll(ctx, st, logs)
	if err := logs.End(ctx, err); err != nil {
		return nil, errors.Join(fmt.Errorf("restore into %s: %w", t.DataDir, err), st.abort())
	}
	return cluster, st.publish(cluster)
}

// restoreAll returns an error unless the backup is intact.
func (f backupFile) restoreAll(_ context.Context, st *staging, logs *logcopy.Restore) (*NewCluster, error) {
	r, err := NewReader(f.in)
	if err != nil {
		return nil, err
	}
	r.restore = logs
	formerVoters := 0
	for {
		head, data, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		if err := st.addSnapshot(head.ref(), data); err != nil {
			return nil, err
		}
		if head.Group == actors.GroupMeta {
			formerVoters = len(head.Voters)
		}
		if head.Group == actors.GroupMeta && head.Size > 0 {
			staged, err := st.files.Open(*head.ref())
			if err != nil {
				return nil, err
			}
			r.notePartitions(head, staged)
			_ = staged.Close() // it was only read
		}
	}
	if len(st.groups) == 0 {
		return nil, errors.New("the backup contains no group")
	}
	// The generation is 0 if the metadata can't be read, which is reported among the gaps.
	if err := st.continueAfter(r.metadata.Node(st.target.NodeID).GetGeneration()); err != nil {
		return nil, err
	}
	cluster, err := st.writeIdentity(formerVoters)
	if err != nil {
		return nil, err
	}
	cluster.Gaps = r.gaps()
	cluster.Logs = r.logs
	return cluster, st.amendMetadata(r.metadata, cluster, laterStarts(r.metadata, cluster.Logs))
}
