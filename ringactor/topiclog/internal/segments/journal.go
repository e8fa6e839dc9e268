package segments

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

// unpinned is the pin of a member whose first base record isn't stored yet.
const unpinned = -1

// checksPerLap is how often the journal looks at all its members, which would cost too much for each commit.
const checksPerLap = 64

// SmallWrite is the size up to which writes to real files may use the journal.
const SmallWrite = 32 << 10

// ErrJournalBusy means that the journal takes no records for now, although nothing is wrong with the disk. Like any
// error of the journal, it fails no append: the log leaves the journal, and syncs its own segment.
var ErrJournalBusy = errors.New("the journal has no room")

// journalOptions has the sizes and thresholds of a journal. Simulations use tiny ones.
type journalOptions struct {
	// size is the ring's length in bytes at first, and maxSize the most that it grows to. A disk that allows less than
	// minSize gets no journal.
	size, minSize, maxSize int64
	// A ring of up to keptBytes is read into memory for its replay.
	keptBytes int64
	// Commits begin at multiples of block, so that a torn one can't harm its neighbours.
	block int64
	// smallWrite is the most bytes of frames that one record contains. A log syncs a larger write itself.
	smallWrite int
	// minConcurrent is how many logs have to be storing small writes at the same time before sharing saves a sync.
	minConcurrent int
	// A write is rare if the log's previous one is more than 1/minWritesPerLap of the ring ago. Each member syncs its own
	// segment every half ring, so a log that keeps writing so rarely would only add a record to that sync.
	minWritesPerLap int64
	// The ring grows until most logs write writesPerLap times in a lap. It is reviewed after reviewEvery small writes.
	writesPerLap int64
	reviewEvery  int
	// backoff is how many requests to join are ignored before a new file is created, after the last one was retired or
	// couldn't be created. It is a count, and no time.
	backoff int
}

// taskRunner is how the callers of a journal run and wait for each other: as goroutines, or as the tasks of a
// simulation.
type taskRunner interface {
	newLatch() latch
	// each calls f with the numbers below n, perhaps with several at once.
	each(n int, f func(int))
	// yield lets the callers run that are ready, so that their records get into the next commit.
	yield()
}

// latch is a signal that opens once, and stays open. Like a system call, a wait goes on when its context is cancelled.
// It fails only if a simulated process has ended.
type latch interface {
	wait(ctx context.Context) error
	open()
}

// journalPhase is the state of the journal's file. Only an active journal takes members and records.
//
//	unread ──▶ absent ──▶ creating ──▶ active ──▶ retired ──▶ absent
//
// A file that an earlier process has left is retired as soon as it is read. A failed creation leads back to absent.
type journalPhase int

const (
	journalUnread   journalPhase = iota // an earlier process may have left a file
	journalAbsent                       // no log relies on a file
	journalCreating                     // one log creates the file, and the others wait for it
	journalActive
	journalRetired // the file is never written again, and is removed after its last member has left
)

// journal lets the small writes of all logs in a folder share their syncs, by group commit. A log writes its frames to
// its own segment without a sync, and stores a copy here as a record. The file is a ring of commits, which is read only
// for a replay, after a crash or the failure of a log.
//
// A log that relies on the journal is a member. A base record says that the member's segment is synced up to that
// record, so a replay needs nothing older. The invariant is that the ring contains each member's latest base record and
// all commits since. So if a replay doesn't find them, it knows that the log may have lost acknowledged events.
//
// Take a ring of 1,000 bytes (journal_ring.go changes that size), and a member whose base record is in the commit at
// 200, which is its pin. Positions count on through all laps, so 1,200 is the same place in the file as 200.
//   - When the head passes a point between 700 and 950, the member is reminded to sync its segment. Its next record
//     is a base record, which moves its pin. If it has none by 1,200, it is dropped (journal_roster.go).
//   - If it hasn't synced when a commit would reach beyond 1,200, that whole commit is refused with [ErrJournalBusy],
//     for all logs in it. Nobody waits for the slow member. Those logs sync their own segments, and the journal stays
//     active.
type journal struct {
	journalOptions
	taskRunner
	volume volume
	demand demand

	mu          sync.Mutex // guards the fields below and the members' pins, and is never held during I/O
	phase       journalPhase
	members     []*member
	logs        map[string]*sharing // the open ones, by prefix
	next        *commit             // collects records until it gets its turn
	turn        latch               // opens when the last turn that was asked for has ended
	backoffLeft int                 // how many more requests to join are ignored
	hasGrown    bool                // the file is larger than a new one usually is

	// roster lists the logs that have relied on the journal without being members now: those of an earlier process, and
	// those that have failed. saveRoster adds the members. mark is that of the last roster that is durable.
	roster roster
	mark   rosterMark
	// isRosterOutdated means that the stored roster may list more logs, so the file must keep their records.
	isRosterOutdated bool

	committedAt time.Duration
	isWatched   bool      // a timer will call checkIdle
	isIdle      bool      // there has been no commit for journalIdle
	toRemind    []*member // those of an idle folder that have yet to sync their segments

	// The remaining fields belong to the caller that has the turn. Callers get it one at a time, in the order of lineUp.
	copies rosterCopies
	file   files
	disk   *room.Disk
	header journalHeader
	laps   laps
	// No pin is below oldestPin. checkedAt is where the head was when the members were last looked at.
	oldestPin, checkedAt int64
	// head is the position after the last commit, counted through all laps. number counts the commits, so that a replay
	// can tell whether one is missing.
	head   int64
	number uint64
	// backlogs describes the content of a retired file by prefix, once it has been read. kept is that file if it is small.
	backlogs map[string]*backlog
	kept     []byte
	found    foundJournal
}

