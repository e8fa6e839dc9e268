package split

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// Phase is what the leader of a partition has to do for splits.
//
//	parent:  Serving → Copying → Finishing → Rewriting → Serving, while it sweeps
//	                      ↓          ↓ (stopped)
//	                  Cancelling ← Rewriting
//	child:   Filling → Rewriting → Serving
type Phase uint8

// The phases of a split.
const (
	// Serving means that no split needs anything from the leader.
	Serving Phase = iota
	// Rewriting means that the partition's stored share of the keys contradicts the metadata. The leader must replace
	// it with Course.Next before anything else.
	Rewriting
	// Filling is the phase of a child that owns no keys yet. It only accepts records from its parent.
	Filling
	// Copying is the phase of a parent that copies records to its child, while it serves requests.
	Copying
	// Finishing is the phase in which the parent asks the metadata to assign the copied keys to the child.
	Finishing
	// FinishingAnyway is like Finishing for a split that was stopped too late: the parent has already
	// given up the keys.
	FinishingAnyway
	// Cancelling is the phase in which the parent of a stopped split asks the metadata to remove the child.
	Cancelling
)

// Ends reports whether the leader waits in this phase for the metadata to finish or cancel the split.
func (p Phase) Ends() bool { return p >= Finishing }

// Course is what a leader has to do next for a split: the phase, and the share or the child that it concerns.
type Course struct {
	Phase Phase
	Next  *keymap.Share // the share to write in phase Rewriting
	Child uint64        // from Copying on: the id of the child's group
}

// CourseOf derives the phase of a split by comparing the partition's stored share of the keys with the node's metadata,
// which may be older than the share. If the share was written under another cluster id or group name (its origin), the
// metadata are known to be newer: a restore or a repair has come in between, and a node runs the group only once it
// knows of that.
func CourseOf(share *keymap.Share, g partition.Group, origin uint64, directory keymap.Directory) Course {
	kind, self, own := directory.Kind(g.Kind), directory.Partition(g.Kind, g.Partition), share.GetOrigin() == origin
	switch {
	case kind.ID == 0 || kind.ID > g.KindID:
		return Course{}
	case !kind.Has(g.Partition) && self.Filling && (!own || share.GetFilledBy() != 0):
		return Course{Phase: Filling}
	case !kind.Has(g.Partition):
		return Course{}
	case self.GroupID > g.KindID && share.GetFilledBy() != 0: // another group has got the keys
		return Course{Phase: Filling}
	}
	modulus := kind.Modulus(g.Partition)
	next := directory.Partition(g.Kind, kind.NextChild(g.Partition))
	child := next.FillingID()
	adopt := Course{Phase: Rewriting, Next: &keymap.Share{Modulus: modulus, Partition: g.Partition, Origin: origin, Sweeps: true}}
	switch {
	case share.GetFilledBy() != 0:
		adopt.Next.Sweeps = share.GetSweeps() || !own // a repair may have used it for a later child
		return adopt
	case share.GetModulus() < modulus, share != nil && share.GetPartition() != g.Partition:
		return adopt
	case share.GetModulus() > modulus && own:
		return Course{}
	case share.GetModulus() > modulus && next.Stopped:
		return Course{Phase: FinishingAnyway, Child: child}
	case share.GetModulus() > modulus && child != 0: // a backup has the metadata from before the split finished
		return Course{Phase: Finishing, Child: child}
	case share.GetModulus() > modulus: // a recovery has lost the child
		return adopt
	case share.GetSealedFor() == 0 && next.Stopped:
		return Course{Phase: Cancelling, Child: child}
	case share.GetSealedFor() == 0 && child != 0:
		return Course{Phase: Copying, Child: child}
	case share.GetSealedFor() == 0:
		return Course{}
	case !own || cannotFinish(share.GetSealedFor(), next, directory.Index()):
		unsealed := proto.CloneOf(share)
		unsealed.Origin, unsealed.SealedFor = origin, 0
		return Course{Phase: Rewriting, Next: unsealed}
	}
	return Course{Phase: Finishing, Child: share.GetSealedFor()}
}

// cannotFinish reports whether metadata at a log index show that the child with a group id will never get its keys.
// Older metadata, which may have no child or the child of an earlier split, show nothing.
func cannotFinish(groupID uint64, child keymap.Partition, index uint64) bool {
	switch {
	case !child.Filling: // the split was cancelled
		return index >= groupID
	case child.GroupID == groupID:
		return child.Stopped
	}
	return child.GroupID > groupID // the child was repaired, or another split has begun
}
