package metadata

// After an accepted loss, new records take the offsets of the lost ones. A cursor of Go's readers notices that by its
// epoch. An offset of Kafka's clients has only the highest epoch that its whole topic had at the commit. So a marked loss
// lifts the partition's epochs far above those of its topic, and each offset is then clearly from before or after it.
//
// The epoch floor follows, so that the losses of all topics are in one order.

// lossEpochGap is twice the elections that a node which commits an offset is assumed to have missed at most.
// Package kafkagroups relies on it.
const lossEpochGap = 2 << 10

// giveUpFor is continueFrom for an accepted loss.
func (e edit) giveUpFor(node uint64, isMarked bool) error {
	if isMarked && !e.p.Unused {
		highest := e.s.epochFloor
		for p := range e.s.PartitionsOf(e.t.Name) {
			highest = max(highest, p.LeaderEpoch)
		}
		e.p.LossEpoch = highest + lossEpochGap
		e.p.LeaderEpoch = e.p.LossEpoch // continueFrom begins the next epoch, so no leader has this one
	}
	return e.continueFrom(node)
}
