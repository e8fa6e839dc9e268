package segments

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// The ring of resizeRun wants up to 8 KiB while three logs take turns with large events, and 1 KiB for one log with small ones.
const smallRing, largeRing = 1 << 10, 8 << 10

// resizeRun is a crashRun whose load rises and falls.
type resizeRun struct {
	crashRun
	// sizes has each size that the journal's file has had in turn.
	sizes []int64
}

func newResizeRun(t *testing.T, l loss, calls int) *resizeRun {
	r := &resizeRun{crashRun: crashRun{t: t, owner: &tally{}, disk: newTestDisk(l, uint64(calls))}}
	r.what = fmt.Sprintf("after %d calls", calls)
	r.tune = func(s *store) {
		s.segmentBytes = 1 << 20 // a new segment would end the membership
		s.journal.size = smallRing
		s.journal.maxSize = largeRing
		s.journal.keptBytes = smallRing
		s.journal.writesPerLap = 2
		s.journal.reviewEvery = 4
	}
	r.restart()
	must(t, r.openAll())
	return r
}

const resizeSteps, busySteps = 100, 18

// step appends one event. All logs are busy at the beginning and near the end.
func (r *resizeRun) step(step int) error {
	i, size := 0, 60
	if step%(resizeSteps-busySteps) < busySteps {
		i, size = step%3, 500
	}
	ctx, p := r.t.Context(), &r.after[i]
	event := fmt.Sprint(step, strings.Repeat(".", size))
	batch := storage.Batch{Epoch: 1, Offset: uint64(len(p.events)), Time: 1, Events: [][]byte{[]byte(event)}}
	p.events = append(slices.Clip(p.events), event)
	if err := r.logs[i].Append(ctx, []storage.Batch{batch}); err != nil {
		return err
	}
	if err := r.logs[i].Sync(ctx); err != nil {
		return err
	}
	r.before[i] = r.after[i]
	j := r.logs[i].sharing.journal
	if len(r.sizes) == 0 || r.sizes[len(r.sizes)-1] != j.header.size {
		r.sizes = append(r.sizes, j.header.size)
	}
	_, err := r.logs[step/2%3].Settle(ctx, 0)
	return err
}

// runUntilCut reports whether the disk has failed after so many calls. It then recovers, and goes on for some steps.
func (r *resizeRun) runUntilCut(calls int) (wasCut bool) {
	r.disk.left = calls
	for step, steps := 0, resizeSteps; step < steps; step++ {
		if err := r.step(step); r.disk.left != -2 {
			must(r.t, err)
			continue
		}
		wasCut = true
		steps = step + 1 + calls%8
		r.restart()
		must(r.t, r.openAll())
	}
	r.disk.loss = lost
	r.restart()
	must(r.t, r.openAll())
	return wasCut
}

func TestPowerCutAtEveryCallWhileTheRingGrowsAndShrinks(t *testing.T) {
	for l := await.ScaleLong(torn, lost); l <= await.ScaleLong(torn, anyOfThem); l++ {
		t.Run(l.String(), func(t *testing.T) {
			calls := 0
			r := newResizeRun(t, l, calls)
			for ; r.runUntilCut(calls); r = newResizeRun(t, l, calls) {
				calls++
			}
			if !slices.Equal(r.sizes, []int64{smallRing, largeRing / 2, largeRing / 4, smallRing, largeRing}) {
				t.Errorf("the ring had the sizes %v, want it to grow, shrink and grow again", r.sizes)
			}
		})
	}
}

// A grown journal is removed when its logs are idle. The next one must inherit nothing from it, or a busy log overwrites
// the only copy of a quiet log's event.
func TestSecondJournalKeepsAQuietLogsEvent(t *testing.T) {
	for _, writes := range []int{2, 10, 20, 40} {
		t.Run(fmt.Sprint(writes), func(t *testing.T) {
			r := newResizeRun(t, lost, 0)
			r.disk.left = -1
			for step := range busySteps {
				must(t, r.step(step))
			}
			must(t, r.owner.passTime(t.Context(), r.logs[:]))
			if phase := r.logs[0].sharing.journal.phase; phase != journalAbsent {
				t.Fatalf("the first journal is still in phase %d", phase)
			}
			must(t, r.step(1)) // the quiet log
			for step := range writes {
				must(t, r.step(busySteps+step))
			}
			r.restart()
			must(t, r.openAll()) // it compares the logs with what was acknowledged
		})
	}
}

