package metadata

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// The rules in this file keep a former owner of a partition from becoming a predecessor again, after a later leader has
// started actors without its messages. Those would then be handled after newer ones.

// isOutdated reports whether a command comes from a former owner, or repeats one that was applied.
func isOutdated(c *RecordOwner, p *KindPartition) bool {
	if c.Token != p.OwnerToken {
		return c.Token < p.OwnerToken
	}
	return !c.concernsHandovers() || c.HandsOver && c.Token == p.HandoverToken
}

// forgetAbsent removes the predecessors of a partition whose nodes aren't alive, and returns its record. The leader that
// gets a token now isn't told of them, so its successors must not be either, even if those nodes return.
func forgetAbsent(s *transition, k *Kind, p *KindPartition) *KindPartition {
	isAbsent := func(node uint64) bool { return node != 0 && s.Node(node).GetState() != NodeAlive }
	if isAbsent(p.HandoverNode) {
		p = proto.CloneOf(p)
		p.HandoverNode = 0 // its token stays, for isOutdated
		s.putKindPartition(p)
	}
	if !p.Inherits {
		return p
	}
	count := uint32(len(k.FormerOwners)) //nolint:gosec // at most MaxKindPartitions
	var changed *Kind
	for _, index := range keymap.Overlapping(p.Partition, k.Partitions, count) {
		if !isAbsent(k.FormerOwners[index].GetNodeId()) {
			continue
		}
		if changed == nil {
			changed = proto.CloneOf(k)
		}
		changed.FormerOwners[index].NodeId = 0
	}
	if changed != nil {
		s.putKind(changed)
	}
	return p
}
