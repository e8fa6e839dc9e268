package segments

import (
	"bytes"
	"os"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func (l *timedLog) expectUndecided(want string, wantEnd uint64) {
	l.t.Helper()
	l.reopen()
	if table, end := l.LoadUndecided(l.t.Context()); string(table) != want || end != wantEnd {
		l.t.Errorf("the log has the table %q up to %d, want %q up to %d", table, end, want, wantEnd)
	}
}

func savedUndecided(t *testing.T) *timedLog {
	l := newTimedLog(t)
	l.add(1)
	must(t, l.SaveUndecided(t.Context(), []byte("an older and longer table")))
	l.add(2)
	must(t, l.SaveUndecided(t.Context(), []byte("table")))
	l.add(3)
	must(t, l.Close())
	return l
}

func TestUndecidedTableHoldsOnlyWhileTheLogHasItsEnd(t *testing.T) {
	l := savedUndecided(t)
	l.expectUndecided("table", 2)
	must(t, l.TruncateEnd(t.Context(), topic.Position{Epoch: 1, Offset: 1}))
	l.times = l.times[:1]
	l.epoch = 2
	l.add(2)
	l.add(3)
	must(t, l.Close())
	l.expectUndecided("", 0)
}

func TestDamagedUndecidedTableIsIgnored(t *testing.T) {
	for at := range undecidedHeaderSize + len("table") {
		l := savedUndecided(t)
		l.disk.files[l.files.undecidedName()].visible[at] ^= 4
		l.expectUndecided("", 0)
	}
}

func TestUndecidedTableIsTheGoldenOne(t *testing.T) {
	l := savedUndecided(t)
	got := l.disk.files[l.files.undecidedName()].visible
	golden, err := os.ReadFile("testdata/RVTTXN01")
	must(t, err)
	if !bytes.Equal(got, golden) {
		t.Errorf("the file has %x, want %x", got, golden)
	}
}
