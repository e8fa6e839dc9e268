package effects

import "slices"

// Received returns the position of the messages from an epoch of another partition, or nil.
func (s *State) Received(epoch uint64) *Stream {
	x, _ := s.streams.Get(streamKey{epoch: epoch})
	return x
}

// Confirmed returns the last position that a partition of a kind has confirmed, or nil. A partition
// inherits the positions of its parent, so what that confirmed before their split counts, too.
func (s *State) Confirmed(name string, kind Kind, partition uint32) (last *Stream) {
	consider := func(partition, modulus uint32) {
		x, _ := s.streams.Get(streamKey{kind: name, partition: partition, modulus: modulus})
		if x.GetKindId() == kind.ID && x.GetNumber() > last.GetNumber() {
			last = x
		}
	}
	consider(partition, 0)
	for modulus := kind.Divisor(partition); modulus >= max(kind.Partitions, 1); modulus /= 2 {
		consider(partition%modulus, modulus)
	}
	return last
}

// HasUndone reports whether this partition has taken messages that the sender of a delivery no longer
// knows of, because it has gone back in time. It only looks at the first delivery of an epoch, and
// back to the last epoch that it has had from this sender, so it finds each loss once.
func (s *State) HasUndone(m *Deliver) bool {
	if s.Received(m.GetEpoch().GetId()) != nil {
		return false
	}
	// Splits begin epochs, too, so there may be some that have never sent a message here.
	e := m.GetEpoch()
	for _, earlier := range slices.Backward(m.GetHistory()) {
		if earlier.GetId() == e.GetPrevious() && s.Received(earlier.GetId()) == nil {
			e = earlier
		}
	}
	common := s.Received(e.GetPrevious())
	if common.GetNumber() > e.GetPreviousLast() {
		return true
	}
	if len(m.GetHistory()) == 0 {
		return false
	}
	// The sender may have lost whole epochs. Their numbers are above those of the common past.
	floor := common.GetNumber()
	if common == nil && e.GetPrevious() != 0 {
		floor = e.GetFloor() // it has so many epochs that it has forgotten the older ones
	}
	for _, x := range s.streams.All() {
		known := func(e *Epoch) bool { return e.GetId() == x.GetEpoch() }
		if x.GetNumber() > floor && x.hadKeysOf(m) && !slices.ContainsFunc(m.GetHistory(), known) {
			return true
		}
	}
	return false
}

// hadKeysOf reports whether a stream was received from the sender of a delivery, or from a partition
// that the sender was split off later.
func (x *Stream) hadKeysOf(m *Deliver) bool {
	return x.GetSenderId() == m.GetKindId() && x.GetKind() == m.GetKind() && x.GetKindId() == 0 &&
		x.GetModulus() != 0 && x.GetModulus() <= m.GetModulus() && m.GetPartition()%x.GetModulus() == x.GetPartition()
}

// Taken returns the position after the messages of an epoch up to a number. The stream keeps the
// sender that it had first, because both halves of a split send the rest of their common epoch.
func (s *State) Taken(m *Deliver, epoch, number uint64) *Stream {
	x := &Stream{Kind: m.GetKind(), Partition: m.GetPartition(), Epoch: epoch, Number: number, Modulus: m.GetModulus(), SenderId: m.GetKindId()}
	if before := s.Received(epoch); before.GetModulus() != 0 {
		x.Partition, x.Modulus, x.SenderId = before.GetPartition(), before.GetModulus(), before.GetSenderId()
	}
	return x
}

// Epochs returns the epochs that the partition remembers, the oldest first.
func (s *State) Epochs() []*Epoch { return slices.Collect(values(s.epochs.All())) }

// HasModuli reports whether a stream has a modulus, which needs feature level 4.
func (s *State) HasModuli() bool {
	for _, x := range s.streams.All() {
		if x.GetModulus() != 0 {
			return true
		}
	}
	return false
}
