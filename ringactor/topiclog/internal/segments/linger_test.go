package segments

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

func endOf(offset uint64) topic.Position { return new(batchAt(offset-1, 0)).End() }

// lingeringDisk has lost its power. Each log had four events. Log 0 has noted a trim of two only in the journal, log 1 has
// noted one of all four in its state, and log 2 was cut back to two.
func lingeringDisk(t testing.TB, owner *tally) *testDisk {
	d := newTestDisk(lost, 0)
	logs := openShared(t, d.boot(), topic.Host{}, 3, 1, owner)
	for _, l := range logs {
		l.Attach(nil)
		for range 4 {
			fill(t, l, 1, 1, 20)
		}
	}
	logs[1].UseJournal(nil)
	must(t, logs[0].TruncateStart(t.Context(), endOf(2)))
	must(t, logs[1].TruncateStart(t.Context(), endOf(4)))
	must(t, logs[2].TruncateEnd(t.Context(), endOf(2)))
	d.crash()
	return d.clone()
}

func TestGoldenTrimsOutlastAPowerFailure(t *testing.T) {
	checkGoldenJournal(t, headMagic4, lingeringDisk(t, &tally{lacksRoster: true}), "1:2-4 2: 3:0-2")
	checkGoldenJournal(t, headMagic6, lingeringDisk(t, &tally{}), "1:2-4 2: 3:0-2")
}

func TestLingeringTrimOfAMemberTakesOneSharedSync(t *testing.T) {
	d, owner := newTestDisk(lost, 0), &tally{}
	l := openShared(t, d.boot(), topic.Host{}, 1, 1, owner)[0]
	l.Attach(nil)
	for range 4 {
		fill(t, l, 1, 1, 20)
	}
	_, err := l.Settle(t.Context(), 0)
	must(t, err)
	commits := owner.commits.Load()
	must(t, l.TruncateStart(t.Context(), endOf(2)))
	status, err := l.Settle(t.Context(), 0)
	must(t, err)
	if shared := owner.commits.Load() - commits; status.Syncs != 0 || shared != 1 || !status.Journaled || !status.Lingers {
		t.Errorf("the trim took %d shared syncs, and left %+v", shared, status)
	}
}

// The base record is the oldest that a replay can count on, so it must repeat the trim.
func TestLingeringTrimOutlastsTheRing(t *testing.T) {
	d := newTestDisk(lost, 0)
	logs := openShared(t, d.boot(), topic.Host{}, 2, 1, &tally{})
	logs[0].Attach(nil)
	fill(t, logs[0], 4, 1, 20)
	must(t, logs[0].TruncateStart(t.Context(), endOf(2)))
	for j := logs[0].sharing.journal; j.head < 2*j.size; {
		fill(t, logs[1], 1, 1, 20)
		for _, l := range logs {
			_, err := l.Settle(t.Context(), 0)
			must(t, err)
		}
	}
	d.crash()
	if got := intactRanges(t, openAt(t, d.clone().boot(), topic.Host{}, 0, 11)); got != "2-4" {
		t.Errorf("the log has %s, want 2-4", got)
	}
}

func TestLingeringFramesLookRemoved(t *testing.T) {
	var logs [2]*log // only the first one lets frames linger
	for i := range logs {
		logs[i] = openShared(t, newTestDisk(lost, 0).boot(), topic.Host{}, 1, 1, nil)[0]
		if i == 0 {
			logs[i].Attach(nil)
		}
		fill(t, logs[i], 30, 1, 20)
		must(t, logs[i].TruncateStart(t.Context(), endOf(15)))
	}
	type answers struct {
		start, found, startFor, epochEnd topic.Position
		bytes, oldestMs                  int64
		expired                          uint64
		next                             time.Time
		ranges                           string
		isReadable                       bool
	}
	ask := func(l *log) (a answers) {
		ctx := t.Context()
		status, err := l.Settle(ctx, 0)
		must(t, err)
		a.bytes, a.oldestMs, a.ranges = status.Bytes, status.OldestMs, intactRanges(t, l)
		a.start, _ = l.Bounds()
		a.found, err = l.FindTime(ctx, time.UnixMilli(1))
		must(t, err)
		a.startFor, err = l.StartFor(ctx, 3)
		must(t, err)
		a.epochEnd, err = l.EpochEnd(ctx, 1)
		must(t, err)
		a.expired, a.next, err = l.Expired(ctx, time.UnixMilli(1), 20*92)
		must(t, err)
		_, err = l.Read(ctx, 14, 1)
		a.isReadable = err == nil
		return a
	}
	if got, want := ask(logs[0]), ask(logs[1]); got != want || !logs[0].head.lingers() {
		t.Errorf("got %+v, want %+v", got, want)
	}
	stamps, err := logs[0].Stamps(t.Context())
	must(t, err)
	if want, _ := logs[1].Stamps(t.Context()); !proto.Equal(stamps, want) || logs[0].head.start != logs[1].head.start {
		t.Errorf("the stamps before %v are %v, want %v", logs[0].head.start, stamps, want)
	}
}

func TestDamageAmongLingeringFramesIsNoGap(t *testing.T) {
	d := newTestDisk(lost, 0)
	l := openShared(t, d.boot(), topic.Host{}, 1, 1, nil)[0]
	l.Attach(nil)
	fill(t, l, 9, 1, 20)
	must(t, l.TruncateStart(t.Context(), endOf(5)))
	d.flip(l.files.headName, headSize+int(l.head.readableStart().pos)-frameHeaderSize)
	for next := int64(-1); next != 0; {
		var err error
		if next, err = l.Scrub(t.Context(), max(next, 0), 1<<20); err != nil && !strings.Contains(err.Error(), storage.ErrDamaged.Error()) {
			t.Fatal(err)
		}
	}
	status, err := l.Settle(t.Context(), 0)
	must(t, err)
	if got := intactRanges(t, l); got != "5-9" || len(status.Gaps) > 0 || status.Lingers {
		t.Errorf("the log has %s, with %+v", got, status)
	}
}

func TestOnlyFewFramesLinger(t *testing.T) {
	l := openShared(t, newTestDisk(lost, 0).boot(), topic.Host{}, 1, 1, nil)[0]
	l.Attach(nil)
	for offset := uint64(1); offset < 100; offset++ {
		fill(t, l, 1, 1, 500)
		must(t, l.TruncateStart(t.Context(), endOf(offset)))
		if lingering := l.head.readableStart().pos - l.head.start.pos; lingering > l.options.lingerBytes {
			t.Fatalf("%d bytes linger", lingering)
		}
	}
}
