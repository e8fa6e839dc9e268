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

// head keeps a log's state, and stores it in the slots. The other parts change the state in memory, and then call save
// if the change must be durable, or outdateSeal if a crash may undo it.
//
// A save ends the reliance on the journal, unless it is that of setJournaledFlag. Its format only ever rises.
type head struct {
	files   *logFiles
	sharing *sharing

	state
	// checkpoint is state.synced, as a slot has it durably.
	checkpoint int64
	// unsealed means that the newer slot lags behind the state.
	unsealed bool
	// hasNewEpochEnd means that the landmarks have one that may not be durable yet.
	hasNewEpochEnd bool
}

// slots returns the newer slot first.
func (hd *head) slots() [2]slot {
	if hd.isVersion2() {
		return [2]slot{{hd.files.stateName(), 0}, {hd.files.headName, olderSlot}}
	}
	return [2]slot{{hd.files.headName, newerSlot}, {hd.files.headName, olderSlot}}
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

// load reads the state, which is zero unless a slot is intact.
func (hd *head) load(ctx context.Context) (found headCondition, err error) {
	hd.state, found, err = hd.readSlots(ctx)
	return found, err
}

func (hd *head) readSlots(ctx context.Context) (s state, _ headCondition, _ error) {
	data := make([]byte, headSize)
	_, headErr := hd.files.readFile(ctx, hd.files.headName, 0, data)
	if err := unlessMissing(headErr); err != nil {
		return s, 0, err
	}
	older, hasOlder := decodeState(data[olderSlot:])
	newer, hasNewer := decodeState(data[newerSlot:])
	if !hasNewer && (!hasOlder || older.isVersion2()) { // any slot of version 1 shows that no upgrade has ended
		if _, err := hd.files.readFile(ctx, hd.files.stateName(), 0, data[newerSlot:]); unlessMissing(err) != nil {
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
			"run the newer version that has written it", hd.files.volume.describe(hd.files.headName), magic)
	case string(data[:len(brokerMagic)]) == brokerMagic:
		return s, 0, brokersFile(hd.files.volume.describe(hd.files.headName))
	case errors.Is(headErr, fs.ErrNotExist):
		return s, headMissing, nil
	}
	return s, headUnreadable, nil
}

// restoreSlots writes the loaded state to both slots, although the file of one may be missing. It doesn't count as a save:
// the only intact slot must get the bytes that it has, so that a torn write can't harm it.
func (hd *head) restoreSlots(ctx context.Context) error {
	for _, s := range hd.slots() {
		if err := hd.files.Create(ctx, s.name); err != nil {
			return err
		}
	}
	if hd.saves == 1 { // if the upgrade's last sync has failed, the disk may still have a slot of version 1 that the cache hides
		if err := hd.files.Write(ctx, hd.files.headName, newerSlot, make([]byte, slotSize)); err != nil {
			return err
		}
	}
	return hd.writeSlots(ctx)
}

// upgrade turns a log of version 1 into one of version 2, and prepares it for a format of batches. A log with records
// is always prepared for Kafka's. The same step stores a mark. Its frames stay as they are. Errors: [ErrFull].
func (hd *head) upgrade(ctx context.Context, batches batchFormat, mark rosterMark) error {
	batches = max(batches, hd.batches)
	if hd.hasRecords {
		batches = max(batches, kafkaBatches)
	}
	if hd.isVersion2() {
		if hd.batches == batches && hd.mark == mark {
			return nil
		}
		hd.batches = batches
		hd.mark = mark
		return hd.save(ctx)
	}
	next, data := hd.state, make([]byte, headSize)
	next.saves = 1
	next.settled = false
	next.batches = batches
	next.mark = mark
	copy(data, next.encode())
	err := hd.files.Create(ctx, hd.files.stateName())
	if err == nil {
		err = hd.files.writeDurably(ctx, hd.files.stateName(), 0, data[:slotSize])
	}
	if err != nil {
		return orFull(err)
	}
	hd.state = next
	hd.unsealed = true
	return hd.files.writeDurably(ctx, hd.files.headName, 0, data)
}

// create writes the head of an empty log. The file has no state that could be lost.
func (hd *head) create(ctx context.Context, empty state, found headCondition) error {
	hd.state = empty
	hd.checkpoint = 0
	if err := hd.files.Create(ctx, hd.files.headName); err != nil {
		return err
	}
	if found != headMissing {
		if err := hd.files.Truncate(ctx, hd.files.headName, 0); err != nil {
			return err
		}
	}
	data := make([]byte, headSize)
	copy(data[olderSlot:], hd.encode())
	copy(data[newerSlot:], hd.encode())
	if err := hd.files.Write(ctx, hd.files.headName, 0, data); err != nil {
		return err
	}
	hd.unsealed = true
	return hd.files.Sync(ctx, hd.files.headName)
}

// save makes the state durable, and ends the log's reliance on the journal.
func (hd *head) save(ctx context.Context) error {
	if err := hd.sharing.syncDirty(ctx); err != nil {
		return err
	}
	hd.journaled = false
	hd.isVersion3 = false
	if hd.isVersion2() {
		hd.saves++
	}
	if err := hd.writeSlots(ctx); err != nil {
		return err
	}
	hd.sharing.release(ctx)
	return nil
}

// rescueOlderSlot writes that slot if its block is bad. Until then, a torn write of the newer one would leave none.
func (hd *head) rescueOlderSlot(ctx context.Context) error {
	if !hd.files.isBad(hd.files.headName, olderSlot, slotSize) {
		return nil
	}
	return hd.files.writeDurably(ctx, hd.files.headName, olderSlot, hd.encode())
}

func (hd *head) writeSlots(ctx context.Context) error {
	hd.settled = false
	if err := hd.rescueOlderSlot(ctx); err != nil {
		return err
	}
	data := hd.encode()
	for _, s := range hd.slots() {
		if err := hd.files.writeDurably(ctx, s.name, s.offset, data); err != nil {
			return err
		}
	}
	hd.checkpoint = hd.synced
	hd.unsealed = true
	return nil
}

// seal notes in the head how far the log is synced. That lets Open skip what precedes it, and tell damage in
// the last write from a torn end. That needs no sync, because the log is correct without it.
func (hd *head) seal(ctx context.Context) error {
	if !hd.unsealed {
		return nil
	}
	hd.settled = true
	hd.unsealed = false
	newer := hd.slots()[0]
	if err := hd.files.note(ctx, newer.name, newer.offset, hd.encode()); err != nil {
		return err
	}
	return hd.syncLandmarks(ctx)
}

// noteSync notes that the frames are durable up to a tail. Open will verify them from check on.
func (hd *head) noteSync(tail, check cursor) {
	hd.syncTo(tail, check)
	hd.outdateSeal()
}

// noteSafe notes that the events below an offset were acknowledged. Only version 2 stores that.
func (hd *head) noteSafe(ctx context.Context, safe uint64) error {
	if safe <= hd.safe {
		return nil
	}
	hd.safe = safe
	isVersion2, err := hd.tryUpgrade(ctx)
	if isVersion2 {
		hd.outdateSeal()
	}
	return err
}

// outdateSeal asks for a seal after a change of the state that needn't be durable.
func (hd *head) outdateSeal() { hd.unsealed = true }

// beginCheckpoints takes the state with which the log is opened for durable.
func (hd *head) beginCheckpoints() { hd.checkpoint = hd.synced }

// checkpointEvery makes a seal durable once the log has been synced by so many bytes since the last such one.
func (hd *head) checkpointEvery(ctx context.Context, bytes int64) error {
	if hd.synced-hd.checkpoint < bytes {
		return nil
	}
	hd.checkpoint = hd.synced
	if err := hd.seal(ctx); err != nil {
		return err
	}
	return hd.files.Sync(ctx, hd.slots()[0].name)
}

// tryUpgrade reports whether the log has version 2 afterwards. It is for what the log can also do without.
func (hd *head) tryUpgrade(ctx context.Context) (bool, error) {
	if err := hd.upgrade(ctx, ordinaryBatches, hd.mark); err != nil && !errors.Is(err, ErrFull) {
		return false, err
	}
	return hd.isVersion2(), nil
}

// noteReliance is called after a record is stored, so that a replay finds one for each log that says it needs the
// journal. A marked log only notes the roster's number in its next seal.
func (hd *head) noteReliance(ctx context.Context) error {
	if !hd.isMarked() {
		return hd.setJournaledFlag(ctx)
	}
	hd.mark.number = hd.sharing.member.listedIn
	return nil
}

func (hd *head) setJournaledFlag(ctx context.Context) error {
	if hd.journaled {
		return nil
	}
	hd.saves++
	hd.journaled = true
	hd.isVersion3 = true
	return hd.writeSlots(ctx)
}

// checkSlots saves the state again if a slot is damaged or missing. The file with the log's end mustn't be missing.
func (hd *head) checkSlots(ctx context.Context, lastSegment string) error {
	data, intact := make([]byte, slotSize), true
	for _, s := range hd.slots() {
		_, err := hd.files.size(ctx, s.name)
		if err == nil {
			_, err = hd.files.readFile(ctx, s.name, s.offset, data)
		}
		if err != nil && (s.name == lastSegment || unlessMissing(err) != nil) {
			return err
		}
		_, ok := decodeState(data)
		intact = intact && ok && err == nil
	}
	if intact {
		return nil
	}
	return hd.restoreSlots(ctx)
}
