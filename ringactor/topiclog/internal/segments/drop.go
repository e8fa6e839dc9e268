package segments

import "context"

// removeSegments deletes the files from one number up to before another, apart from the head.
func (lf *logFiles) removeSegments(ctx context.Context, from, to uint64) error {
	for number := max(from, 1); number < to; number++ {
		if err := lf.Remove(ctx, segmentName(lf.prefix, number)); err != nil {
			return err
		}
	}
	return nil
}

// sweep deletes the segments of a log whose head doesn't say which there are.
func (lf *logFiles) sweep(ctx context.Context) error {
	names, err := lf.list(ctx)
	for _, name := range names {
		if _, suffix, ok := parseName(name); err == nil && ok && suffix != headSuffix && suffix != brokerSuffix {
			err = lf.Remove(ctx, name)
		}
	}
	return err
}

// drop deletes all files of a log that isn't open. seen means that some of them were listed.
func (hd *head) drop(ctx context.Context, seen bool) error {
	found, err := hd.load(ctx)
	if err == nil && found == headUnsettled && hd.high > 0 {
		err = hd.restoreSlots(ctx)
	}
	if err == nil && hd.id != 0 && hd.high > 0 { // otherwise the id and the batches go in one step
		hd.id = 0
		err = hd.save(ctx)
	}
	if err == nil {
		err = hd.files.removeLeftovers(ctx)
	}
	if err == nil {
		err = hd.clear(ctx, found, seen)
	}
	if err != nil {
		return err
	}
	return hd.files.Remove(ctx, hd.files.headName)
}

// clear deletes all files of the log but the head.
func (hd *head) clear(ctx context.Context, found headCondition, seen bool) error {
	switch {
	case seen && found == headMissing, found == headUnreadable:
		return hd.files.sweep(ctx)
	case found == headMissing:
		return nil
	}
	if err := hd.removeAllSegments(ctx); err != nil {
		return err
	}
	for number := range uint64(2) {
		if err := hd.files.removeSnapshot(ctx, number); err != nil {
			return err
		}
	}
	if hd.hasRecords {
		if err := hd.files.Remove(ctx, hd.files.timesName()); err != nil {
			return err
		}
		if err := hd.files.removeIfPresent(ctx, hd.files.undecidedName()); err != nil {
			return err
		}
	}
	return hd.files.Remove(ctx, hd.files.stateName())
}

// removeAllSegments includes the one after the last, which a crash can leave before the state mentions it.
func (hd *head) removeAllSegments(ctx context.Context) error {
	return hd.files.removeSegments(ctx, hd.low, hd.high+2)
}