// fullJournal is a process whose disk has room for everything but a longer journal.
type fullJournal struct {
	process
	isFull bool
}

func (p *fullJournal) Write(ctx context.Context, name string, offset int64, data []byte) error {
	p.testDisk.isFull = p.isFull && name == journalName
	defer func() { p.testDisk.isFull = false }()
	return p.testDisk.Write(ctx, name, offset, data)
}

func TestRingKeepsItsSizeOnAFullDisk(t *testing.T) {
	for cutAt := range 3 * busySteps {
		r := newResizeRun(t, lost, 0)
		p := &fullJournal{process: process{testDisk: r.disk}}
		r.store = OnDisk(func(topic.Host) storage.Disk { return p }).(*store)
		r.store.later = func(time.Duration, func()) {}
		r.tune(r.store)
		must(t, r.openAll())
		must(t, r.step(busySteps))
		for step := range cutAt {
			p.isFull = step < busySteps
			must(t, r.step(step%busySteps))
			j := r.logs[0].sharing.journal
			size := int64(len(r.disk.files[journalName].visible))
			if j.phase != journalActive || p.isFull && size != j.block+smallRing {
				t.Fatalf("after step %d the journal is in phase %d, and has %d bytes", step, j.phase, size)
			}
		}
		if cutAt > 2*busySteps && slices.Max(r.sizes) == smallRing {
			t.Fatal("the ring doesn't grow although there is room again")
		}
		r.restart()
		must(t, r.openAll())
	}
}

func TestLapsNeverOverwriteAPinnedCommit(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	l, head, pin := laps{length: 40}, int64(0), int64(0)
	written := map[int64]int64{} // the position that each place in the ring holds
	place := map[int64]int64{}   // and the place of each position
	for range 20_000 {
		switch random.IntN(12) {
		case 0:
			pin = head
		case 1:
			l.length += random.Int64N(10)
		}
		next, at, size := l, head, 1+random.Int64N(8)
		if at+size > l.start+l.length {
			next = l.next(max(8, l.length-random.Int64N(60)))
			at = next.start
		}
		if !next.keeps(pin, at+size) {
			continue
		}
		l, head = next, at+size
		for pos := at; pos < head; pos++ {
			written[pos-l.start], place[pos] = pos, pos-l.start
		}
		for pos := pin; pos < head; pos++ {
			if p, ok := place[pos]; ok && (written[p] != pos || p >= max(l.length, l.previous)) {
				t.Fatalf("with the pin at %d and the laps %+v, the position %d is lost", pin, l, pos)
			}
		}
	}
}

// These are the real sizes.
func TestRingFollowsTheLoad(t *testing.T) {
	j := newJournal(InDirectory("events").(*store).journal, goroutines{}, nil)
	paces := make([]pace, 100_000)
	for _, row := range []struct {
		what                    string
		logs, bytes, concurrent int
		rareEvery               int
		wantMiB                 int64
		pays                    bool
	}{
		{what: "few logs", logs: 16, bytes: 7 << 10, concurrent: 8, wantMiB: 8, pays: true},
		{what: "a thousand logs", logs: 1000, bytes: 16 << 10, concurrent: 64, wantMiB: 256, pays: true},
		{what: "their small writes", logs: 1000, bytes: 200, concurrent: 64, wantMiB: 32, pays: true},
		{what: "one caller", logs: 1000, bytes: 16 << 10, concurrent: 1, wantMiB: 8},
		{what: "three thousand logs", logs: 3000, bytes: 16 << 10, concurrent: 64, wantMiB: 256, pays: true},
		{what: "a few rare writes", logs: 16, bytes: 7 << 10, concurrent: 8, rareEvery: 20, wantMiB: 8, pays: true},
		{what: "too many logs for any ring", logs: 10_000, bytes: 16 << 10, concurrent: 64, wantMiB: 8},
	} {
		pays := false
		for i := range 3*row.logs + 5000 {
			if row.rareEvery > 0 && i%row.rareEvery == 0 {
				j.noteWrite(nil, &paces[row.logs+i/row.rareEvery%100], row.bytes, row.concurrent)
			}
			pays = j.noteWrite(nil, &paces[i%row.logs], row.bytes, row.concurrent)
		}
		if got := j.wantedSize() >> 20; got != row.wantMiB || pays != row.pays {
			t.Errorf("%s: the ring wants %d MiB and pays: %t, want %d and %t", row.what, got, pays, row.wantMiB, row.pays)
		}
	}
}

