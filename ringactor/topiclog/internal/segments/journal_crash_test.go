package segments

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// process gives a test disk a journal. Its callers never overlap.
type process struct {
	*testDisk
	slot atomic.Value
}

func (p *process) JournalSlot() *atomic.Value { return &p.slot }

func (p *process) AwaitJournal(_ context.Context, holds func() bool) error {
	if !holds() {
		panic("a lone caller waits for the journal")
	}
	return nil
}

// boot returns the storage of a new process. Its seals are never due.
func (d *testDisk) boot() *store {
	p := &process{testDisk: d}
	s := OnDisk(func(topic.Host) storage.Disk { return p }).(*store)
	s.later = func(time.Duration, func()) {}
	return s
}

// fork is clone, but keeps apart what is synced.
func (d *testDisk) fork(seed int) *testDisk {
	c := newTestDisk(d.loss, uint64(seed))
	for name, f := range d.files {
		c.files[name] = &testFile{visible: slices.Clone(f.visible), synced: slices.Clone(f.synced), changes: slices.Clone(f.changes)}
	}
	return c
}

type tally struct {
	reminders, commits, refusals atomic.Int64
	// others is the number of further logs that a test writes at the same time.
	others int
	// lacksRoster stands for a cluster that is being upgraded, whose logs use the flag in their states.
	lacksRoster bool

	// The clock stands still between the calls of passTime.
	now    time.Duration
	timers []func()
}

func (o *tally) MayUseRoster() bool              { return !o.lacksRoster }
func (o *tally) Clock() JournalClock             { return o }
func (o *tally) Now() time.Duration              { return o.now }
func (o *tally) After(_ time.Duration, f func()) { o.timers = append(o.timers, f) }

