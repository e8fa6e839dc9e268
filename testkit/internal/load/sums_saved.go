package load

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/testkit/check"
)

// SavedSums are the partitions of [SumKind] in a backup.
type SavedSums SavedPartitions

func (s SavedSums) get(key string) int64 {
	sum := &wrapperspb.Int64Value{}
	_ = proto.Unmarshal(SavedPartitions(s).of(key).Get(key), sum) // the checks fail on 0
	return sum.GetValue()
}

// Contain returns an error for a sum that is lower than an answer.
func (s SavedSums) Contain(answered map[string]int64) error {
	for _, key := range slices.Sorted(maps.Keys(answered)) {
		if saved := s.get(key); saved < answered[key] {
			return fmt.Errorf("%s is %d, and %d was answered before", key, saved, answered[key])
		}
	}
	return nil
}

// Highest returns the highest answer for each key so far.
func (s *Sums) Highest() map[string]int64 {
	out := make(map[string]int64, len(s.keys))
	for _, key := range s.keys {
		out[key] = s.sums[key].highest
	}
	return out
}

// Restored returns a check that reads all keys again and again. It holds once they have the sums of
// a backup, and each reminder in the backup has added its 1.
func (s *Sums) Restored(saved SavedSums) func() error {
	var reminders, added int64
	for _, key := range s.keys {
		reminders += int64(SavedPartitions(saved).of(key).RemindersOf(key))
	}
	next, asking := 0, false
	waits := fmt.Errorf("%s has not answered", s.keys[0])
	return func() error {
		if asking {
			return waits
		}
		if next == len(s.keys) {
			if added == reminders {
				return nil
			}
			waits = fmt.Errorf("the sums have grown by %d, and the backup has %d reminders", added, reminders)
			next, added = 0, 0
		}
		key := s.keys[next]
		asking = true
		s.request(key, wrapperspb.Int64(0), func(v int64, o check.Outcome) {
			s.world.After(sumReminder/100, func() { asking = false })
			switch {
			case o != check.OK:
				waits = fmt.Errorf("%s has not answered; errors so far: %s", key, fmt.Sprint(s.errors))
			case v < saved.get(key):
				s.world.Fail("restore: nothing is lost", "%s is %d, and %d in the backup", key, v, saved.get(key))
			default:
				added += v - saved.get(key)
				next++
			}
		})
		return waits
	}
}
