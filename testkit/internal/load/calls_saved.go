package load

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// SavedCalls is what a backup has of the keys of [Calls].
type SavedCalls struct {
	calls    *Calls
	answered map[*key]int // the latest turn that was answered before the backup began
	values   map[*key]value
	items    map[*key]items
	ended    time.Duration
	saved    SavedPartitions
}

// BeginBackup notes what a backup must contain that begins now.
func (c *Calls) BeginBackup() *SavedCalls {
	s := &SavedCalls{calls: c, answered: map[*key]int{}, values: map[*key]value{}, items: map[*key]items{}}
	for _, k := range c.keys {
		s.answered[k] = k.answered
	}
	return s
}

// Add reads a partition of the backup.
func (s *SavedCalls) Add(p SavedPartition) (err error) {
	s.ended, s.saved = s.calls.world.Now(), append(s.saved, p)
	for _, k := range s.calls.keys {
		saved := s.saved.of(k.name)
		if s.items[k], err = savedItems(saved, k.name); err != nil {
			return err
		}
		if delete(s.values, k); len(saved.Get(k.name)) > 0 {
			stored := &wrapperspb.BytesValue{}
			if err := proto.Unmarshal(saved.Get(k.name), stored); err != nil {
				return err
			}
			s.values[k] = decode(stored.GetValue())
		}
	}
	return nil
}

// statesOf returns the states with the saved value and items that a
// key may have had during the backup.
func (s *SavedCalls) statesOf(k *key) []state {
	var during, fitting []state
	if s.answered[k] == 0 {
		during = slices.Clone(k.initial)
	}
	for i, states := range k.possible {
		if t := k.turns[i]; t.number >= s.answered[k] && t.now <= s.ended {
			during = append(during, states...)
		}
	}
	for _, one := range during {
		if one.value == s.values[k] && one.items == s.items[k] {
			fitting = addState(fitting, one)
		}
	}
	return fitting
}

// Check compares the backup with the model. The calls must have settled.
func (s *SavedCalls) Check() {
	for _, k := range s.calls.keys {
		if len(s.statesOf(k)) == 0 {
			s.calls.fail(k, violated("backup: whole", s.ended, "it has %v with %v, and turn %d was answered before", s.values[k], s.items[k], s.answered[k]))
		}
	}
}

// Restore takes the model back to the backup, with its reminders and ids.
func (s *SavedCalls) Restore() {
	for _, k := range s.calls.keys {
		k.initial = s.statesOf(k)
		k.earlier = slices.DeleteFunc(k.turns, func(t *turn) bool {
			return !t.counts || !t.succeeds() || t.message.call.id == "" || t.number > s.answered[k]
		})
		k.turns, k.repeated = nil, false
	}
}
