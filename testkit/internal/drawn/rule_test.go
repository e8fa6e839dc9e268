//go:build long

package drawn

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// howWorse says how a sort fares clearly worse now than before, or returns "" if it doesn't. It does if
//   - a fifth less is served, or no longer all,
//   - its median or its slow time has more than doubled, unless a tenth more is served, or
//   - its repeats have more than doubled.
//
// Differences of 10 ms, or of a twentieth of what was offered, don't count.
func howWorse(mix Mix, sort Sort, now, before Figures) string {
	few := max(before.Offered/20, 1)
	// Readers and consumers are offered less if the writers have fared worse, which isn't their loss.
	missing := min(before.Served, int(before.share()*float64(now.Offered))) - now.Served
	var own time.Duration
	if sort == OfConsumer { // it only seems quicker than its function if acknowledgements are late
		own = mix.Consumer.PerCall
	}
	limit := func(d time.Duration) time.Duration { return 2*max(d, own) + 10*ms }
	switch {
	case now.Repeated > 2*before.Repeated+few:
		return fmt.Sprintf("%d repeats instead of %d", now.Repeated, before.Repeated)
	case missing > few && (missing > before.Served/5 || before.Served == before.Offered):
		return fmt.Sprintf("%d of %d served instead of %d of %d", now.Served, now.Offered, before.Served, before.Offered)
	case now.Served > before.Served*11/10: // the times are those of other calls
		return ""
	case now.Median > limit(before.Median):
		return fmt.Sprintf("a median of %v instead of %v", now.Median.Round(ms), before.Median.Round(ms))
	case now.Slow > limit(before.Slow):
		return fmt.Sprintf("a 90th percentile of %v instead of %v", now.Slow.Round(ms), before.Slow.Round(ms))
	}
	return ""
}

func (f Figures) share() float64 { return float64(f.Served) / float64(max(f.Offered, 1)) }

// withHeadStart returns a sort's figures. The times of readers and consumers begin with the acknowledgement, so what all
// writers have gained is no loss of theirs.
func withHeadStart(sort Sort, now, before Result) Figures {
	var gains []time.Duration
	for _, writers := range []Sort{OfAppenders, OfProducer, OfBurst} {
		if f, ok := before.Figures[writers]; ok {
			gains = append(gains, max(f.Median-now.Figures[writers].Median, 0))
		}
	}
	f := now.Figures[sort]
	if len(gains) > 0 && (sort == OfReaders || sort == OfConsumer) {
		f.Median -= slices.Min(gains)
	}
	return f
}

// isRightlyLeftBehind allows for a follower that leaves its in-sync set because it is much slower than the others. It
// was, if its disk counts as slow, or if the writers get more than twice as much as they did with it.
func isRightlyLeftBehind(mix Mix, sort Sort, now, before Result) bool {
	return sort == OfFollowers && (hasSlowDisk(mix) || slices.ContainsFunc([]Sort{OfAppenders, OfProducer}, func(writers Sort) bool {
		return now.Figures[writers].Served > 2*before.Figures[writers].Served
	}))
}

// hasSlowDisk reports whether exactly one disk is limited, and takes so long for an append that the manual calls it slow.
// The logs then go on without it, even if it could keep up.
func hasSlowDisk(mix Mix) bool {
	const slowSync = 20 * ms
	limited := slices.DeleteFunc(slices.Clone(mix.Disks[:]), func(d Disk) bool { return d.Rate == 0 })
	return len(limited) == 1 && slices.ContainsFunc([]*Writer{mix.Appenders, mix.Producer, mix.Burst}, func(w *Writer) bool {
		return w != nil && limited[0].SyncTime+time.Duration(w.Events*w.Size)*second/time.Duration(limited[0].Rate) >= slowSync
	})
}

func TestOnlyASingleSlowDiskMayBeLeftOut(t *testing.T) {
	slow, appenders := Disk{Rate: 100_000}, &Writer{Events: 1, Size: 2000}
	for name, c := range map[string]struct {
		mix     Mix
		isRight bool
	}{
		"a slow disk":     {Mix{Disks: [Nodes]Disk{2: slow}, Appenders: appenders}, true},
		"small appends":   {Mix{Disks: [Nodes]Disk{2: slow}, Appenders: &Writer{Events: 1, Size: 1999}}, false},
		"equally slow":    {Mix{Disks: [Nodes]Disk{slow, slow, slow}, Appenders: appenders}, false},
		"no limited disk": {Mix{Appenders: appenders}, false},
	} {
		if isRightlyLeftBehind(c.mix, OfFollowers, Result{}, Result{}) != c.isRight {
			t.Errorf("%s: want %t", name, c.isRight)
		}
	}
	if !hasSlowDisk(draw(12518)) {
		t.Error("the disk of mix 12518 counts as healthy")
	}
}

func TestWhatIsClearlyWorse(t *testing.T) {
	all := Figures{Offered: 100, Served: 100, Median: 100 * ms, Slow: 200 * ms}
	half := Figures{Offered: 100, Served: 50, Median: 100 * ms, Slow: 200 * ms}
	plain := Mix{Consumer: &Consumer{PerCall: 100 * ms}}
	upload := Mix{Consumer: &Consumer{PerCall: second}}
	for _, c := range []struct {
		name        string
		mix         Mix
		sort        Sort
		now, before Figures
		isWorse     bool
	}{
		{"the same", plain, OfAppenders, all, all, false},
		{"a few fail", plain, OfAppenders, Figures{Offered: 100, Served: 95}, all, false},
		{"more than a few fail", plain, OfAppenders, Figures{Offered: 100, Served: 94}, all, true},
		{"a fifth less", plain, OfAppenders, Figures{Offered: 100, Served: 40}, half, false},
		{"over a fifth less", plain, OfAppenders, Figures{Offered: 100, Served: 39}, half, true},
		{"less to read", plain, OfReaders, Figures{Offered: 50, Served: 50}, all, false},
		{"more to read", plain, OfReaders, Figures{Offered: 200, Served: 100}, all, false},
		{"twice as slow", plain, OfQuiet, Figures{Offered: 100, Served: 100, Median: 210 * ms, Slow: 410 * ms}, all, false},
		{"a higher median", plain, OfQuiet, Figures{Offered: 100, Served: 100, Median: 211 * ms}, all, true},
		{"a longer tail", plain, OfQuiet, Figures{Offered: 100, Served: 100, Slow: 411 * ms}, all, true},
		{"slower, but more", plain, OfAppenders, Figures{Offered: 100, Served: 60, Median: second}, half, false},
		{"repeats", plain, OfConsumer, Figures{Offered: 100, Served: 100, Repeated: 6}, all, true},
		{"twice a consumer's own time", upload, OfConsumer, Figures{Offered: 100, Served: 100, Median: 2 * second}, all, false},
		{"more than that", upload, OfConsumer, Figures{Offered: 100, Served: 100, Median: 3 * second}, all, true},
	} {
		if how := howWorse(c.mix, c.sort, c.now, c.before); (how != "") != c.isWorse {
			t.Errorf("%s: got %q, want worse to be %t", c.name, how, c.isWorse)
		}
	}
}
