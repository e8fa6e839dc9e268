package effects

import "iter"

// RemoveEvent returns the change that removes an event, which cursors don't miss.
func RemoveEvent(number uint64) *Change {
	return &Change{Change: &Change_RemoveEvent{RemoveEvent: number}}
}

// Forget returns the change that undoes [State.History] in a state without items and events.
func Forget() *Change { return &Change{Change: &Change_Forget{Forget: true}} }

// History iterates over the changes that give a child the epochs, the positions and the counters of
// this state. So it takes no message again, and can continue the cursors of its parent.
func (s *State) History() iter.Seq[*Change] {
	return func(yield func(*Change) bool) {
		for _, e := range s.epochs.All() {
			if !yield(Begin(e)) {
				return
			}
		}
		for _, x := range s.streams.All() {
			if !yield(Advance(x)) {
				return
			}
		}
		yield(&Change{Change: &Change_Inherit{Inherit: &Counters{Last: s.last, LastEvent: s.lastEvent, Dropped: s.dropped}}})
	}
}

func (s *State) forgetHistory() {
	for floor := range s.epochs.All() {
		remove(s, &s.epochs, kindEpoch, floor)
	}
	for key := range s.streams.All() {
		remove(s, &s.streams, kindStream, key)
	}
	s.last, s.lastEvent, s.dropped = 0, 0, 0
}
