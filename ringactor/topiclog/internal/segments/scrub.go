package segments

import "context"

// scrubber verifies a log against the disk, and mends the slots, the headers and the snapshots that it finds damaged.
// Damaged frames become gaps.
type scrubber struct {
	files    *logFiles
	head     *head
	segments *segmentList
	frames   *frameList
	gaps     *gapList
	writers  *writers

	pass scrubPass
}

// scrubPass is the state of one pass, which takes many steps that each read a limited number of bytes.
type scrubPass struct {
	// end is where the log ended when the pass began. A pass that followed the tail of a busy log would never finish.
	end int64
	// The segments below the number unseen have been checked, and dropped from the cache.
	unseen uint64
	// renewals is the blockGuard's count when the pass began. A later renewal may leave a gap where the pass has been.
	renewals int
	// last is the place after the last frame that was verified. It holds while frameList.cuts is cuts.
	last cursor
	cuts uint64
}

// step verifies about so many bytes from a place on, and returns the next place. A pass begins and ends with 0.
func (sc *scrubber) step(ctx context.Context, from int64, bytes int) (int64, error) {
	if from == 0 {
		if err := sc.beginPass(ctx); err != nil {
			return 0, err
		}
	}
	if sc.pass.cuts != sc.frames.cuts {
		sc.pass.last = cursor{}
		sc.pass.cuts = sc.frames.cuts
	}
	from = max(from, sc.head.start.pos)
	limit := from + int64(bytes)
	for i := sc.segments.indexAt(from); i <= sc.segments.indexAt(limit); i++ {
		if err := sc.checkFile(ctx, i); err != nil {
			return 0, err
		}
	}
	next, err := sc.gaps.verify(ctx, from, limit, &sc.pass.last)
	if err != nil || next < min(sc.pass.end, sc.frames.tail.pos) {
		return next, err
	}
	if len(sc.gaps.all) > 0 || sc.files.renewals > sc.pass.renewals {
		return 0, nil
	}
	return 0, sc.files.removeLeftovers(ctx)
}

func (sc *scrubber) beginPass(ctx context.Context) error {
	sc.pass = scrubPass{end: sc.frames.tail.pos, renewals: sc.files.renewals}
	sc.frames.forgetDamage()
	files := sc.files
	for _, name := range []string{files.headName, files.stateName(), files.snapshotName(0), files.snapshotName(1)} {
		files.uncache(ctx, name, 0, 0)
	}
	if err := sc.head.checkSlots(ctx, sc.segments.active().name); err != nil {
		return err
	}
	return sc.writers.checkSnapshots(ctx)
}

// checkFile prepares a segment for the pass, and mends its header. A missing file is a gap, unless the log has lost its end with it.
func (sc *scrubber) checkFile(ctx context.Context, index int) error {
	if sc.segments.all[index].number < sc.pass.unseen {
		return nil
	}
	if err := sc.frames.revisit(ctx, index); err != nil {
		return err
	}
	s := &sc.segments.all[index]
	sc.pass.unseen = s.number + 1
	sc.files.uncache(ctx, s.name, 0, 0) // as a whole, because Linux keeps a large page that a range covers only in part
	switch _, err := sc.files.size(ctx, s.name); {
	case s.name == sc.segments.standIn.name:
	case err == nil:
		return unlessLeftAlone(sc.segments.restore(ctx, s))
	case s == sc.segments.active() || unlessMissing(err) != nil:
		return err
	}
	_, _, err := sc.gaps.around(ctx, max(s.from.pos, sc.head.start.pos))
	return err
}
