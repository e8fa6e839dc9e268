package recovery

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// SnapshotsDirectory is the name of the directory within the data directory that contains the snapshot files.
const SnapshotsDirectory = datadir.Snapshots

// Target describes the first node of the new cluster.
type Target struct {
	DataDir     string
	ClusterName string
	NodeID      uint64
	Address     string    // at which other nodes will reach it
	DirectoryID actors.ID // a new, random id
	Now         time.Time
	// WithoutGroups lists the groups that the new cluster starts without. It must contain exactly the groups for which the plan names a
	// problem. Their data stays in the archive, and an app's group of the same name starts empty.
	// A partition of a kind needs a repair. The metadata can't be left out. Only
	// [Plan.Apply] uses it.
	WithoutGroups []string
	// Progress is the same as in [Survivor]. Only [Plan.Apply] uses it.
	Progress func(Progress)
	// Logs is used only by [Restore] and [RestorePoint].
	Logs LogOptions
}

func (t *Target) check() error {
	if t.DataDir == "" || t.ClusterName == "" || t.NodeID == 0 || t.Address == "" || t.DirectoryID.IsZero() {
		return fmt.Errorf("the new cluster needs a data directory, a name, a node id, an address and a directory id: %+v", *t)
	}
	return nil
}

// NewCluster describes the cluster that a restore or recovery created.
type NewCluster struct {
	ClusterID     string   `json:"cluster_id"`
	DirectoryID   string   `json:"directory_id"`
	NodeID        uint64   `json:"node_id"`
	Groups        []string `json:"groups"`
	WithoutGroups []string `json:"without_groups,omitempty"` // see Target.WithoutGroups
	Archive       string   `json:"archive,omitempty"`        // path of the old data
	Logs          []Log    `json:"logs,omitempty"`           // that a restore has written, or found on the node
	// DeletedTopics were deleted while the backup was taken, so the new cluster doesn't have them.
	DeletedTopics []string `json:"deleted_topics,omitempty"`
	Gaps
}

// staging is the new state while it is prepared in a directory of its own, beside the old state.
type staging struct {
	target Target
	dir    string
	store  logstore.Store
	files  snapshots.Files
	self   raftactor.Peer
	groups []logstore.GroupWrite
	done   chan logstore.Completion
}

// newStaging creates an empty staging directory. The caller holds the lock of the data directory.
func newStaging(t Target) (*staging, error) {
	st := &staging{target: t, dir: stagingDir(t.DataDir), done: make(chan logstore.Completion, 1)}
	if err := prepareStaging(t.DataDir); err != nil {
		return nil, err
	}
	var err error
	st.store, err = logstore.OpenBolt(st.dir, logstore.BoltOptions{NodeID: t.NodeID, DirectoryID: t.DirectoryID, NowMs: uint64(t.Now.UnixMilli())})
	if err != nil {
		return nil, err
	}
	st.store.Attach(func(d logstore.Completion) { st.done <- d })
	st.self = raftactor.Peer{NodeID: t.NodeID, Replica: actors.ReplicaID(t.DirectoryID), Address: t.Address}
	if st.files, err = snapshots.OpenDirectory(filepath.Join(st.dir, SnapshotsDirectory)); err != nil {
		return nil, errors.Join(err, st.abort())
	}
	return st, nil
}

func (st *staging) abort() error {
	return errors.Join(st.store.Close(), removeStaging(st.target.DataDir))
}

// addSnapshot writes a group's snapshot with this node as the only voter. data may be nil if the snapshot has no data.
func (st *staging) addSnapshot(ref *logstore.SnapshotRef, data io.Reader) error {
	sole := members.SoleVoter(ref, st.self)
	if ref.Size > 0 {
		w, err := st.files.Create(*sole)
		if err != nil {
			return err
		}
		if _, err := io.Copy(w, data); err != nil {
			w.Abort()
			return fmt.Errorf("copy the snapshot of group %q at index %d: %w", ref.Group, ref.Index, err)
		}
		if _, err := w.Commit(); err != nil {
			return err
		}
	}
	st.groups = append(st.groups, logstore.GroupWrite{Group: ref.Group, Snapshot: sole})
	return nil
}

// writeIdentity makes the staged state that of a new cluster with a single node.
func (st *staging) writeIdentity(formerVoters int) (*NewCluster, error) {
	id, err := joining.SuccessorIdentity(st.store.Identity(), st.target.ClusterName, st.target.Address, formerVoters)
	if err != nil {
		return nil, err
	}
	if err := st.store.SetIdentity(id, st.groups); err != nil {
		return nil, err
	}
	out := &NewCluster{ClusterID: id.ClusterID, DirectoryID: id.DirectoryID.String(), NodeID: id.NodeID}
	for _, g := range st.groups {
		out.Groups = append(out.Groups, g.Group)
	}
	return out, nil
}

// write changes a group's log, after the identity was written.
func (st *staging) write(w logstore.GroupWrite) error {
	return writeAndWait(st.store, st.done, w)
}

// writeAndWait returns once a write is durable. The store must send its completions to done.
func writeAndWait(store logstore.Store, done <-chan logstore.Completion, w logstore.GroupWrite) error {
	store.Submit([]logstore.GroupWrite{w}, 1)
	d := <-done
	if d.Err == nil && len(d.Refused) > 0 {
		d.Err = d.Refused[0].Err
	}
	return d.Err
}

// publish moves the staged state into the data directory. An existing state moves to cluster.Archive.
func (st *staging) publish(cluster *NewCluster) error {
	if err := st.store.Close(); err != nil {
		return err
	}
	if err := logstore.SyncDirectory(st.dir); err != nil {
		return err
	}
	return replaceState(st.target.DataDir, cluster)
}
