package segments

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// openShared opens some partitions that may use the journal. New ones get the ids from firstID on.
func openShared(t testing.TB, s storage.Storage, host topic.Host, count int, firstID topic.ID, owner JournalOwner) (logs []*log) {
	for i := range count {
		l := openAt(t, s, host, uint32(i), firstID+topic.ID(i))
		l.UseJournal(owner)
		logs = append(logs, l)
	}
	return logs
}

// journaledDisk has lost its power. Logs 0 and 1 have four events, none of which is in their files. Log 2 was cut back to two, and has left it.
func journaledDisk(t testing.TB) *testDisk { return diskWithJournal(t, &tally{}) }

// flaggedDisk is such a disk without a roster. Setting the flags has synced the first event of each log.
func flaggedDisk(t testing.TB) *testDisk { return diskWithJournal(t, &tally{lacksRoster: true}) }

func diskWithJournal(t testing.TB, owner *tally) *testDisk {
	d := newTestDisk(lost, 0)
	logs := openShared(t, d.boot(), topic.Host{}, 3, 1, owner)
	for range 4 {
		for _, l := range logs {
			fill(t, l, 1, 1, 20)
		}
	}
	must(t, logs[2].TruncateEnd(t.Context(), topic.Position{Epoch: 1, Offset: 2}))
	d.crash()
	return d.clone()
}

const wholeLogs = "1:0-4 2:0-4 3:0-2"

// describeLogs returns the ids and the events of the logs of a journaledDisk. New ids begin with 11.
func describeLogs(t testing.TB, s storage.Storage, host topic.Host) string {
	var parts []string
	for _, l := range openShared(t, s, host, 3, 11, nil) {
		parts = append(parts, fmt.Sprintf("%d:%s", l.ID(), intactRanges(t, l)))
	}
	return strings.Join(parts, " ")
}

func TestGoldenJournalIsReplayed(t *testing.T) {
	checkGoldenReplay(t, journalMagic, wholeLogs) // its states have no magic of their own for the journal
	checkGoldenJournal(t, headMagic3, flaggedDisk(t), wholeLogs)
	checkGoldenJournal(t, rosterMagic, journaledDisk(t), wholeLogs)
}

func checkGoldenJournal(t *testing.T, magic string, d *testDisk, wantLogs string) {
	golden := filepath.Join("testdata", magic)
	_, missing := os.Stat(golden)
	for name, f := range d.files {
		if name = filepath.Join(golden, name); *record && missing != nil {
			must(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, f.visible, 0o644)))
		}
		if want, err := os.ReadFile(name); err != nil || !bytes.Equal(withoutLandmarks(want), withoutLandmarks(f.visible)) {
			t.Errorf("%s differs, so the format needs a new version; error %v", name, err)
		}
	}
	checkGoldenReplay(t, magic, wantLogs)
}

func checkGoldenReplay(t *testing.T, magic, wantLogs string) {
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	must(t, os.CopyFS(filepath.Join(host.DataDir, "events"), os.DirFS(filepath.Join("testdata", magic))))
	if got := describeLogs(t, InDirectory("events"), host); got != wantLogs {
		t.Errorf("got %s, want %s", got, wantLogs)
	}
}

func TestOnlyLogsThatRelyOnTheJournalHaveVersion3(t *testing.T) {
	d := flaggedDisk(t)
	version3 := func() (heads int) {
		for name, f := range d.files {
			if strings.HasSuffix(name, headSuffix) && bytes.HasPrefix(f.visible, []byte(headMagic3)) {
				heads++
			}
		}
		return heads
	}
	if got := version3(); got != 2 {
		t.Errorf("%d heads have version 3, want 2", got)
	}
	if got := describeLogs(t, d.boot(), topic.Host{}); got != wholeLogs || version3() != 0 {
		t.Errorf("the replay gives %s, and leaves %d heads of version 3", got, version3())
	}
}

