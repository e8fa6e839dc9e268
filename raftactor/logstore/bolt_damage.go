package logstore

import (
	"errors"
	"slices"
)

// A damaged record makes the next open fail, even if nothing needs it any longer. So when a read
// has found one, the segments up to its own are cleaned, whatever they contain.

// damageSteps is how many transactions may follow one commit for that.
const damageSteps = 64

// noteDamage notes that one of these runs could not be read. It is safe for concurrent use.
func (s *bolt) noteDamage(runs []locatedRun) {
	for _, r := range runs {
		for known := s.damaged.Load(); known < r.at.segment; known = s.damaged.Load() {
			s.damaged.CompareAndSwap(known, r.at.segment)
		}
	}
}

// dropDamaged continues that cleaning after a batch. While a log needs the damaged record, it waits
// for a batch that removes entries.
func (s *bolt) dropDamaged(batch []GroupWrite) error {
	remains := func() bool { return len(s.index.segments) > 1 && s.index.segments[0].id <= s.damaged.Load() }
	if !remains() {
		return nil
	}
	if slices.ContainsFunc(batch, func(w GroupWrite) bool { return w.Remove || w.Snapshot != nil || w.Compact > 0 }) {
		s.w.cleaningBlocked = false
	}
	for step := 0; step < damageSteps && remains() && !s.w.cleaningBlocked; step++ {
		err := recoverDamage(func() error { return s.commit(&boltJob{direct: true}, batchPlan{}) })
		if errors.Is(err, ErrNoSpace) {
			break
		}
		if err != nil {
			return err
		}
	}
	return nil
}
