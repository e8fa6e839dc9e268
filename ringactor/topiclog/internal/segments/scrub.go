package segments

import "context"

// scrubPass is the state of one pass that verifies a log against the disk. A pass takes many calls of Scrub, each of which
// reads a limited number of bytes.
type scrubPass struct {
	// end is where the log ended when the pass began. A pass that followed the tail of a busy log would never finish.
	end int64
	// The segments below the number unseen have been checked, and dropped from the cache.
	unseen uint64
	// renewals is the blockGuard's count when the pass began. A later renewal may leave a gap where the pass has been already.
	renewals int
	// last is the place after the last frame that was verified.
	last cursor
}

// Scrub implements [Log].
func (l *log) Scrub(ctx context.Context, from int64, bytes int) (next int64, _ error) {
	err := l.change(ctx, func() (err error) {
		if from == 0 {
			if err := l.beginPass(ctx); err != nil {
				return err
			}
		}
		from = max(from, l.state.start.pos)
		limit := from + int64(bytes)
		for i := l.segmentAt(from); i <= l.segmentAt(limit); i++ {
			if err := l.checkFile(ctx, i); err != nil {
				return err
			}
		}
		next, err = l.verify(ctx, from, limit, &l.pass.last)
		if err != nil || next < min(l.pass.end, l.tail.pos) {
			return err
		}
		next = 0
		if len(l.gaps) > 0 || l.files.renewals > l.pass.renewals {
			return nil
		}
		return l.files.removeLeftovers(ctx)
	})
	return next, err
}

func (l *log) beginPass(ctx context.Context) error {
	l.pass = scrubPass{end: l.tail.pos, renewals: l.files.renewals}
	l.forgetDamage()
	for _, name := range []string{l.head, l.stateName(), l.snapshotName(0), l.snapshotName(1)} {
		l.files.uncache(ctx, name, 0, 0)
	}
	if err := l.checkSlots(ctx); err != nil {
		return err
	}
	return l.checkSnapshots(ctx)
}

// checkSlots saves the state again if a slot is damaged or missing.
func (l *log) checkSlots(ctx context.Context) error {
	data, intact := make([]byte, slotSize), true
	for _, s := range l.slots() {
		_, err := l.files.size(ctx, s.name)
		if err == nil {
			_, err = l.readFile(ctx, s.name, s.offset, data)
		}
		if err != nil && (s.name == l.active().name || unlessMissing(err) != nil) {
			return err
		}
		_, ok := decodeState(data)
		intact = intact && ok && err == nil
	}
	if intact {
		return nil
	}
	return l.restoreSlots(ctx)
}

// checkFile prepares a segment for the pass, and mends its header. A missing file is a gap, unless the log has lost its end with it.
func (l *log) checkFile(ctx context.Context, index int) error {
	if l.segments[index].number < l.pass.unseen {
		return nil
	}
	if err := l.revisit(ctx, index); err != nil {
		return err
	}
	s := &l.segments[index]
	l.pass.unseen = s.number + 1
	l.files.uncache(ctx, s.name, 0, 0) // as a whole, because Linux keeps a large page that a range covers only in part
	switch _, err := l.files.size(ctx, s.name); {
	case s.name == l.standIn.name:
	case err == nil:
		return unlessLeftAlone(l.restoreSegment(ctx, s))
	case s == l.active() || unlessMissing(err) != nil:
		return err
	}
	_, _, err := l.gapAround(ctx, max(s.from.pos, l.state.start.pos))
	return err
}

// Prove implements [Log].
func (l *log) Prove(ctx context.Context) error {
	return l.change(ctx, func() error {
		if err := l.files.Sync(ctx, l.active().name); err != nil {
			return err
		}
		return l.save(ctx)
	})
}
