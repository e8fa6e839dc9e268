package replica

import "slices"

// takeRoom asks the disk for the bytes of some batches. A copy that a move brings pauses well before the disk is full,
// because the node's other partitions would otherwise refuse appends for its sake.
func (f *follower) takeRoom(bytes int) bool {
	_, p := f.records()
	self := f.Self().Node
	if p.GetMove() != nil && !slices.Contains(p.Move.Origin, self) && !slices.Contains(p.Isr, self) {
		return f.disk.room.AdmitCopy(bytes)
	}
	return f.disk.room.Spare(bytes)
}
