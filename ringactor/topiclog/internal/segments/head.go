package segments

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
)

// The head file begins with two slots for the state. Only one of them is changed at a time, and always the newer one
// first. So a crash leaves at least one intact, and once a change is complete, damage to either loses nothing.
const olderSlot, newerSlot = 0, slotSize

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
func (l *log) load(ctx context.Context) (headCondition, error) {
	data := make([]byte, headSize)
	if _, err := l.files.readAt(ctx, l.head, 0, data); errors.Is(err, fs.ErrNotExist) {
		return headMissing, nil
	} else if err != nil {
		return 0, err
	}
	older, hasOlder := decodeState(data[olderSlot:])
	newer, hasNewer := decodeState(data[newerSlot:])
	switch magic := string(anyHeadMagic.Find(data)); {
	case hasNewer && hasOlder && newer.settled:
		l.state = newer
		return headSettled, nil
	case hasNewer:
		l.state = newer
	case hasOlder:
		l.state = older
	case magic != "" && magic != headMagic:
		return 0, fmt.Errorf("%s has the format %s, and this program knows only %s: run the newer version that has written it",
			l.volume.describe(l.head), magic, headMagic)
	case string(data[:len(brokerMagic)]) == brokerMagic:
		return 0, brokersFile(l.volume.describe(l.head))
	default:
		return headUnreadable, nil
	}
	return headUnsettled, nil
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

// save makes the state durable.
func (l *log) save(ctx context.Context) error {
	l.state.settled = false
	data := l.state.encode()
	for _, slot := range []int64{newerSlot, olderSlot} {
		if err := l.files.Write(ctx, l.head, slot, data); err != nil {
			return err
		}
		if err := l.files.Sync(ctx, l.head); err != nil {
			return err
		}
	}
	l.checkpoint, l.unsealed = l.state.synced, true
	return nil
}

// seal notes in the head how far the log is synced. That lets Open skip what precedes it, and tell damage in
// the last write from a torn end. A seal needs no sync, because the log is correct without it.
func (l *log) seal(ctx context.Context) error {
	if !l.unsealed {
		return nil
	}
	l.state.settled, l.unsealed = true, false
	return l.files.note(ctx, l.head, newerSlot, l.state.encode())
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

func (l *log) drop(ctx context.Context, headless bool) error {
	found, err := l.load(ctx)
	if err == nil && found == headUnsettled && l.state.high > 0 {
		err = l.save(ctx)
	}
	if err == nil && l.state.id != 0 && l.state.high > 0 { // otherwise the id and the batches go in one step
		l.state.id = 0
		err = l.save(ctx)
	}
	if err == nil {
		err = l.clear(ctx, found, headless)
	}
	if err != nil {
		return err
	}
	return l.files.Remove(ctx, l.head)
}

// clear deletes all files of the log but the head.
func (l *log) clear(ctx context.Context, found headCondition, headless bool) error {
	switch {
	case headless || found == headUnreadable:
		return l.sweep(ctx)
	case found == headMissing:
		return nil
	}
	return l.removeAllSegments(ctx)
}
