package split

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// Sweep is a partition's progress in deleting the records of keys that it doesn't own, as after a split. It is a value,
// so a leader can keep the previous progress until the entry with the next step is committed.
type Sweep struct {
	of   [3]uint64 // identifies the share that is swept for: its modulus, parent and attempt
	walk walk
}

func sweepOf(share *keymap.Share) [3]uint64 {
	return [...]uint64{uint64(share.GetModulus()), share.GetFilledBy(), share.GetAttempt()}
}

// CanWait reports whether the rest of the cleanup isn't urgent. That is so once it has removed the pending work and
// reminders of the keys outside share, which the leader would have to skip again and again. The remaining records only
// take up room.
func (s *Sweep) CanWait(share *keymap.Share) bool {
	return s.of == sweepOf(share) && s.walk.stage >= urgentStages
}

// Step returns the entry parts that delete the next records which the partition doesn't keep, and advances the sweep.
// It starts over if the share has changed. done is nil until the last step, and is then a copy of share with Sweeps
// cleared.
func (s *Sweep) Step(tx *store.Tx, share *keymap.Share, low *lowered.Limits) (parts []*entry.Entry, done *keymap.Share) {
	if of := sweepOf(share); s.of != of {
		*s = Sweep{of: of, walk: walk{low: low}}
	}
	parts = s.walk.sweepStep(tx, share)
	if !s.walk.ended() {
		return parts, nil
	}
	*s, done = Sweep{}, proto.CloneOf(share)
	done.Sweeps = false
	if done.FilledBy != 0 { // the child is now empty, as the parent's first Fill has asked
		done.Position = 1
		parts = append(parts, &entry.Entry{Effects: []*entry.Change{entry.Forget()}})
	}
	return parts, done
}
