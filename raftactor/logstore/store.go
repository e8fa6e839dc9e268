package logstore

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// Identity describes to which node and cluster a data directory belongs. It is written at the first start and checked at every open.
type Identity struct {
	DirectoryID actors.ID
	NodeID      uint64
	// Generation is a number that grows with each start of the node: max(stored + 1, start time in Unix milliseconds). A new directory raises it above that of the
	// directory it replaces.
	Generation uint64
	// PreviousGeneration is the generation of the start before this one, 0 in a new directory. It is not stored. If peers have seen a higher one
	// of the same directory, this directory is an old copy.
	PreviousGeneration uint64
	// ClusterID is empty until the node belongs to a cluster. It never changes after that.
	ClusterID string
	// InitialConfig is the configuration that the cluster was formed with, encoded by the node. It is empty on a node that joined without one.
	InitialConfig []byte
}

// GroupWrite is a write of one group. It is applied as a whole or not at all, in the order Snapshot, Entries, HardState, Compact.
//
// With Snapshot, term and commit index are raised to those of the snapshot. If the log has the snapshot's entry with the same term, it keeps
// all its entries until Compact removes them. Otherwise the log is discarded and begins after the snapshot.
//
// Entries replace all entries from the index of the first one on. The store keeps references to what a write contains: don't change it later.
type GroupWrite struct {
	Group     string
	HardState *raftpb.HardState // nil: unchanged
	Entries   []*raftpb.Entry   // consecutive
	Snapshot  *SnapshotRef      // not older than the one before
	Compact   uint64            // last index to remove, at most that of the snapshot; 0: none
	Remove    bool              // remove the group; only HardState may be given with it, with commit 0, to keep term and vote
}

// Completion is the result of one Submit. Without Err everything is durable except the writes in Refused. ErrNoSpace means that nothing of
// this Submit was written and that later ones may succeed. Any other Err is final: the outcome of this Submit is unknown, and every later one
// fails.
type Completion struct {
	Seq     uint64
	Err     error
	Refused []Refused
}

// Refused is a write that would have left a log that can't be recovered (see [InvalidWriteError]). Later writes of the same group in the same
// Submit are refused too.
type Refused struct {
	Write int // index in the batch
	Err   error
}

// InvalidWriteError describes an invalid write: a gap in the log, a term that decreases, a vote that changes within a term, a commit index
// beyond the log, or a compaction that no snapshot covers.
type InvalidWriteError struct {
	Group  string
	Detail string
}

func (e *InvalidWriteError) Error() string {
	return fmt.Sprintf("group %q: write refused: %s", e.Group, e.Detail)
}

// Store is the log store of one node. Submit returns at once. Completions are passed to the function that was attached last, in the order of
// the Submits and from any goroutine. A batch may contain several writes of a group, which are applied in order. Readers see a write only
// after its completion.
type Store interface {
	Reader
	// Attach sets the function that receives the completions of later Submits. It must not block.
	Attach(notify func(Completion))
	Submit(batch []GroupWrite, seq uint64)
	// SetIdentity writes the identity and the first state of the groups in one transaction, and returns when both are durable. It succeeds
	// only once.
	SetIdentity(id Identity, groups []GroupWrite) error
	Identity() Identity
	Close() error
}

// Reader reads durable state, from memory if possible. It is safe for concurrent use, also with Submit.
type Reader interface {
	// Groups returns the groups in sorted order.
	Groups() []string
	// State returns the zero value for an unknown group.
	State(group string) GroupState
	// Entries returns entries [lo, hi) up to maxBytes in total, but at least one. It may return fewer, so that a read takes a limited time:
	// continue with the next index. It fails with ErrCompacted, ErrUnavailable or a *DamageError.
	Entries(group string, lo, hi, maxBytes uint64) ([]*raftpb.Entry, error)
	Term(group string, index uint64) (uint64, error)
}

// GroupsWithState returns the groups that have a snapshot or entries. [Reader.Groups] also returns groups of which only term and vote are
// stored: their replica waits to be added, or was removed.
func GroupsWithState(r Reader) []string {
	return slices.DeleteFunc(slices.Clone(r.Groups()), func(group string) bool {
		state := r.State(group)
		return state.Snapshot == nil && state.FirstIndex > state.LastIndex
	})
}

// Sized is implemented by stores that know their size. Its methods are safe for concurrent use.
type Sized interface {
	// LogBytes returns the size of a group's entries.
	LogBytes(group string) uint64
	Size() Size
}

// OnDisk is implemented by stores with a file. Its method is safe for concurrent use.
type OnDisk interface {
	// FreeBytes returns how many bytes this process may still write to the disk, and false if that is unknown.
	FreeBytes() (uint64, bool)
}

// Size is the size of a store in bytes.
type Size struct {
	File    uint64 // of the database file; 0 without a file
	Journal uint64 // of the journal, which never changes
	Live    uint64 // of the entries that are still in some log
}

// GroupState describes a group's durable log. LastIndex is FirstIndex−1 if the log is empty.
type GroupState struct {
	HardState  *raftpb.HardState
	Snapshot   *SnapshotRef // nil: none yet
	FirstIndex uint64
	LastIndex  uint64
}

// Errors of stores and of the persistence actor.
var (
	// ErrCompacted: the log begins after that index.
	ErrCompacted = errors.New("log entries were compacted")
	// ErrUnavailable: the log ends before that index.
	ErrUnavailable = errors.New("log entry is not available yet")
	// ErrNoSpace: the disk is full. Nothing was written, and writes succeed again once there is space.
	ErrNoSpace = errors.New("no space left for the log")
	// ErrBusy: too many bytes are waiting to be written. Nothing was written; send the write again later.
	ErrBusy = errors.New("log store is busy: too many bytes are waiting to be written")
	// ErrInterrupted: the persistence actor was restarted while the write waited. The outcome is unknown.
	ErrInterrupted = errors.New("write interrupted, outcome unknown")
	// ErrStopped: the store was closed, or failed earlier.
	ErrStopped = errors.New("store stopped")
	// ErrForeign: the directory belongs to another node or cluster.
	ErrForeign = errors.New("data directory belongs to another node")
	// ErrNewerFormat: the directory was written by a newer version.
	ErrNewerFormat = logbase.ErrNewerFormat
	// ErrLocked: another process has the directory open.
	ErrLocked = filesystem.ErrLocked
)

// DamageError reports data that differs from what was written, with the Group, the Index and a Detail. The replica stops, and has to be
// rebuilt from the others.
type DamageError = logbase.DamageError
