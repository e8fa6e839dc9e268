package effects

// Begin returns the change that begins an epoch.
func Begin(e *Epoch) *Change { return &Change{Change: &Change_Begin{Begin: e}} }

// Put returns the change that adds an item, or replaces the one with its number.
func Put(it *Item) *Change { return &Change{Change: &Change_Put{Put: it}} }

// Remove returns the change that removes an item.
func Remove(number uint64) *Change { return &Change{Change: &Change_Remove{Remove: number}} }

// Advance returns the change that sets the position of a stream.
func Advance(x *Stream) *Change { return &Change{Change: &Change_Stream{Stream: x}} }

// Publish returns the change that adds an event.
func Publish(e *Event) *Change { return &Change{Change: &Change_Publish{Publish: e}} }

// DropEvents returns the change that removes the events up to a number.
func DropEvents(upTo uint64) *Change { return &Change{Change: &Change_DropEvents{DropEvents: upTo}} }

// EndHold returns the change that removes a hold.
func EndHold(id uint64) *Change { return &Change{Change: &Change_EndHold{EndHold: id}} }

// Valid reports whether a leader could have made the change.
func (x *Change) Valid() bool {
	switch c := x.GetChange().(type) {
	case *Change_Begin:
		return c.Begin.GetId() != 0
	case *Change_Put:
		return c.Put.GetNumber() != 0 && c.Put.GetPlace().valid() && c.Put.GetMessage().GetTypeUrl() != ""
	case *Change_Stream:
		return c.Stream.GetEpoch() != 0
	case *Change_Publish:
		return c.Publish.GetNumber() != 0
	}
	return x.GetChange() != nil
}

// Moved returns a copy of an item for another place, without a number and what belongs to the old
// place.
func (x *Item) Moved(to Place) *Item {
	return &Item{
		Place: to, Key: x.GetKey(), OtherKind: x.GetOtherKind(), OtherKey: x.GetOtherKey(), Message: x.GetMessage(),
		Call: x.GetCall(), CallNumber: x.GetCallNumber(), SinceMs: x.GetSinceMs(), Trace: x.GetTrace(),
	}
}

// Rescheduled returns a copy of an item that is due at another time.
func (x *Item) Rescheduled(dueMs int64) *Item {
	it := x.Moved(x.GetPlace())
	it.Number, it.Id, it.DueMs = x.GetNumber(), x.GetId(), dueMs
	it.Failures, it.Error = x.GetFailures(), x.GetError()
	return it
}
