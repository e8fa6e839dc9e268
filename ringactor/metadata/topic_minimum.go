package metadata

import (
	"slices"

	"google.golang.org/protobuf/proto"
)

// Unless a user has chosen it, a topic's minimum in sync is a majority of its replication factor. It falls with the
// factor at once. It rises only when every partition has that many replicas in sync, so it never stops a write.
//
// Say that a topic grows from one copy to three. Its minimum stays 1 while the new replicas catch up. The report that
// gives the last partition its second in-sync replica also makes the minimum 2, so no later command can shrink an
// in-sync set to one.

func majorityOf(factor uint32) uint32 { return factor/2 + 1 }

// minimumRuleAfter returns the rule of a topic after an update.
func minimumRuleAfter(old *Topic, c *UpdateTopicConfig) MinimumRule {
	isUnknown := old.MinimumRule == MinimumRule_MINIMUM_RULE_UNKNOWN
	switch {
	case c.MinimumFollows:
		return MinimumRule_MINIMUM_RULE_FOLLOWS
	case isUnknown && !c.SetsMinimumRule: // the entry applies as it did below feature level 13
		return old.MinimumRule
	case c.MinIsr != nil:
		return MinimumRule_MINIMUM_RULE_CHOSEN
	case isUnknown && c.GetReplicationFactor() > old.ReplicationFactor && old.MinIsr == majorityOf(old.ReplicationFactor):
		// It looks like the default. If a user has chosen it after all, a higher one still loses no write.
		return MinimumRule_MINIMUM_RULE_FOLLOWS
	}
	return old.MinimumRule
}

// dueMinimum returns the minimum that a topic should have now. It looks at the partitions from first on, and then at
// those before. They catch up roughly in order, so the one after the last change usually ends the search.
func (s *transition) dueMinimum(t *Topic, first uint32) uint32 {
	if t.MinimumRule != MinimumRule_MINIMUM_RULE_FOLLOWS {
		return t.MinIsr
	}
	majority := majorityOf(t.ReplicationFactor)
	for i := uint32(0); t.MinIsr < majority && i < t.Partitions; i++ {
		if !s.Partition(t.Name, (first+i)%t.Partitions).canWriteWith(majority) {
			return t.MinIsr
		}
	}
	return majority
}

// canWriteWith reports whether the partition would acknowledge writes if its topic had a minimum.
func (x *Partition) canWriteWith(minimum uint32) bool {
	var working uint32
	troubled := slices.Concat(x.GetUnconfirmed(), x.GetLagging(), x.GetUnreachable())
	for _, node := range without(x.GetIsr(), troubled...) {
		if !x.CopyOn(node).GetClosed() {
			working++
		}
	}
	return x.GetLeader() != 0 && working >= minimum
}

// changePartition replaces a partition's record, and raises its topic's minimum if that has waited for this change.
func (s *transition) changePartition(t *Topic, old, p *Partition) {
	s.putPartition(p)
	majority := majorityOf(t.ReplicationFactor)
	if t.MinIsr >= majority || old.canWriteWith(majority) || !p.canWriteWith(majority) {
		return
	}
	if due := s.dueMinimum(t, p.Partition+1); due != t.MinIsr {
		t = proto.CloneOf(t)
		t.MinIsr = due
		t.Revision = s.index
		s.putTopic(t)
	}
}
