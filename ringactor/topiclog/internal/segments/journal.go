package segments

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

const (
	// A journal takes at most one part in diskShare of its disk, and one in roomShare of the room for appends.
	diskShare, roomShare = 64, 4
	// A disk on which it would have less than one part in minShare of its usual size gets none.
	minShare = 16
	unpinned = -1
)

// SmallWrite is the size up to which writes to real files may use the journal.
const SmallWrite = 32 << 10

// ErrJournalBusy means that the journal takes no records for now, although nothing is wrong with the disk.
var ErrJournalBusy = errors.New("the journal has no room")

type journalOptions struct {
	// size is the ring's length in bytes. Commits begin at multiples of block, so that a torn one can't harm its neighbours.
	size, block int64
	// smallWrite is the most that one record contains.
	smallWrite int
	// crowd is how many logs have to sync at the same time before sharing saves a sync.
	minConcurrent int
	// A log counts the writes for which the journal pays, minus those for which it doesn't. It joins when that credit
	// reaches joinAt, which raises the credit to maxCredit, and it leaves when the credit is used up.
	joinAt, maxCredit int
	// A write counts as paying only if the log has written before within one part in often of the ring. Each member
	// syncs its own segment every half ring, so a log that writes more rarely would only add a record to that sync.
	minWritesPerLap int64
	// backoff is how many requests for a journal are ignored after a failure.
	backoff int
}

// scheduler is how the callers of a journal wait for each other: as goroutines, or as the tasks of a simulation.
type taskRunner interface {
	newLatch() latch
	// each calls f with the numbers below n, perhaps with several at once.
	each(n int, f func(int))
	// yield lets the callers run that are ready, so that their records get into the next commit.
	yield()
}

// latch opens once. Like a system call, a wait outlasts its context. It fails only if a simulated process has ended.
type latch interface {
	wait(ctx context.Context) error
	open()
}

type journalPhase int

const (
	journalUnread   journalPhase = iota // an earlier process may have left a file
	journalAbsent                       // no log relies on a file
	journalCreating                     // logs don't wait for that
	journalActive
	journalRetired // the file is never written again, and is removed after its last member has left
)

// journal lets the small writes of all logs in a folder share their syncs. It is a ring of commits, which only a replay reads.
//
// A log whose state says that it relies on the journal is a member. The ring always contains a member's latest base record and
// all commits since. So if a replay doesn't find them, it knows that the log may have lost acknowledged events.
type journal struct {
	journalOptions
	taskRunner
	volume volume
	// syncing counts the logs that are syncing a small write, with the journal or without it.
	syncing atomic.Int32
	// offered is how far the ring would have advanced if all small writes had used it. ring is the size of the last ring.
	offered, ring atomic.Int64

	mu          sync.Mutex // guards the fields below and the members' pins, and is never held during I/O
	phase       journalPhase
	members     []*member
	logs        map[string]*log // the open ones, by prefix
	next        *commit         // collects records until it gets its turn
	turn        latch           // opens when the last turn that was asked for has ended
	backoffLeft int             // what is left of the backoff

	// Callers use the file one at a time, in the order of lineUp. Only the present one touches the remaining fields.
	file   files
	header journalHeader
	// head counts the bytes of the ring that were used, through all laps, and number the commits.
	head   int64
	number uint64
	// backlogs has the content of a retired file by prefix, once it has been read.
	backlogs map[string]*backlog
}

// member keeps the records that a log may need from being overwritten. It outlives a log that fails, until the replay.
type member struct {
	prefix string
	// owner is nil once the log is closed.
	owner JournalOwner
	// pin is the head at the commit with its latest base record.
	pin int64
	// spread keeps logs that have joined together from syncing their segments together.
	spread uint8
	// isDue asks the log to sync its segment, and to write a new base record.
	isDue atomic.Bool
}

func (m *member) remind() {
	if m.owner != nil && !m.isDue.Swap(true) {
		m.owner.OnDue()
	}
}

// commit is the records that share a sync.
type commit struct {
	data  *[]byte // from buffers
	bases []*member
	done  latch
	err   error
}

func newJournal(o journalOptions, s taskRunner, v volume) *journal {
	j := &journal{journalOptions: o, taskRunner: s, volume: v, logs: map[string]*log{}, turn: s.newLatch()}
	j.turn.open()
	j.ring.Store(o.size)
	return j
}

func (j *journal) locked(f func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	f()
}

