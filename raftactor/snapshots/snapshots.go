package snapshots

import (
	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/raftactor/internal/snapshots"
)

type (
	// Files stores the snapshots of all groups of a node. It is a [Reader] with the methods Create,
	// Damaged and Remove. [OpenDirectory] keeps the files on disk and [NewMemory] in memory.
	Files = snapshots.Files
	// Reader lists a group's intact snapshots, and opens one after it has verified all of it.
	Reader = snapshots.Reader
	// Writer writes one snapshot file. The caller must end it with either Commit or Abort.
	Writer = snapshots.Writer
	// Damaged describes a file whose content is not what was written.
	Damaged = snapshots.Damaged
	// Config limits the snapshot actor. Fields that are zero take their defaults.
	Config = snapshots.Config
	// RefusedError is returned if the receiver ended a transfer.
	RefusedError = snapshots.RefusedError
)

// Messages of the snapshot actor. All are sent as pointers, by actors of the same node.
type (
	// Save writes a snapshot file. The answer is *Saved.
	Save = snapshots.Save
	// Saved answers Save. Without Err the file is complete and synced.
	Saved = snapshots.Saved
	// Send transfers a snapshot file to the snapshot actor of another node. The answer is *Sent.
	Send = snapshots.Send
	// Sent answers Send. Without Err the receiver has verified and synced the file.
	Sent = snapshots.Sent
	// Prune removes old files of a group whose log now begins after Ref. There is no answer.
	Prune = snapshots.Prune
	// Release frees more space than Prune. There is no answer.
	Release = snapshots.Release
	// Remove removes all snapshot files of a group whose log was removed. The answer is *Removed.
	Remove = snapshots.Remove
	// Removed answers Remove.
	Removed = snapshots.Removed
)

// Errors of this package.
var (
	// ErrNotFound: there is no complete file of that snapshot.
	ErrNotFound = snapshots.ErrNotFound
	// ErrChecksum: the data does not have the size or the checksum that the reference says.
	ErrChecksum = snapshots.ErrChecksum
	// ErrStalled: a transfer made no progress for Config.StallTimeout.
	ErrStalled = snapshots.ErrStalled
	// ErrBusy: Config.MaxWaiting requests are waiting; send the request again later.
	ErrBusy = snapshots.ErrBusy
	// ErrInterrupted: the snapshot actor stopped or was restarted before the request was done. For Send, the receiver may have the file.
	ErrInterrupted = snapshots.ErrInterrupted
)

// Props returns the props of a node's snapshot actor.
func Props(files Files, cfg Config) *actor.Props { return snapshots.Props(files, cfg) }

// WireTypes returns the messages that the snapshot actor accepts from other nodes, all in class Bulk.
func WireTypes() []proto.Message { return snapshots.WireTypes() }

// OpenDirectory returns the snapshot files in dir, which it creates if necessary. The result is safe
// for concurrent use. Only one process may use dir.
func OpenDirectory(dir string) (Files, error) { return snapshots.OpenDirectory(dir) }

// RemoveOrphans removes the snapshots in dir of all groups but the given ones, and returns their
// number. Call it before OpenDirectory.
func RemoveOrphans(dir string, groups []string) (int, error) {
	return snapshots.RemoveOrphans(dir, groups)
}

// NewMemory returns snapshot files that are kept in memory. They are safe for concurrent use.
func NewMemory() Files { return snapshots.NewMemory() }
