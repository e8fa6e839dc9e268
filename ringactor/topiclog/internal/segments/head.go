package segments

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
)

// A log has two slots for its state. Only one of them is changed at a time, and always the newer one first. So a crash
// leaves at least one intact, and once a change is complete, damage to either loses nothing. In version 1 both lie at
// the beginning of the head file. In version 2 the newer one begins the state file, so that they share no sector.
const olderSlot, newerSlot = 0, slotSize

// slot is the file and the place of one of the two copies of a log's state.
type slot struct {
	name   string
	offset int64
}

func (l *log) stateName() string { return l.prefix + stateSuffix }

// slots returns the newer slot first.
func (l *log) slots() [2]slot {
	if l.state.isVersion2() {
		return [2]slot{{l.stateName(), 0}, {l.head, olderSlot}}
	}
	return [2]slot{{l.head, newerSlot}, {l.head, olderSlot}}
}

// headCondition is what a head file turns out to be.
type headCondition int

const (
	headMissing    headCondition = iota
	headUnreadable               // it is damaged, or its creation was interrupted
	headUnsettled                // it must be saved again before anything relies on it
	headSettled
)

var anyHeadMagic = regexp.MustCompile(`^` + headMagic[:6] + `\d\d`)

// load reads the state.
func (l *log) load(ctx context.Context) (s state, _ headCondition, _ error) {
	data := make([]byte, headSize)
	_, headErr := l.readFile(ctx, l.head, 0, data)
	if err := unlessMissing(headErr); err != nil {
		return s, 0, err
	}
	older, hasOlder := decodeState(data[olderSlot:])
	newer, hasNewer := decodeState(data[newerSlot:])
	if !hasNewer && (!hasOlder || older.isVersion2()) { // any slot of version 1 shows that no upgrade has ended
		if _, err := l.readFile(ctx, l.stateName(), 0, data[newerSlot:]); unlessMissing(err) != nil {
			return s, 0, err
		}
		newer, hasNewer = decodeState(data[newerSlot:])
		hasNewer = hasNewer && (!hasOlder || newer.salt == older.salt && newer.saves >= older.saves)
	}
	switch magic := string(anyHeadMagic.Find(data)); {
	case hasNewer && hasOlder && newer.settled && newer.saves == older.saves:
		return newer, headSettled, nil
	case hasNewer:
		return newer, headUnsettled, nil
	case hasOlder:
		return older, headUnsettled, nil
	case magic != "" && !isKnownHeadMagic(magic):
		return s, 0, fmt.Errorf("%s has the format %s, which this program doesn't know: "+
			"run the newer version that has written it", l.volume.describe(l.head), magic)
	case string(data[:len(brokerMagic)]) == brokerMagic:
		return s, 0, brokersFile(l.volume.describe(l.head))
	case errors.Is(headErr, fs.ErrNotExist):
		return s, headMissing, nil
	}
	return s, headUnreadable, nil
}

// restoreSlots writes the loaded state to both slots, although the file of one may be missing. It doesn't count as a save:
// the only intact slot must get the bytes that it has, so that a torn write can't harm it.
func (l *log) restoreSlots(ctx context.Context) error {
	for _, s := range l.slots() {
		if err := l.files.Create(ctx, s.name); err != nil {
			return err
		}
	}
	return l.writeSlots(ctx)
}

// upgrade turns a log of version 1 into one of version 2, and prepares it for a format of batches. A log with records
// is always prepared for Kafka's. Its frames stay as they are. Errors: [ErrFull].
func (l *log) upgrade(ctx context.Context, batches batchFormat) error {
	batches = max(batches, l.state.batches)
	if l.state.hasRecords {
		batches = max(batches, kafkaBatches)
	}
	if l.state.isVersion2() {
		if l.state.batches == batches {
			return nil
		}
		l.state.batches = batches
		return l.save(ctx)
	}
	next, data := l.state, make([]byte, headSize)
	next.saves = 1
	next.settled = false
	next.batches = batches
	copy(data, next.encode())
	err := l.files.Create(ctx, l.stateName())
	if err == nil {
		err = l.writeDurably(ctx, l.stateName(), 0, data[:slotSize])
	}
	if err != nil {
		return orFull(err)
	}
	l.state, l.unsealed = next, true
	return l.writeDurably(ctx, l.head, 0, data)
}

func (l *log) writeDurably(ctx context.Context, name string, offset int64, data []byte) error {
	if err := l.files.Write(ctx, name, offset, data); err != nil {
		return err
	}
	return l.files.Sync(ctx, name)
}

// create writes the head of an empty log. The file has no state that could be lost.
func (l *log) create(ctx context.Context, found headCondition) error {
	if err := l.files.Create(ctx, l.head); err != nil {
		return err
	}
	if found != headMissing {
		if err := l.files.Truncate(ctx, l.head, 0); err != nil {
			return err
		}
	}
	data := make([]byte, headSize)
	copy(data[olderSlot:], l.state.encode())
	copy(data[newerSlot:], l.state.encode())
	if err := l.files.Write(ctx, l.head, 0, data); err != nil {
		return err
	}
	l.unsealed = true
	return l.files.Sync(ctx, l.head)
}

// save makes the state durable, and ends the log's reliance on the journal.
func (l *log) save(ctx context.Context) error {
	if err := l.syncDirty(ctx); err != nil {
		return err
	}
	l.state.journaled = false
	l.state.isVersion3 = false
	if l.state.isVersion2() {
		l.state.saves++
	}
	if err := l.writeSlots(ctx); err != nil {
		return err
	}
	l.sharing.release(ctx)
	return nil
}

