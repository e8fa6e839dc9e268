package load

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// SavedCalls is what a backup has of the keys of [Calls].
type SavedCalls struct {
	calls    *Calls
	answered map[*key]int // the latest turn that was answered before the backup began
	values   map[*key]value
	items    map[*key]items
	ended    time.Duration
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
func (s *SavedCalls) Add(saved durable.State) error {
	s.ended = s.calls.world.Now()
	for _, k := range s.calls.keys {
		if found, err := savedItems(saved, k.name); err != nil {
			return err
		} else if found != (items{}) { // otherwise it may be in another partition
			s.items[k] = found
		}
		if b := saved.Get(k.name); len(b) > 0 {
			stored := &wrapperspb.BytesValue{}
			if err := proto.Unmarshal(b, stored); err != nil {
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