func TestHarmToTheJournalCostsOnlyTheEndsOfItsMembers(t *testing.T) {
	commit := func(number int) int { return 64 + 256*(number-1) }
	for name, tc := range map[string]struct {
		harm func(*testDisk)
		want string
	}{
		"removed":      {func(d *testDisk) { delete(d.files, journalName) }, "11:0-1 12:0-1 3:0-2"},
		"header":       {func(d *testDisk) { d.flip(journalName, 7) }, "11:0-1 12:0-1 3:0-2"},
		"cut short":    {func(d *testDisk) { d.put(journalName, d.files[journalName].visible[:commit(7)]) }, "11:0-2 12:0-2 3:0-2"},
		"first commit": {func(d *testDisk) { d.flip(journalName, commit(1)) }, "11:0-4 2:0-4 3:0-2"},
		"amid":         {func(d *testDisk) { d.flip(journalName, commit(4)+99) }, "11:0-1 2-4 12:0-4 3:0-2"},
		"last two":     {func(d *testDisk) { d.flip(journalName, commit(11)+99); d.flip(journalName, commit(12)+99) }, "11:0-4 12:0-3 3:0-2"},
		"torn end":     {func(d *testDisk) { d.flip(journalName, commit(12)+99) }, wholeLogs},
		"bad block":    {func(d *testDisk) { d.files[journalName].unreadable = 5000 }, "11:0-4 12:0-4 3:0-2"},
		"missing copy": {func(d *testDisk) {
			maps.DeleteFunc(d.files, func(name string, _ *testFile) bool { return strings.Contains(name, "-1.") })
		}, "1:0-4 12: 3:0-2"},
	} {
		for _, keptBytes := range []int64{0, 1 << 20} {
			d := flaggedDisk(t)
			tc.harm(d)
			for range 2 {
				s := d.boot()
				s.journal.keptBytes = keptBytes
				if got := describeLogs(t, s, topic.Host{}); got != tc.want || d.files[journalName] != nil {
					t.Errorf("%s: got %s in %v, want %s", name, got, d.names(), tc.want)
				}
				d.crash()
			}
		}
	}
}

// The end of a log that keeps its id is trusted, so no damage may go unnoticed.
func checkDamagedJournal(t *testing.T, d *testDisk) {
	for i, l := range openShared(t, d.boot(), topic.Host{}, 3, 11, nil) {
		if got := intactRanges(t, l); (l.ID() < 11 || i == 2) && !strings.Contains(wholeLogs+" ", fmt.Sprintf("%d:%s ", l.ID(), got)) {
			t.Fatalf("log %d has id %d with %s", i, l.ID(), got)
		}
	}
}

func TestDamageToAnyByteOfTheJournalIsFound(t *testing.T) {
	for _, whole := range []*testDisk{journaledDisk(t), flaggedDisk(t)} {
		for at := 0; at < 13*256; at += await.ScaleLong(37, 1) {
			d := whole.clone()
			d.flip(journalName, at)
			checkDamagedJournal(t, d)
		}
	}
}

// FuzzJournal overwrites the journal anywhere before its last commit, and also gives the same bytes a valid checksum.
func FuzzJournal(f *testing.F) {
	whole := journaledDisk(f)
	f.Add(uint16(700), make([]byte, 600))
	f.Add(uint16(0), (&journalRecord{prefix: "../x", pos: 5, isBase: true, frames: []byte("abc")}).appendTo(nil))
	f.Fuzz(func(t *testing.T, at uint16, data []byte) {
		d := whole.clone()
		content := d.files[journalName].visible
		last := bytes.LastIndex(content, []byte(commitMagic))
		copy(content[int(at)%last:last], data)
		checkDamagedJournal(t, d)

		addRecords(map[string]*backlog{}, storedCommit{number: 1}, data)
		records, _ := decodeJournalRecords(data)
		for _, r := range records {
			if !bytes.HasPrefix(data[r.framesAt:], r.frames) {
				t.Errorf("the frames of %+v are somewhere else", r)
			}
			encoded := r.appendTo(nil)
			r.framesAt = len(encoded) - len(r.frames)
			if again, ok := decodeJournalRecords(encoded); !ok || !reflect.DeepEqual(again, []journalRecord{r}) {
				t.Errorf("%+v comes back as %+v", r, again)
			}
		}
	})
}