// crowd has real files, whose logs take turns with events of 16 KiB.
func crowd(t *testing.T, host topic.Host, logCount, rounds int) []*log {
	s := InDirectory("events").(*store)
	s.later = func(time.Duration, func()) {}
	logs := openShared(t, s, host, logCount, 1, &tally{others: 63})
	for range rounds {
		for _, l := range logs {
			fill(t, l, 1, 1, 16<<10)
			_, err := l.Settle(t.Context(), 0)
			must(t, err)
		}
	}
	return logs
}

func TestGrownRingIsNeitherWrittenInAdvanceNorKeptWhenIdle(t *testing.T) {
	await.Medium(t)
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	file, writes := filepath.Join(host.DataDir, "events", journalName), 0
	defer filesystem.Intercept(func(op, path string) error {
		if op == "write" && path == file {
			writes++
		}
		return nil
	})()
	const logCount, rounds = 100, 6
	logs := crowd(t, host, logCount, rounds)
	info, err := os.Stat(file)
	must(t, err)
	if info.Size() < 64<<20 || writes > logCount*rounds+20 { // the header changes with the size
		t.Errorf("the journal has %d bytes after %d writes", info.Size(), writes)
	}
	must(t, logs[0].sharing.owner.(*tally).passTime(t.Context(), logs))
	if found, _ := exists(file); found {
		t.Error("the idle logs have left a large journal")
	}
}

func TestReplayDoesNotHoldTheRingInMemory(t *testing.T) {
	await.Medium(t)
	const logCount, rounds = 100, 20
	host, crashed := topic.Host{Node: 1, DataDir: t.TempDir()}, topic.Host{Node: 1, DataDir: t.TempDir()}
	crowd(t, host, logCount, rounds)
	must(t, os.CopyFS(crashed.DataDir, os.DirFS(host.DataDir)))
	j, release, err := location{root: filepath.Join(crashed.DataDir, "events"), dir: "events", dataDir: crashed.DataDir}.
		journal(InDirectory("events").(*store).journal)
	must(t, err)
	defer release()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	backlogs, err := j.read(t.Context())
	runtime.ReadMemStats(&after)
	must(t, err)
	if bytes := after.TotalAlloc - before.TotalAlloc; bytes > 4<<20 || len(backlogs) != logCount {
		t.Errorf("finding the backlogs of %d logs has taken %d bytes", len(backlogs), bytes)
	}
	for _, l := range openShared(t, InDirectory("events"), crashed, logCount, 1000, nil) {
		if got, want := intactRanges(t, l), fmt.Sprint("0-", rounds); got != want || l.ID() >= 1000 {
			t.Fatalf("the log with the id %d has %s, want %s", l.ID(), got, want)
		}
	}
}

// After a failed sync the cache may forget bytes that it has shown before.
func TestJournalThatChangesDuringItsReplayIsReadAgain(t *testing.T) {
	d := flaggedDisk(t)
	s, first := d.boot(), topic.Key{Topic: testKey.Topic, TopicID: testKey.TopicID}
	s.journal.keptBytes = 0
	d.isFull = true
	_, err := s.Open(t.Context(), topic.Host{}, first, 11)
	expectError(t, err, "replay the journal")
	d.isFull = false
	d.flip(journalName, 64+256*3+150) // in the second event of the first log
	_, err = s.Open(t.Context(), topic.Host{}, first, 11)
	expectError(t, err, errJournalChanged.Error())
	if got, want := describeLogs(t, s, topic.Host{}), "11:0-1 2-4 12:0-4 3:0-2"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
