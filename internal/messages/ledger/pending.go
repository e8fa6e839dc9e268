package ledger

import "slices"

// Pending says what is undecided in the whole cluster.
type Pending struct {
	// Open has the numbers of each topic's open transactions, in rising order.
	Open map[string][]uint64
	// Status is nil if the cluster has no ledger.
	Status *Status
}

// MayHaveLost reports whether a topic can have records of lost transactions on which nobody has decided.
func (p *Pending) MayHaveLost(topic string) bool {
	return p.Status.GetIsSearching() || p.MayHaveReported(topic)
}

// MayHaveReported reports whether such records of a topic may have been found already.
func (p *Pending) MayHaveReported(topic string) bool {
	topics := p.Status.GetLostTopics()
	return slices.Contains(topics, topic) || len(topics) >= StatusItems
}