func TestJournalStaysUntilItCanBeReplayed(t *testing.T) {
	d := journaledDisk(t)
	content := slices.Clone(d.files[journalName].visible)
	s, first := d.boot(), topic.Key{Topic: testKey.Topic, TopicID: testKey.TopicID}
	d.put(journalName, encodeRecord("RVTJRN02", 1, 2, 3))
	_, err := s.Open(t.Context(), topic.Host{}, first, 11)
	expectError(t, err, "newer version")

	d.put(journalName, content)
	d.isFull = true
	_, err = s.Open(t.Context(), topic.Host{}, first, 11)
	expectError(t, err, "replay the journal")
	must(t, openAt(t, s, topic.Host{}, 2, 13).Close())
	d.isFull = false
	if got := describeLogs(t, s, topic.Host{}); got != wholeLogs || d.files[journalName] != nil {
		t.Errorf("got %s in %v", got, d.names())
	}
}

func TestLogsSyncThemselvesWithoutRoomForAJournal(t *testing.T) {
	d, owner := newTestDisk(lost, 0), &tally{}
	l := openShared(t, d.boot(), topic.Host{}, 1, 1, owner)[0]
	must(t, l.Append(t.Context(), []storage.Batch{batchAt(0, 20)}))
	d.isFull = true
	must(t, l.Sync(t.Context()))
	if head := d.files[l.files.headName]; len(head.changes) > 0 || d.files[journalName] != nil {
		t.Errorf("%d writes aren't synced, and the disk has %v", len(head.changes), d.names())
	}
	d.isFull = false
	fill(t, l, 10, 1, 20)
	if owner.commits.Load() == 0 {
		t.Error("the journal isn't used although there is room")
	}
}