// rescueOlderSlot writes that slot if its block is bad. Until then, a torn write of the newer one would leave none.
func (l *log) rescueOlderSlot(ctx context.Context) error {
	if !l.files.isBad(l.head, olderSlot, slotSize) {
		return nil
	}
	return l.writeDurably(ctx, l.head, olderSlot, l.state.encode())
}

func (l *log) writeSlots(ctx context.Context) error {
	l.state.settled = false
	if err := l.rescueOlderSlot(ctx); err != nil {
		return err
	}
	data := l.state.encode()
	for _, s := range l.slots() {
		if err := l.writeDurably(ctx, s.name, s.offset, data); err != nil {
			return err
		}
	}
	l.checkpoint, l.unsealed = l.state.synced, true
	return nil
}

// seal notes in the head how far the log is synced. That lets Open skip what precedes it, and tell damage in
// the last write from a torn end. That needs no sync, because the log is correct without it.
func (l *log) seal(ctx context.Context) error {
	if !l.unsealed {
		return nil
	}
	l.state.settled, l.unsealed = true, false
	newer := l.slots()[0]
	if err := l.files.note(ctx, newer.name, newer.offset, l.state.encode()); err != nil {
		return err
	}
	return l.syncLandmarks(ctx)
}

// sealSoon lets many syncs share one seal, if there is a timer.
func (l *log) sealSoon(ctx context.Context) error {
	if l.store.later == nil {
		return l.seal(ctx)
	}
	if l.unsealed && !l.sealDue {
		l.sealDue = true
		l.store.later(func() {
			_ = l.use(func() error { // the next method reports it
				l.sealDue, l.err = false, l.seal(context.Background())
				l.files.closeIdle(context.Background(), l.active().name)
				return nil
			})
		})
	}
	return nil
}

// commit saves a state that has lost segments or the end of one, and then removes those.
func (l *log) commit(ctx context.Context) error {
	if err := l.save(ctx); err != nil {
		return err
	}
	return l.tidy(ctx)
}

// tidy removes what the saved state says is left over.
func (l *log) tidy(ctx context.Context) error {
	s := &l.state
	if !s.cut && s.low == s.first && s.high == s.last {
		return nil
	}
	if s.low == 0 && s.first > 0 {
		if err := l.files.Truncate(ctx, l.head, headSize); err != nil {
			return err
		}
		if err := l.files.Sync(ctx, l.head); err != nil {
			return err
		}
	}
	if err := l.removeSegments(ctx, s.low, s.first); err != nil {
		return err
	}
	if err := l.removeSegments(ctx, max(s.low, s.last+1), s.high+1); err != nil {
		return err
	}
	if s.cut {
		if err := l.files.Truncate(ctx, l.active().name, l.active().offsetOf(s.synced)); err != nil {
			return err
		}
		if err := l.files.Sync(ctx, l.active().name); err != nil {
			return err
		}
	}
	s.low, s.high, s.cut = s.first, s.last, false
	return l.save(ctx)
}

// removeSegments deletes the files from one number up to before another, apart from the head.
func (l *log) removeSegments(ctx context.Context, from, to uint64) error {
	for number := max(from, 1); number < to; number++ {
		if err := l.files.Remove(ctx, segmentName(l.prefix, number)); err != nil {
			return err
		}
	}
	return nil
}

// removeAllSegments includes the one after the last, which a crash can leave before the state mentions it.
func (l *log) removeAllSegments(ctx context.Context) error {
	return l.removeSegments(ctx, l.state.low, l.state.high+2)
}

// sweep deletes the segments of a log whose head doesn't say which there are.
func (l *log) sweep(ctx context.Context) error {
	names, err := l.files.list(ctx)
	for _, name := range names {
		if _, suffix, ok := parseName(name); err == nil && ok && suffix != headSuffix && suffix != brokerSuffix {
			err = l.files.Remove(ctx, name)
		}
	}
	return err
}

func (l *log) drop(ctx context.Context, seen bool) error {
	s, found, err := l.load(ctx)
	l.state = s
	if err == nil && found == headUnsettled && l.state.high > 0 {
		err = l.restoreSlots(ctx)
	}
	if err == nil && l.state.id != 0 && l.state.high > 0 { // otherwise the id and the batches go in one step
		l.state.id = 0
		err = l.save(ctx)
	}
	if err == nil {
		err = l.files.removeLeftovers(ctx)
	}
	if err == nil {
		err = l.clear(ctx, found, seen)
	}
	if err != nil {
		return err
	}
	return l.files.Remove(ctx, l.head)
}

// clear deletes all files of the log but the head.
func (l *log) clear(ctx context.Context, found headCondition, seen bool) error {
	switch {
	case seen && found == headMissing, found == headUnreadable:
		return l.sweep(ctx)
	case found == headMissing:
		return nil
	}
	if err := l.removeAllSegments(ctx); err != nil {
		return err
	}
	if err := l.removeSnapshots(ctx, anySnapshot); err != nil {
		return err
	}
	if l.state.hasRecords {
		if err := l.files.Remove(ctx, l.timesName()); err != nil {
			return err
		}
		if err := l.files.removeIfPresent(ctx, l.undecidedName()); err != nil {
			return err
		}
	}
	return l.files.Remove(ctx, l.stateName())
}