// member stands for a log that relies on the journal, and keeps the records that it may need from being overwritten. If
// the log is closed without leaving, as after a failure, its member stays until the file has been replayed into it.
type member struct {
	prefix string
	// owner is nil once the log is closed.
	owner JournalOwner
	// pin is the position of the commit with its latest base record, or unpinned.
	pin int64
	// spread delays its reminder by up to a quarter of the ring, so that logs that have joined together don't all sync
	// their segments at the same moment.
	spread uint8
	// isDue asks the log to sync its segment.
	isDue atomic.Bool

	// usesRoster is false for a log with the flag journaled. The roster has the listing of the others from their first
	// commit on, which has raised its number to listedIn.
	usesRoster, isListed bool
	listing, listedIn    uint64
	// isResting means that the log's own files have all of its records, and isResuming that they have all but one, which
	// waits for its commit.
	isResting, isResuming bool
	hasLeft               atomic.Bool
}

// remind asks the member's log to sync its segment, unless it has been asked already. The caller holds the journal's mu.
func (m *member) remind() {
	if m.owner != nil && !m.isDue.Swap(true) {
		m.owner.OnDue()
	}
}

func newJournal(o journalOptions, s taskRunner, v volume) *journal {
	j := &journal{journalOptions: o, taskRunner: s, volume: v, logs: map[string]*sharing{}, turn: s.newLatch()}
	j.copies.volume = v
	j.turn.open()
	j.noteSize(0)
	return j
}

func (j *journal) locked(f func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	f()
}

// lineUp queues the caller for a turn at the file. The turn starts when begin opens, and the caller must open end when
// it has finished. The caller holds mu.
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

// join adds a member, and creates the file if there is none. It returns [ErrJournalBusy] if the journal isn't active,
// as during the backoff, or while a retired file still has members.
func (j *journal) join(ctx context.Context, log *sharing, m *member, salt uint64) error {
	if err := j.provideFile(ctx, log.files.room, salt); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.phase != journalActive || j.logs[m.prefix] != log {
		return ErrJournalBusy
	}
	j.members = append(j.members, m)
	return nil
}

// retire ends all writing to the file, and asks all members to leave. It is called after a failed commit, when a log is
// closed while it is a member, and when the last log is closed. A new file can be created only after this one has lost
// its last member and is removed, and the backoff has run out. The caller holds mu.
func (j *journal) retire() {
	if j.phase != journalActive {
		return
	}
	j.phase = journalRetired
	j.backoffLeft = j.backoff
	j.toRemind = nil
	for _, m := range j.members {
		m.remind()
	}
}

func (j *journal) forget(m *member) {
	j.locked(func() { j.dropIf(func(other *member) bool { return other == m }) })
}

// release removes a member whose log has saved a state that no longer relies on the journal.
func (j *journal) release(ctx context.Context, m *member) {
	j.locked(func() {
		j.dropIf(func(other *member) bool { return other == m })
		j.remindNextIdle()
	})
	j.tidy(ctx)
}

// onOpen notes an open log. Closing the last one retires the journal. j may be nil.
func (j *journal) onOpen(log *sharing) {
	if j != nil {
		j.locked(func() { j.logs[log.files.prefix] = log })
	}
}

// onClose notes that a log is closed. If that log is still a member, the file stays for a replay. j may be nil.
func (j *journal) onClose(ctx context.Context, log *sharing) {
	if j == nil {
		return
	}
	j.locked(func() {
		if j.logs[log.files.prefix] == log {
			j.abandon(log.files.prefix)
		}
		if len(j.logs) == 0 {
			j.retire()
		}
	})
	j.tidy(ctx)
}

// abandon notes that a log is no longer open, and reports whether it needs a replay. Its member can then never move its
// pin again, and would block the ring, so the journal is retired and all other members leave. A member that rests just
// waits to be dropped. The caller holds mu.
func (j *journal) abandon(prefix string) (needsReplay bool) {
	delete(j.logs, prefix)
	for _, m := range j.members {
		if m.prefix != prefix {
			continue
		}
		if m.owner != nil && m.isListed && !m.isResting {
			j.roster.listed[rosterKey(prefix)] = m.listing
		}
		m.owner = nil
		needsReplay = needsReplay || !m.isResting
	}
	if needsReplay {
		j.retire()
	}
	return needsReplay
}