// lineUp asks for a turn, which begins when one latch opens, and ends by opening the other. The caller holds mu.
func (j *journal) lineUp() (begin, end latch) {
	begin = j.turn
	j.turn = j.newLatch()
	return begin, j.turn
}

// inTurn runs work with the file to itself. Other logs depend on that work, so the caller can't cancel it.
func (j *journal) inTurn(ctx context.Context, work func(context.Context) error) error {
	var begin, end latch
	j.locked(func() { begin, end = j.lineUp() })
	defer end.open()
	if err := begin.wait(ctx); err != nil {
		return err
	}
	return work(context.WithoutCancel(ctx))
}

// join adds a member, and creates the file if there is none.
func (j *journal) join(ctx context.Context, l *log, m *member) error {
	if size := j.sizeOn(l.room); size > 0 && j.beginCreating() {
		h := journalHeader{l.store.salt(l.state.id), size, j.block}
		if err := j.inTurn(ctx, func(ctx context.Context) error { return j.create(ctx, l.room, h) }); err != nil {
			return err
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.phase != journalActive || j.logs[l.prefix] != l {
		return ErrJournalBusy
	}
	j.members = append(j.members, m)
	return nil
}

// sizeOn returns 0 if a disk has no room for a journal.
func (j *journal) sizeOn(disk *room.Disk) int64 {
	if disk == nil {
		return j.size
	}
	size, s := j.size, disk.State()
	if s.Size > 0 {
		size = min(size, s.Size/diskShare, s.Room/roomShare)
	}
	if s.Full || size < j.size/minShare {
		return 0
	}
	return size - size%j.block
}

func (j *journal) beginCreating() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.phase != journalAbsent {
		return false
	}
	if j.backoffLeft > 0 {
		j.backoffLeft--
		return false
	}
	j.phase = journalCreating
	return true
}

func (j *journal) create(ctx context.Context, disk *room.Disk, h journalHeader) error {
	err := ErrJournalBusy
	if disk.Spare(int(h.size)) {
		defer disk.Done(int(h.size))
		err = j.allocate(ctx, h)
	}
	if err != nil {
		j.locked(func() { j.backoffLeft = j.backoff })
		j.remove(ctx)
		return fmt.Errorf("create %s: %w", j.volume.describe(journalName), err)
	}
	j.header = h
	j.ring.Store(h.size)
	j.head, j.number = 0, 0
	j.locked(func() { j.phase = journalActive })
	return nil
}

// allocate writes the whole file, so that a commit needs no room and changes none of the file system's own data.
func (j *journal) allocate(ctx context.Context, h journalHeader) error {
	if err := j.openFile(ctx); err != nil {
		return err
	}
	if err := j.file.Remove(ctx, journalName); err != nil {
		return err
	}
	if err := j.file.Create(ctx, journalName); err != nil {
		return err
	}
	zeros := make([]byte, min(h.size, copyBytes))
	for at := int64(0); at < h.size; at += copyBytes {
		if err := j.file.Write(ctx, journalName, h.block+at, zeros[:min(copyBytes, h.size-at)]); err != nil {
			return err
		}
	}
	return j.writeDurably(ctx, 0, h.encode())
}

func (j *journal) openFile(ctx context.Context) (err error) {
	if j.file == nil {
		j.file, err = j.volume.claim(ctx, journalName)
	}
	return err
}

func (j *journal) closeFile() {
	if j.file != nil {
		_ = j.file.close() // all that matters is synced
		j.file = nil
	}
}

func (j *journal) writeDurably(ctx context.Context, offset int64, data []byte) error {
	if err := j.file.Write(ctx, journalName, offset, data); err != nil {
		return err
	}
	return j.file.Sync(ctx, journalName)
}

// store makes a member's record durable, and its trim unless that is zero. The first caller of each commit writes it for all.
func (j *journal) store(ctx context.Context, m *member, r *journalRecord, trimmed cursor) error {
	j.mu.Lock()
	owner := m.owner
	if j.phase != journalActive || owner == nil {
		j.mu.Unlock()
		return ErrJournalBusy
	}
	var begin latch
	if j.next == nil {
		j.next = &commit{data: buffers.Get().(*[]byte), err: ErrJournalBusy}
		*j.next.data = append((*j.next.data)[:0], make([]byte, commitHeaderSize)...)
		begin, j.next.done = j.lineUp()
	}
	c := j.next
	*c.data = r.appendTo(*c.data)
	if trimmed != (cursor{}) {
		*c.data = r.appendTrim(*c.data, trimmed)
	}
	if r.isBase {
		c.bases = append(c.bases, m)
	}
	j.mu.Unlock()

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
	c.err = j.write(context.WithoutCancel(ctx), c)
	if c.err == nil {
		owner.OnCommit()
	}
	return c.err
}

func (j *journal) write(ctx context.Context, c *commit) error {
	at, ok := j.place(c)
	defer buffers.Put(c.data)
	if !ok {
		return ErrJournalBusy
	}
	h := j.header
	if at%h.size == 0 { // Linux would write a large page of the previous lap as a whole for each small commit
		j.file.uncache(ctx, journalName, 0, 0)
	}
	j.number++
	*c.data = h.sealCommit(*c.data, j.number)
	err := j.writeDurably(ctx, h.block+at%h.size, *c.data)

	j.mu.Lock()
	defer j.mu.Unlock()
	if err != nil {
		j.retire()
		return err
	}
	j.head = at + int64(len(*c.data))
	for _, m := range c.bases {
		m.pin = at
		m.isDue.Store(false)
	}
	for _, m := range j.members {
		isOld := m.pin != unpinned && j.head-m.pin > h.size/2+h.size/4*int64(m.spread)/256
		if isOld || j.phase == journalRetired {
			m.remind()
		}
	}
	return nil
}

// place closes a commit, and returns where it goes, unless it would overwrite records that are still needed.
func (j *journal) place(c *commit) (at int64, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.next = nil
	ring, size := j.header.size, j.header.padded(len(*c.data))
	at = j.head
	if left := ring - at%ring; size > left {
		at += left
	}
	ok = j.phase == journalActive && size <= ring
	for _, m := range j.members {
		if m.pin != unpinned && at+size > m.pin+ring {
			m.remind()
			ok = false
		}
	}
	return at, ok
}

// retire ends the use of the file, and asks all members to leave. The caller holds mu.
func (j *journal) retire() {
	if j.phase != journalActive {
		return
	}
	j.phase = journalRetired
	j.backoffLeft = j.backoff
	for _, m := range j.members {
		m.remind()
	}
}

func (j *journal) forget(m *member) {
	j.locked(func() { j.members = slices.DeleteFunc(j.members, func(other *member) bool { return other == m }) })
}

// release is called when a log's files no longer rely on the journal.
func (j *journal) release(ctx context.Context, m *member) {
	j.forget(m)
	j.tidy(ctx)
}

// onOpen notes an open log. The file stays as long as there is one. j may be nil.
func (j *journal) onOpen(l *log) {
	if j != nil {
		j.locked(func() { j.logs[l.prefix] = l })
	}
}

// onClose keeps the file for a replay if the log is still a member. j may be nil.
func (j *journal) onClose(ctx context.Context, l *log) {
	if j == nil {
		return
	}
	j.locked(func() {
		if j.logs[l.prefix] == l {
			j.abandon(l.prefix)
		}
		if len(j.logs) == 0 {
			j.retire()
		}
	})
	j.tidy(ctx)
}

// abandon notes that a log is no longer open, and returns its member, or nil. The caller holds mu.
func (j *journal) abandon(prefix string) *member {
	delete(j.logs, prefix)
	for _, m := range j.members {
		if m.prefix == prefix {
			m.owner = nil
			j.retire()
			return m
		}
	}
	return nil
}

// needs reports whether the file has to stay, and whether it may stay open.
func (j *journal) needs() (file, descriptor bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	inUse := j.phase != journalRetired
	return inUse || len(j.members) > 0, inUse || len(j.logs) > 0
}

// tidy removes or closes a retired file, as far as it isn't needed.
func (j *journal) tidy(ctx context.Context) {
	if file, descriptor := j.needs(); file && descriptor {
		return
	}
	_ = j.inTurn(ctx, func(ctx context.Context) error { // the next process does it otherwise
		switch file, descriptor := j.needs(); {
		case !file:
			j.remove(ctx)
		case !descriptor:
			j.closeFile()
		}
		return nil
	})
}

func (j *journal) remove(ctx context.Context) {
	if j.openFile(ctx) == nil {
		_ = j.file.Remove(ctx, journalName) // a file that stays is harmless, because no state names its records
	}
	j.closeFile()
	j.backlogs = nil
	j.locked(func() { j.phase = journalAbsent })
}