func TestOldJournalChangesNothing(t *testing.T) {
	d := flaggedDisk(t)
	old := slices.Clone(d.files[journalName].visible)
	l := openShared(t, d.boot(), topic.Host{}, 1, 11, &tally{lacksRoster: true})[0]
	must(t, l.TruncateEnd(t.Context(), topic.Position{Epoch: 1, Offset: 1}))
	fill(t, l, 2, 1, 30)
	d.crash()
	d.put(journalName, old)
	if got, want := describeLogs(t, d.clone().boot(), topic.Host{}), "11:0-2 2:0-4 3:0-2"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Each sync of these real files takes a millisecond of virtual time.
func TestOnlySmallWritesOfManyLogsShareSyncs(t *testing.T) {
	await.Medium(t)
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	file := filepath.Join(host.DataDir, "events", journalName)
	synctest.Test(t, func(t *testing.T) {
		s, owner := InDirectory("events").(*store), &tally{}
		s.journal.size, s.journal.minSize, s.journal.maxSize = 1<<20, 1<<20, 1<<20
		s.later = func(time.Duration, func()) {}
		logs := openShared(t, s, host, 16, 1, owner)
		var syncs atomic.Int64
		defer filesystem.Intercept(func(op, _ string) error {
			if op == "sync" {
				syncs.Add(1)
				<-time.After(time.Millisecond)
			}
			return nil
		})()
		run := func(count, writes, size int) (all, shared int64) {
			var writers sync.WaitGroup
			owner.others = count - 1
			for _, l := range logs[:count] {
				writers.Go(func() {
					for range writes {
						fill(t, l, 1, 1, size)
						_, err := l.Settle(t.Context(), 0)
						must(t, err)
					}
				})
			}
			writers.Wait()
			return syncs.Swap(0), owner.commits.Swap(0)
		}
		run(16, 1, 100)
		if all, shared := run(1, 20, 100); all != 20 || shared != 0 {
			t.Errorf("20 writes of a lone log take %d syncs, %d of them shared", all, shared)
		}
		run(16, 20, 100)
		if all, _ := run(16, 100, 1000); all > 400 || owner.reminders.Load() == 0 {
			t.Errorf("1,600 small writes take %d syncs, with %d reminders", all, owner.reminders.Load())
		}
		j := logs[0].sharing.journal
		head := j.head
		if run(16, 5, 64<<10); j.head-head > 16*blockSize {
			t.Errorf("large writes have added %d bytes to the journal", j.head-head)
		}
		run(1, 40, 100)
		if all, shared := run(1, 20, 100); all != 20 || shared != 0 {
			t.Errorf("20 writes of a log that is alone again take %d syncs, %d of them shared", all, shared)
		}
		for _, l := range logs {
			must(t, l.Close())
		}
		if found, _ := exists(file); found || len(directories.byRoot) > 0 {
			t.Errorf("after a clean stop, the journal exists: %v; directories in use: %d", found, len(directories.byRoot))
		}
	})
}

// As many callers as there are logs for a turn of the ring would gain nothing from it, and rarely written logs even less.
func TestJournalAddsNoSyncs(t *testing.T) {
	await.Medium(t)
	for name, c := range map[string]struct {
		logs, callers, size int
		atMost              float64 // syncs for a write
	}{
		"each log writes once in half a ring":        {logs: 128, callers: 8, size: 6 << 10, atMost: 1},
		"each log writes three times in half a ring": {logs: 128, callers: 32, size: 1 << 10, atMost: 0.6},
		"two callers":  {logs: 128, callers: 2, size: 100, atMost: 1},
		"small writes": {logs: 128, callers: 32, size: 100, atMost: 0.2},
	} {
		host := topic.Host{Node: 1, DataDir: t.TempDir()}
		synctest.Test(t, func(t *testing.T) {
			s := InDirectory("events").(*store)
			s.journal.size, s.journal.maxSize = 2<<20, 2<<20
			s.later = func(time.Duration, func()) {}
			logs := openShared(t, s, host, c.logs, 1, &tally{others: c.callers - 1})
			var syncs atomic.Int64
			defer filesystem.Intercept(func(op, _ string) error {
				if op == "sync" {
					syncs.Add(1)
					<-time.After(time.Millisecond)
				}
				return nil
			})()
			run := func(rounds int) float64 {
				var callers sync.WaitGroup
				for first := range c.callers {
					callers.Go(func() {
						for i := first; i < rounds*c.logs; i += c.callers {
							l := logs[i%c.logs]
							fill(t, l, 1, 1, c.size)
							_, err := l.Settle(t.Context(), 0)
							must(t, err)
						}
					})
				}
				callers.Wait()
				return float64(syncs.Swap(0)) / float64(rounds*c.logs)
			}
			run(2) // the first write creates files
			joining := run(8)
			if got := run(8); got > c.atMost || c.atMost == 1 && joining > 1 {
				t.Errorf("%s: a write takes %.2f syncs at first and then %.2f, want at most %v", name, joining, got, c.atMost)
			}
			for _, l := range logs {
				must(t, l.Close())
			}
		})
	}
}

func TestDeletedFilesAreNoticedWithAJournal(t *testing.T) {
	host, s := topic.Host{Node: 1, DataDir: t.TempDir()}, InDirectory("events").(*store)
	s.journal = OnDisk(nil).(*store).journal
	logs := openShared(t, s, host, 2, 1, &tally{})
	fill(t, logs[0], 2, 1, 20)
	fill(t, logs[1], 2, 1, 20)
	if runtime.GOOS == "windows" {
		t.Skip("Windows can't delete an open file")
	}
	must(t, os.Remove(logs[0].files.volume.describe(logs[0].files.headName)))
	must(t, logs[0].Append(t.Context(), []storage.Batch{batchAt(2, 20)}))
	expectError(t, logs[0].Sync(t.Context()), "was deleted")
	must(t, os.Remove(logs[1].files.volume.describe(journalName)))
	if fill(t, logs[1], 1, 1, 20); logs[1].sharing.isMember() {
		t.Error("the log relies on a journal that was deleted")
	}
}

func TestIdleLogKeepsOneDescriptor(t *testing.T) {
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		for range 2 {
			l := openShared(t, InDirectory("events"), host, 1, 1, nil)[0]
			s := l.files.files.(*session)
			opened := len(s.open)
			fill(t, l, 1, 1, 20)
			<-time.After(2 * sealDelay)
			if synctest.Wait(); opened != 1 || len(s.open) != 1 {
				t.Errorf("%d files are open at first, and %d after a write", opened, len(s.open))
			}
		}
	})
}
