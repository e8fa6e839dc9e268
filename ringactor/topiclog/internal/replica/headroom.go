package replica

import "slices"

// takeRoom asks the disk for the bytes of some batches. A copy that a move brings pauses well before the disk is full,
// because the node's other partitions would otherwise refuse appends for its sake.
func (f *follower) takeRoom(bytes int) bool {
	_, p := f.partitionMetadata()
	self := f.Self().Node
	if p.GetMove() != nil && !slices.Contains(p.Move.Origin, self) && !slices.Contains(p.Isr, self) {
		return f.disk.room.AdmitCopy(bytes)
	}
	return f.disk.room.Spare(bytes)
}

// takeRoom asks the leader's disk for the bytes of an append. The cleaner's events may use the margin, because only they
// can make a compacted log shrink. The cleaner itself checks that they fit on the followers.
func (ws *writes) takeRoom(w *write, followersAreFull bool) bool {
	if w.isHidden {
		return ws.l.disk.room.Spare(roomFor(w.Batch))
	}
	return !followersAreFull && ws.l.disk.room.Admit(roomFor(w.Batch))
}
