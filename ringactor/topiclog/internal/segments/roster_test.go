package segments

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// rosterHistory is a disk that has lost its power, with copies of its files from earlier times. All three logs are
// marked. Logs 0 and 1 have four events, of which the last two are only in the journal. Log 2 has two, and isn't listed.
type rosterHistory struct {
	*testDisk
	// whileIdle has no listed log, and afterFirstJoin only log 0.
	whileIdle, afterFirstJoin *testDisk
}

func newRosterHistory(t *testing.T) rosterHistory {
	d, owner := newTestDisk(lost, 0), &tally{}
	logs := openShared(t, d.boot(), topic.Host{}, 3, 1, owner)
	for _, l := range logs {
		fill(t, l, 2, 1, 20)
	}
	must(t, owner.passTime(t.Context(), logs))
	h := rosterHistory{testDisk: d, whileIdle: d.clone()}
	fill(t, logs[0], 2, 1, 20)
	h.afterFirstJoin = d.clone()
	fill(t, logs[1], 2, 1, 20)
	must(t, logs[1].head.seal(t.Context()))
	must(t, d.Sync(t.Context(), logs[1].files.stateName()))
	d.crash()
	return h
}

func (h rosterHistory) putBack(from *testDisk, names ...string) {
	for _, name := range names {
		h.put(name, slices.Clone(from.files[name].visible))
	}
}

func (h rosterHistory) remove(names ...string) {
	maps.DeleteFunc(h.files, func(name string, _ *testFile) bool { return slices.Contains(names, name) })
}

// A log that may lack an acknowledged event must get a new id, from 11 on.
func TestHarmToTheRosterOrTheJournalNeverPassesForATrueEnd(t *testing.T) {
	foreign := journaledDisk(t)
	for name, tc := range map[string]struct {
		harm func(rosterHistory)
		want string
	}{
		"none":            {func(rosterHistory) {}, wholeLogs},
		"one copy gone":   {func(h rosterHistory) { h.remove(rosterNames[0]) }, wholeLogs},
		"one copy torn":   {func(h rosterHistory) { h.flip(rosterNames[1], 20) }, wholeLogs},
		"one bad block":   {func(h rosterHistory) { h.files[rosterNames[0]].unreadable = 1 }, wholeLogs},
		"one stale copy":  {func(h rosterHistory) { h.putBack(h.whileIdle, rosterNames[1]) }, wholeLogs},
		"no journal":      {func(h rosterHistory) { h.remove(journalName) }, "11:0-2 12:0-2 3:0-2"},
		"older journal":   {func(h rosterHistory) { h.putBack(h.afterFirstJoin, journalName) }, "11:0-4 12:0-2 3:0-2"},
		"idle journal":    {func(h rosterHistory) { h.putBack(h.whileIdle, journalName) }, "11:0-2 12:0-2 3:0-2"},
		"foreign journal": {func(h rosterHistory) { h.put(journalName, otherSalt(foreign)) }, "11:0-2 12:0-2 13:0-2"},
		"no roster":       {func(h rosterHistory) { h.remove(rosterNames[:]...) }, "11:0-4 12:0-4 13:0-2"},
		"neither":         {func(h rosterHistory) { h.remove(journalName, rosterNames[0], rosterNames[1]) }, "11:0-2 12:0-2 13:0-2"},
		"stale roster":    {func(h rosterHistory) { h.putBack(h.whileIdle, rosterNames[:]...) }, "1:0-4 12:0-4 3:0-2"},
		"stale and alone": {func(h rosterHistory) {
			h.putBack(h.afterFirstJoin, rosterNames[:]...)
			h.remove(journalName)
		}, "11:0-2 12:0-2 3:0-2"},
	} {
		// The logs may open in different processes, and a new roster may be written in between.
		for _, opensFirst := range []int{0, 1} {
			h := newRosterHistory(t)
			tc.harm(h)
			s := h.boot()
			openShared(t, s, topic.Host{}, opensFirst, 11, nil)
			if name != "stale roster" && name != "stale and alone" {
				other := openAt(t, s, topic.Host{}, 9, 99)
				other.UseJournal(&tally{})
				fill(t, other, 2, 1, 20)
			}
			for range 2 {
				h.crash()
				if got := describeLogs(t, h.boot(), topic.Host{}); got != tc.want {
					t.Errorf("%s: got %s, want %s", name, got, tc.want)
				}
			}
		}
	}
}

// otherSalt returns an empty journal that no roster of these tests names.
func otherSalt(d *testDisk) []byte {
	content := slices.Clone(d.files[journalName].visible)
	h, _ := decodeJournalHeader(content)
	h.salt += 1000
	copy(content, h.encode())
	return content
}

func TestDamageToAnyByteOfOneRosterCostsNothing(t *testing.T) {
	whole := journaledDisk(t)
	for _, name := range rosterNames {
		for at := 0; at < len(whole.files[name].visible); at += await.ScaleLong(7, 1) {
			d := whole.clone()
			d.flip(name, at)
			if got := describeLogs(t, d.boot(), topic.Host{}); got != wholeLogs {
				t.Fatalf("byte %d of %s: got %s, want %s", at, name, got, wholeLogs)
			}
			if _, ok := decodeRoster(d.files[name].visible); !ok {
				t.Fatalf("byte %d of %s wasn't repaired", at, name)
			}
		}
	}
}

