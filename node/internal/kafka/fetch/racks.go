package fetch

import (
	"context"
	"slices"
)

// A consumer that names its rack is sent to an in-sync replica there (KIP-392). That node then reads as any other does:
// the leader says how far the log is committed, and the records come from the node's own copy. So a consumer sees the
// same records and marks wherever it reads, and a replica that falls behind costs traffic, but delays nobody.

// redirect answers the partitions that have a better replica for a client in this rack, and drops their slots.
func (f *fetchRequest) redirect(rack string) {
	if rack == "" {
		return
	}
	view := f.Brokers.ForListener(f.ListenerIndex())
	ctx, cancel := context.WithTimeout(f.Ctx, stragglerTimeout)
	defer cancel()
	var elsewhere []*slot
	var brokers []int32
	for i := range f.slots {
		s := &f.slots[i]
		if broker, isBetter := view.ReplicaIn(rack, s.key); isBetter && f.Topics.OutageOf(s.key) == "" {
			elsewhere = append(elsewhere, s)
			brokers = append(brokers, broker)
		}
	}
	f.askLeaders(ctx, elsewhere)
	var jobs []func()
	for i, s := range elsewhere {
		if start, end, ok := s.knownOffsets(); ok {
			s.setBounds(start, end)
			s.answer.PreferredReadReplica = brokers[i]
		} else {
			jobs = append(jobs, func() { f.sendTo(ctx, s, brokers[i]) })
		}
	}
	f.RunAll(jobs)
	before := len(f.slots)
	f.slots = slices.DeleteFunc(f.slots, func(s slot) bool { return s.answer.PreferredReadReplica >= 0 })
	if len(f.slots) < before {
		f.mustAnswerNow = true
	}
}

// sendTo names a broker only for an offset within the log. A client doesn't believe OFFSET_OUT_OF_RANGE from a
// follower, and asks the leader. If that sent it back to the follower, it would never reset its position.
// A leader that is too busy to say where the log ends is spared the records too.
func (f *fetchRequest) sendTo(ctx context.Context, s *slot, broker int32) {
	start, end, err := f.Logs.Bounds(ctx, s.key.Topic, s.key.Partition)
	switch {
	case err != nil && ctx.Err() != nil:
		s.answer.PreferredReadReplica = broker
	case err == nil && start.TopicID == s.key.TopicID && start.Offset <= s.offset && s.offset <= end.Offset:
		s.setBounds(start.Offset, end.Offset)
		s.answer.PreferredReadReplica = broker
	}
}
