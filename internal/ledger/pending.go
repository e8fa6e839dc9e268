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
	topics := p.Status.GetLostTopics()
	return p.Status.GetIsSearching() || slices.Contains(topics, topic) || len(topics) >= StatusItems
}