func TestUnreadableOrNewerRosterChangesNothing(t *testing.T) {
	d, first := journaledDisk(t), topic.Key{Topic: testKey.Topic, TopicID: testKey.TopicID}
	s, content := d.boot(), slices.Clone(d.files[rosterNames[0]].visible)
	d.put(rosterNames[0], encodeRecord("RVTROS02", 1, 2, 3, 4, 5, 6))
	_, err := s.Open(t.Context(), topic.Host{}, first, 11)
	expectError(t, err, "newer version")
	d.put(rosterNames[0], content)
	for _, name := range rosterNames {
		d.files[name].unreadable = 1
	}
	_, err = s.Open(t.Context(), topic.Host{}, first, 11)
	expectError(t, err, "no copy of +roster.* can be read")
	for _, name := range rosterNames {
		d.files[name].unreadable = 0
	}
	if got := describeLogs(t, s, topic.Host{}); got != wholeLogs {
		t.Errorf("got %s, want %s", got, wholeLogs)
	}
}

// A log that rests keeps its base record in the ring for as long as the roster lists it.
func TestQuietLogOutlastsManyLaps(t *testing.T) {
	for writes := range 60 {
		d := newTestDisk(lost, 0)
		s := d.boot()
		s.segmentBytes, s.journal.size, s.journal.maxSize = 1<<20, 2<<10, 2<<10
		logs := openShared(t, s, topic.Host{}, 2, 1, &tally{})
		fill(t, logs[0], 2, 1, 20)
		for range writes {
			fill(t, logs[1], 1, 1, 20)
			for _, l := range logs {
				_, err := l.Settle(t.Context(), 0)
				must(t, err)
			}
		}
		if writes > 40 && logs[0].sharing.isMember() {
			t.Errorf("the quiet log is still a member after %d writes of another", writes)
		}
		d.crash()
		if l := openAt(t, d.boot(), topic.Host{}, 0, 11); l.ID() != 1 || intactRanges(t, l) != "0-2" {
			t.Fatalf("after %d writes of another, the quiet log has the id %d with %s", writes, l.ID(), intactRanges(t, l))
		}
	}
}

// A log whose base record is the oldest in the ring must be able to store the next one.
func TestLogDoesNotWaitForItsOwnPin(t *testing.T) {
	for size := 20; size < 900; size += 20 {
		s, owner := newTestDisk(lost, 0).boot(), &tally{}
		s.segmentBytes, s.journal.size, s.journal.maxSize = 1<<20, 2<<10, 2<<10
		l := openShared(t, s, topic.Host{}, 1, 1, owner)[0]
		for range 30 {
			fill(t, l, 1, 1, size)
			_, err := l.Settle(t.Context(), 0)
			must(t, err)
		}
		if commits := owner.commits.Load(); commits < 15 {
			t.Errorf("only %d of 30 writes of %d bytes have used the journal", commits, size)
		}
	}
}

// Each sync of these real files takes a millisecond of virtual time.
func TestBurstIntoIdleLogsSharesItsSyncs(t *testing.T) {
	await.Medium(t)
	const count = 300
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		s, owner := InDirectory("events").(*store), &tally{others: 63}
		s.later = func(time.Duration, func()) {}
		logs := openShared(t, s, host, count, 1, owner)
		var syncs atomic.Int64
		defer filesystem.Intercept(func(op, _ string) error {
			if op == "sync" {
				syncs.Add(1)
				<-time.After(time.Millisecond)
			}
			return nil
		})()
		burst := func() int64 {
			var writers sync.WaitGroup
			for first := range 60 {
				writers.Go(func() {
					for i := first; i < count; i += 60 {
						fill(t, logs[i], 1, 1, 1000)
					}
				})
			}
			writers.Wait()
			return syncs.Swap(0)
		}
		burst() // the first write creates files
		must(t, owner.passTime(t.Context(), logs))
		if got := syncs.Swap(0); got > count+2 || logs[0].sharing.isMember() {
			t.Errorf("%d logs take %d syncs to leave the journal", count, got)
		}
		if got := burst(); got > count/5 {
			t.Errorf("a write to each of %d idle logs takes %d syncs", count, got)
		}
		for _, l := range logs {
			must(t, l.Close())
		}
		if got := syncs.Load(); got > count+5 {
			t.Errorf("%d busy logs take %d syncs to close", count, got)
		}
	})
}

func TestIdleFolderSyncsOnlyAFewLogsAtOnce(t *testing.T) {
	owner := &tally{}
	s := newTestDisk(lost, 0).boot()
	s.journal.size, s.journal.maxSize = 64<<10, 64<<10
	logs := openShared(t, s, topic.Host{}, 3*idleCheckpoints, 1, owner)
	for _, l := range logs {
		fill(t, l, 1, 1, 20)
	}
	must(t, owner.passTime(context.Background(), nil))
	if got := owner.reminders.Load(); got != idleCheckpoints {
		t.Errorf("%d logs were reminded at once, want %d", got, idleCheckpoints)
	}
	fill(t, logs[len(logs)-1], 1, 1, 20)
	for _, l := range logs {
		_, err := l.Settle(t.Context(), 0)
		must(t, err)
	}
	if got := owner.reminders.Load(); got != idleCheckpoints {
		t.Errorf("%d logs were reminded although the folder is busy again", got-idleCheckpoints)
	}
}

func FuzzRoster(f *testing.F) {
	f.Add((&roster{rosterMark: rosterMark{1, 2}, journal: 3, commit: 4, listed: map[uint64]uint64{5: 6}}).encode())
	f.Add(encodeRecord(rosterMagic, 1, 2, 3, 4, 1<<63, 0))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, ok := decodeRoster(data)
		if again, _ := decodeRoster(r.encode()); ok && !reflect.DeepEqual(again, r) {
			t.Errorf("%+v comes back as %+v", r, again)
		}
	})
}