// passTime lets the folder become idle, and gives each log the call of Settle that a reminder would cause.
func (o *tally) passTime(ctx context.Context, logs []*log) error {
	o.now += journalIdle
	timers := o.timers
	o.timers = nil
	for _, f := range timers {
		f()
	}
	for range len(logs) { // in whichever order they are reminded
		for _, l := range logs {
			if _, err := l.Settle(ctx, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *tally) SmallAppends() int { return o.others + 1 }
func (o *tally) OnDue()            { o.reminders.Add(1) }
func (o *tally) OnCommit()         { o.commits.Add(1) }
func (o *tally) OnRefusal(error)   { o.refusals.Add(1) }

// promised is what a log must contain. Its id is 0 if it doesn't exist.
type promised struct {
	id     topic.ID
	start  uint64
	events []string
}

func (p promised) equal(o promised) bool {
	return p.id == o.id && p.start == o.start && slices.Equal(p.events, o.events)
}

// crashRun changes three logs at random. The last is the only one of its topic, which is deleted now and then.
type crashRun struct {
	t     *testing.T
	what  string
	disk  *testDisk
	store *store
	owner *tally
	logs  [3]*log
	// While a change is under way, a log may be as it was before, or as it will be after.
	before, after [3]promised
	lastID        topic.ID
	laps          int64
	// upgradeAt is the step from which the logs may use the roster.
	upgradeAt int
	// tune changes the options of each new process, unless it is nil.
	tune func(*store)
}

func (r *crashRun) key(i int) topic.Key {
	return topic.Key{Topic: []string{"orders", "scratch"}[i/2], TopicID: "ab", Partition: uint32(i)}
}

// open checks a log against the promises.
func (r *crashRun) open(i int) error {
	r.lastID++
	opened, err := r.store.Open(r.t.Context(), topic.Host{}, r.key(i), r.lastID)
	if err != nil {
		return err
	}
	l := opened.(*log)
	l.Attach(nil)
	l.UseJournal(r.owner)
	left := r.disk.left
	r.disk.left = -1
	start, end := l.Bounds()
	got := promised{id: l.ID(), start: start.Offset}
	for offset := start.Offset; offset < end.Offset; {
		batches, err := l.Read(r.t.Context(), offset, 1<<20)
		if err != nil {
			r.t.Fatalf("%s: log %d: %v", r.what, i, err)
		}
		for _, b := range batches {
			got.events = append(got.events, string(b.Events[0]))
			offset++
		}
	}
	r.disk.left = left
	isNew := r.after[i].id == 0 && got.id > r.before[i].id && end.Offset == 0
	if !isNew && !got.equal(r.before[i]) && !got.equal(r.after[i]) {
		r.t.Fatalf("%s: log %d has %.5v, want %.5v or %.5v", r.what, i, got, r.before[i], r.after[i])
	}
	r.logs[i] = l
	r.before[i], r.after[i] = got, got
	return nil
}

func (r *crashRun) openAll() error {
	for i := range r.logs {
		if err := r.open(i); err != nil {
			return err
		}
	}
	return nil
}

func (r *crashRun) restart() {
	r.disk.crash()
	r.owner.timers = nil
	r.store = r.disk.boot()
	r.store.journal.size = 2 << 10
	r.store.journal.maxSize = 2 << 10 // journal_ring_test.go has rings that change
	if r.tune != nil {
		r.tune(r.store)
	}
	r.store.lingerBytes = 1500 // some trims linger, and others remove their frames
}

func (r *crashRun) change(step int, random *rand.Rand, i int) error {
	ctx, l, p := r.t.Context(), r.logs[i], &r.after[i]
	count, size := len(p.events), 10+random.IntN(250)
	switch {
	case step%11 == 10 && count > 2:
		p.events = p.events[:count-2]
		return l.TruncateEnd(ctx, topic.Position{Epoch: 1, Offset: p.start + uint64(count-2)})
	case step%23 == 22:
		return l.RemoveLingering(ctx)
	case step%7 == 6 && count > 1:
		p.events = p.events[count/2:]
		p.start += uint64(count / 2)
		return l.TruncateStart(ctx, topic.Position{Epoch: 1, Offset: p.start})
	case step%13 == 12:
		size = 1500
	}
	event := fmt.Sprint(step, strings.Repeat(".", size))
	p.events = append(slices.Clip(p.events), event)
	if err := l.Append(ctx, []storage.Batch{{Epoch: 1, Offset: p.start + uint64(count), Time: 1, Events: [][]byte{[]byte(event)}}}); err != nil {
		return err
	}
	return l.Sync(ctx)
}

func (r *crashRun) step(step int, random *rand.Rand) error {
	ctx := r.t.Context()
	if step%30 == 29 {
		r.after[2] = promised{}
		_ = r.logs[2].Close()
		if err := r.store.Drop(ctx, topic.Host{}, r.key(2)); err != nil {
			return err
		}
		r.before[2] = promised{}
		return r.open(2)
	}
	if step == 47 {
		return r.owner.passTime(ctx, r.logs[:])
	}
	if step == r.upgradeAt {
		r.owner.lacksRoster = false
	}
	i := random.IntN(4) % 3
	if err := r.change(step, random, i); err != nil {
		return err
	}
	r.before[i] = r.after[i]
	r.laps = max(r.laps, r.logs[i].sharing.journal.head/r.store.journal.size)
	_, err := r.logs[random.IntN(3)].Settle(ctx, 0) // often too late, so that the journal fills up
	return err
}

// cutReplay cuts the power at each call of the next start, on copies of the disk.
func (r *crashRun) cutReplay() {
	for calls := 0; ; calls++ {
		c := *r
		c.what = fmt.Sprintf("%s, and after %d of the replay", r.what, calls)
		c.disk = r.disk.fork(calls)
		c.store = c.disk.boot()
		c.disk.left = calls
		err := c.openAll()
		c.restart()
		must(r.t, c.openAll())
		if err == nil {
			return
		}
	}
}

// runUntilCut lets the disk fail after some calls, and goes on for a few steps after recovery. It reports whether it got that far.
func runUntilCut(t *testing.T, l loss, calls int, recovery func(*crashRun)) (wasCut bool) {
	r := &crashRun{t: t, what: fmt.Sprintf("after %d calls", calls), disk: newTestDisk(l, uint64(calls))}
	r.owner, r.upgradeAt = &tally{lacksRoster: true}, 20
	r.restart()
	must(t, r.openAll())
	r.disk.left = calls
	random := rand.New(rand.NewPCG(uint64(l), 1))
	for step, steps := 0, 85; step < steps; step++ {
		err := r.step(step, random)
		if r.disk.left != -2 {
			must(t, err)
			continue
		}
		wasCut = true
		steps = step + 1 + calls%12
		recovery(r)
		must(t, r.openAll())
	}
	r.disk.loss = lost
	r.restart()
	must(t, r.openAll())
	if !wasCut && (r.laps < 3 || r.owner.reminders.Load() == 0) {
		t.Errorf("the journal has wrapped %d times, with %d reminders", r.laps, r.owner.reminders.Load())
	}
	return wasCut
}

func TestPowerCutAtEveryCallWithAJournal(t *testing.T) {
	for l := await.ScaleLong(anyOfThem, lost); l <= anyOfThem; l++ {
		t.Run(l.String(), func(t *testing.T) {
			stride := 10
			if l == anyOfThem {
				stride = await.ScaleLong(100, 1)
			}
			calls := 0
			for runUntilCut(t, l, calls, func(r *crashRun) {
				r.restart()
				if calls%stride == 0 {
					r.cutReplay()
				}
			}) {
				calls++
			}
			t.Logf("%d calls", calls)
		})
	}
}

// The process goes on, and its cache shows bytes that a failed sync has dropped.
func TestFailureOfEveryCallWithAJournal(t *testing.T) {
	calls := 0
	for runUntilCut(t, anyOfThem, calls, func(r *crashRun) {
		r.disk.left = -1
		for _, l := range r.logs[:calls%4] {
			_ = l.Close()
		}
	}) {
		calls += await.ScaleLong(3, 1)
	}
}
