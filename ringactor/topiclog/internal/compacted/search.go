package compacted

import (
	"context"
)

// This file lets readers pass over carriers without reading them. Its searches only add hints to the cache. A search that
// stops short costs reads and nothing else, because the reader goes on through the log from the last hint.

// A probe looks at the log at an offset. If the target lies further on, it returns a higher offset that the target doesn't
// precede. It returns 0 if the target lies earlier, or if it can't tell.
type probe func(at, limit uint64) (next uint64, _ error)

// gallop narrows the range from low up to high in which a target lies, and returns the offset at which it has given up.
//
// It takes steps of four times the distance covered so far, and bisects once it has gone too far. For a target at 140
// in the range from 100 to 9000, it probes 100, 105, 130 and 255, and then 193, 162, 146 and so on. A plain bisection
// would begin at 4550, and waste its first probes on records, which take far more offsets than carriers.
func gallop(low, high uint64, probeAt probe) (uint64, error) {
	for start := low; low < high; {
		at := low + min(4*(low-start), (high-low)/2)
		next, err := probeAt(at, high)
		switch {
		case err != nil && !isGap(err):
			return high, err
		case err == nil && next > at:
			low = next
		default:
			high = at
		}
	}
	return high, nil
}

// carrierSearch adds seek hints towards the first carrier of a base whose reach is wanted.
//
// Producers go on appending during a pass, so a probe may land among records. It reads on for up to patience bytes,
// and then assumes that it is past the last carrier. If that was wrong, the reader meets an unwanted carrier at or
// after gaveUpAt, and the search runs again with four times the patience.
type carrierSearch struct {
	view     *View
	base     *Base
	isWanted func(Reach) bool
	patience int
	gaveUpAt uint64
}

// onUnwanted is called when the reader has passed a carrier that ends at an offset, in a log with a stored end.
func (s *carrierSearch) onUnwanted(ctx context.Context, passed, end uint64) (err error) {
	if passed <= s.gaveUpAt {
		return nil
	}
	s.patience = max(4*s.patience, 4*CarrierBytes)
	s.gaveUpAt, err = gallop(passed, end, func(at, limit uint64) (uint64, error) { return s.probe(ctx, at, limit) })
	return err
}

func (s *carrierSearch) probe(ctx context.Context, at, limit uint64) (next uint64, _ error) {
	for left := s.patience; left > 0 && at < limit; {
		c, err := s.view.readHidden(ctx, at, CarrierBytes)
		if err != nil || len(c.Batches) == 0 {
			return 0, err
		}
		for i, h := range c.hidden {
			at = c.Batches[i].End().Offset
			if h == nil || h.Kind != Carrier || h.Horizon != s.base.Horizon {
				continue
			}
			s.base.addSeekHint(seekHint{h.Reach, at})
			if s.isWanted(h.Reach) {
				return 0, nil
			}
			return at, nil
		}
		left -= c.weight()
	}
	return 0, nil
}

// skipHidden learns where the run of hidden events ends that contains an offset. Each hidden event says where the last
// record before it ends. If the one at 900 says 100, there is no record from 100 through 900.
func (v *View) skipHidden(ctx context.Context, inRun, end uint64) error {
	_, err := gallop(v.cached.skip(inRun), end, func(at, _ uint64) (uint64, error) {
		_, err := v.readHidden(ctx, at, 1)
		return v.cached.skip(inRun), err
	})
	return err
}
