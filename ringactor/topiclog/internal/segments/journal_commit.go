package segments

import (
	"context"
	"errors"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
)

// commit is the records that share one write and one sync. They succeed or fail together.
type commit struct {
	data []byte // from package buffers
	// bases lists the members that have a base record in it, and whose pins move once it is durable.
	bases []*member
	// done opens when err is final.
	done latch
	err  error
}

// store makes a member's record durable, together with the log's trimmed start unless that is zero.
//
// The first caller that finds no open commit begins one, and queues for the file. All who come before it gets its turn
// add their records, and wait. That first caller then writes and syncs for all, even if its own context is cancelled,
// and all get the same result.
func (j *journal) store(ctx context.Context, m *member, r *journalRecord, trimmed cursor) error {
	j.mu.Lock()
	owner := m.owner
	if j.phase != journalActive || owner == nil {
		j.mu.Unlock()
		return ErrJournalBusy
	}
	var begin latch
	if j.next == nil {
		j.next = &commit{data: buffers.Get(int(j.block))[:commitHeaderSize], err: ErrJournalBusy}
		begin, j.next.done = j.lineUp()
	}
	c := j.next
	c.data = r.appendTo(buffers.Grow(c.data, len(r.frames)+int(j.block))) // with room for the rest, and for the padding
	if trimmed != (cursor{}) {
		c.data = r.appendTrim(c.data, trimmed)
	}
	if r.isBase {
		c.bases = append(c.bases, m)
	}
	j.mu.Unlock()

	// Another caller writes this commit.
	if begin == nil {
		if err := c.done.wait(ctx); err != nil {
			return err
		}
		return c.err
	}
	defer c.done.open()
	if err := begin.wait(ctx); err != nil {
		return err
	}
	j.yield()
	c.err = j.write(context.WithoutCancel(ctx), c, owner.Clock())
	if c.err == nil {
		owner.OnCommit()
	}
	return c.err
}

// write stores a commit, moves the pins of its base records, and reminds the members whose pins are getting old. An
// error of the disk retires the journal, because after a failed sync nobody knows what the file contains. The caller
// has the turn.
func (j *journal) write(ctx context.Context, c *commit, clock JournalClock) error {
	at, err := j.writeAtHead(ctx, c)
	size := int64(len(c.data))
	buffers.Put(c.data)
	if errors.Is(err, ErrJournalBusy) {
		return err
	}
	if err == nil {
		err = j.listJoiners(ctx, c)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if err != nil {
		j.retire()
		return err
	}
	j.head = at + size
	j.hasGrown = j.header.size > j.size
	j.noteCommit(clock)
	for _, m := range c.bases {
		m.pin = at
		m.isResuming = false
		m.isDue.Store(false)
	}
	if j.phase == journalRetired || j.head >= j.checkedAt+j.laps.lengthFor(j.oldestPin)/checksPerLap {
		j.checkMembers()
	}
	return nil
}

// writeAtHead closes a commit to further records, writes it, and returns its position. Errors: [ErrJournalBusy].
func (j *journal) writeAtHead(ctx context.Context, c *commit) (at int64, _ error) {
	var isActive bool
	j.locked(func() {
		j.next = nil
		isActive = j.phase == journalActive
	})
	if !isActive {
		return 0, ErrJournalBusy
	}
	if err := j.grow(ctx); err != nil {
		return 0, err
	}
	size := j.header.padded(len(c.data))
	at, ok := j.place(size)
	if !ok {
		if err := j.makeRoom(ctx, size); err != nil {
			return 0, err
		}
		at, ok = j.place(size)
	}
	if !ok {
		return 0, ErrJournalBusy
	}
	if at == j.laps.start {
		if err := j.beginLap(ctx); err != nil {
			return 0, err
		}
	}
	j.number++
	c.data = j.header.sealCommit(c.data, j.number)
	return at, j.writeDurably(ctx, j.header.block+at-j.laps.start, c.data)
}

// beginLap gives back the part of the file that neither this lap nor the last one uses.
func (j *journal) beginLap(ctx context.Context) error {
	j.file.uncache(ctx, journalName, 0, 0) // Linux would write a large page of the previous lap as a whole for each small commit
	if j.laps.length < j.laps.previous {
		j.noteSize(j.laps.length)
	}
	if used := max(j.laps.length, j.laps.previous); used < j.header.size {
		return j.resize(ctx, used)
	}
	return nil
}

// nextPlace returns the position for a commit, and the laps that go with it. A commit never wraps: if it doesn't fit
// before the end of the lap, it begins the next one.
func (j *journal) nextPlace(size int64) (at int64, _ laps) {
	if j.head+size <= j.laps.start+j.laps.length {
		return j.head, j.laps
	}
	l := j.laps.next(j.nextLength())
	return l.start, l
}

// place takes the position for a commit. ok is false if the commit is larger than the ring, or would overwrite a
// member's base record.
func (j *journal) place(size int64) (at int64, ok bool) {
	at, l := j.nextPlace(size)
	j.mu.Lock()
	defer j.mu.Unlock()
	if !l.keeps(j.oldestPin, at+size) {
		j.checkMembers()
	}
	if size <= l.length && l.keeps(j.oldestPin, at+size) {
		j.laps = l
		return at, true
	}
	for _, m := range j.members {
		if m.pin != unpinned && !m.isResting && !l.keeps(m.pin, at+size) {
			m.remind()
		}
	}
	return 0, false
}

// checkMembers reminds the members whose pins are old, and finds the oldest. The caller has the turn, and holds mu.
func (j *journal) checkMembers() {
	j.checkedAt = j.head
	j.oldestPin = j.head
	for _, m := range j.members {
		isOld := false
		if m.pin != unpinned {
			length := j.laps.lengthFor(m.pin)
			isOld = j.head-m.pin > length/2+length/4*int64(m.spread)/256
			j.oldestPin = min(j.oldestPin, m.pin)
		}
		if isOld && !m.isResting || j.phase == journalRetired {
			m.remind()
		}
	}
}
