package points

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
)

// These names are stored. Never change them.
func TestGoldenNamesOfShortPointsOpen(t *testing.T) {
	const common = "000000000030-11-11-60000-20260101T090000.000Z-0000000000000abc"
	for suffix, want := range map[string]Name{
		"":               {},
		"-short0":        {IsShort: true},
		"-short10":       {IsShort: true, Complete: 10},
		"-short10-skips": {IsShort: true, Complete: 10, Skips: true},
	} {
		got, ok := ParseName(common + suffix)
		if !ok || got.Ticket != 30 || got.IsShort != want.IsShort || got.Outlived() != want.Complete || got.Skips != want.Skips {
			t.Errorf("%q gives %+v, %t", suffix, got, ok)
		}
	}
	for _, suffix := range []string{"-short", "-short30", "-skips-short1", "-other"} {
		if got, ok := ParseName(common + suffix); ok {
			t.Errorf("%q gives %+v", suffix, got)
		}
	}
}

func TestPointThatOthersSkipToExpiresInTime(t *testing.T) {
	manifests := []Point{{Name: Name{Ticket: 1}}, {Name: Name{Ticket: 2, Previous: 1, Elapsed: time.Minute}}}
	for elapsed, want := range map[time.Duration]uint64{time.Hour: 1, time.Hour + time.Minute: 9} {
		if got := OldestKept(manifests, Name{Ticket: 9, Previous: 2, Elapsed: elapsed, Skips: true}, time.Hour); got != want {
			t.Errorf("after %v the oldest point is %d, want %d", elapsed, got, want)
		}
	}
}

func TestUndoBringsBackTheExtentsThatWereReplaced(t *testing.T) {
	at := func(offset uint64) logcopy.Position { return logcopy.Position{Epoch: 1, Offset: offset} }
	extent := func(object string, end uint64) LogExtent {
		return LogExtent{Extent: Extent{Object: object}, End: at(end), Bytes: 100}
	}
	l := &Log{}
	l.Put(logcopy.Position{}, extent("first", 10))
	l.Put(at(10), extent("second", 20))
	undoJoin := l.Put(logcopy.Position{}, extent("unwritten", 20))
	undoAddition := l.Put(at(20), extent("unwritten", 30))
	l.Trim(at(12))
	undoAddition()
	undoJoin()
	if len(l.Extents) != 1 || l.Extents[0].Object != "second" || l.End != at(20) || l.Bytes != 100 || l.StoredFrom.Offset >= 12 {
		t.Errorf("the log is %+v", l)
	}
}
