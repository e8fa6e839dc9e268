package logstore

const (
	relocateBytes = 1 << 20 // of entries that one transaction copies
	fewSegments   = 4       // up to this number nothing is copied: a log in use soon leaves its old segments by itself
	manySegments  = 8       // from this number on small segments are merged
	maxDrops      = 4       // segments that one transaction drops
)

// cleaning is what a commit does to free old segments. It copies live entries of the oldest segment to the newest. A transaction that begins after
// that drops the emptied segment, so readers always find their records.
type cleaning struct {
	relocate      []groupRun
	relocateBytes uint64
	checkpoints   []op
}

type groupRun struct {
	group string
	run   run
}

// planCleaning chooses what to copy. The newest segment is never touched.
func (s *bolt) planCleaning(plan batchPlan) cleaning {
	var step cleaning
	if s.w.cleaned || s.w.cleaningBlocked {
		return step
	}
	segments := s.index.segments[len(s.index.unusedSegments()):]
	if len(segments) < 2 || segments[0].id > s.damaged.Load() && !shouldClean(segments, s.cleaningUnit()) {
		s.w.cleaned = true
		return step
	}
	return s.planEmptying(segments[0], plan)
}

// planEmptying chooses the next part of what is still needed in a segment.
func (s *bolt) planEmptying(from *segment, plan batchPlan) (step cleaning) {
	for _, name := range sortedKeys(s.index.groups) {
		g := s.index.groups[name]
		// A run that was compacted in part and then truncated has nothing to copy. A checkpoint removes it.
		spent := len(g.runs) > 0 && g.runs[0].end() <= g.first
		if g.hardStateSegment == from.id || g.checkpointSegment == from.id || spent {
			step.addCheckpoint(name, g.position, plan)
		}
		for _, r := range g.runs {
			if from.live == 0 || step.relocateBytes >= relocateBytes {
				break
			}
			if r.at.segment == from.id {
				step.relocate = append(step.relocate, groupRun{name, r})
				step.relocateBytes += uint64(r.at.bytes)
			}
		}
	}
	return step
}

// addCheckpoint adds a group's hard state and snapshot as they are after the plan.
func (step *cleaning) addCheckpoint(group string, p *position, plan batchPlan) {
	if after, ok := plan.after[group]; ok {
		p = after
	}
	if !plan.removed[group] {
		step.checkpoints = append(step.checkpoints, p.checkpoint(group))
	}
}

// shouldClean reports whether the oldest segment should be emptied: because nothing or little in it is live, because it is one of many small
// ones, or because most of the file is dead.
func shouldClean(segments []*segment, segmentBytes uint64) bool {
	oldest := segments[0]
	if oldest.live == 0 || (len(segments) > fewSegments && oldest.live*4 <= oldest.bytes) || (len(segments) > manySegments && oldest.bytes*16 <= segmentBytes) {
		return true
	}
	var bytes, live uint64
	for _, seg := range segments {
		bytes += seg.bytes
		live += seg.live
	}
	return bytes-live > max(bytes/2, 4*segmentBytes)
}

// relocateRuns copies the live entries. If a record is damaged, it stays where it is, and cleaning stops: its reader will report the damage.
func (s *bolt) relocateRuns(batch *recordBatch, step cleaning) error {
	tx, err := s.db.Begin(false)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	verified := map[uint64][]byte{} // by sequence number, because thousands of runs may share a record
	for _, c := range step.relocate {
		g := s.index.groups[c.group]
		lo := max(c.run.first, g.first)
		record, known := verified[c.run.at.seq]
		if !known {
			record, err = readRecord(tx, c.run.at, s.pending.find(c.run.at))
			verified[c.run.at.seq] = record
		}
		if err == nil {
			entries, decodeErr := decodeEntries(record, c.run, lo, c.run.end())
			if err = decodeErr; err == nil && len(entries) > 0 {
				batch.add(newEntriesOp(opRelocate, c.group, entries))
			}
		}
		if err != nil {
			s.w.cleaningBlocked = true
			s.noteDamage([]locatedRun{{run: c.run}})
			return nil
		}
	}
	return nil
}
