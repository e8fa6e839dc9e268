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
func howWorse(mix Mix, sort Sort, now, before Figures, release string) string {
	few := max(before.Offered/20, 1)
	// Readers and consumers are offered less if the writers have fared worse, which isn't their loss.
	missing := min(before.Served, int(before.share()*float64(now.Offered))) - now.Served
	behind := firstPagesWait(mix, sort, release)
	missing -= int(float64(before.Served) * float64(behind) / float64(mix.Lasts+1))
	var own time.Duration
	if sort == OfConsumer { // it only seems quicker than its function if acknowledgements are late
		own = mix.Consumer.PerCall
	}
	limit := func(d time.Duration) time.Duration { return 2*max(d, own) + 10*ms + behind }
	switch {
	case now.Repeated > 2*before.Repeated+few:
		return fmt.Sprintf("%d repeats instead of %d", now.Repeated, before.Repeated)
	case (needsAPrediction(mix, sort, before) || hasNoRoundTripsToSpare(mix, sort, before, release)) && missing <= before.Served/2:
		return ""
	case missing > few && (missing > before.Served/5 || before.Served == before.Offered):
		return fmt.Sprintf("%d of %d served instead of %d of %d", now.Served, now.Offered, before.Served, before.Offered)
	case now.Served > before.Served*11/10: // the times are those of other calls
		return ""
	case now.Median > limit(before.Median)+batchWait(mix, sort):
		return fmt.Sprintf("a median of %v instead of %v", now.Median.Round(ms), before.Median.Round(ms))
	case now.Slow > limit(before.Slow)+batchWait(mix, sort)+handoverWait(mix, sort):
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

// Each allowance below is the price of a promise, and a note on upgrading names it.

// batchWait allows for a producer's small batches, which wait for the earlier ones: to the leader and on to the followers.
func batchWait(mix Mix, sort Sort) time.Duration {
	if sort != OfProducer || mix.Producer.Events*mix.Producer.Size >= 64<<10 {
		return 0
	}
	return 2 * (mix.Links.RoundTrip + mix.Links.Detour)
}

// needsAPrediction allows for refusing only after a wait. If a few appends on an overloaded link take up most of their
// timeout, even one that hasn't waited may be late. 0.9 refused those by an estimate, which also refused bursts on idle links.
func needsAPrediction(mix Mix, sort Sort, before Figures) bool {
	if sort != OfAppenders || before.Busy == 0 || mix.Links.Rate == 0 {
		return false
	}
	const few = 4
	took := mix.Links.RoundTrip + time.Duration(few*mix.Appenders.Events*mix.Appenders.Size)*second/time.Duration(mix.Links.Rate)
	return took > mix.Appenders.Timeout*3/4
}

// hasNoRoundTripsToSpare allows for the window with which topics share a link, and which 0.8 lacks. It needs round trips to
// open for a burst, or to tell a longer path from a queue. So calls that came that close to their timeouts may now miss them.
func hasNoRoundTripsToSpare(mix Mix, sort Sort, before Figures, release string) bool {
	writer := map[Sort]*Writer{OfAppenders: mix.Appenders, OfBurst: mix.Burst}[sort]
	if writer == nil || release != "0.8" {
		return false
	}
	roundTrip := mix.Links.RoundTrip + mix.Links.Detour
	if slices.ContainsFunc(mix.Hiccups, func(h Hiccup) bool { return h.Trouble == LongLinks }) {
		roundTrip += 300 * ms // as the driver lengthens them
	}
	return before.Slow+2*roundTrip > writer.Timeout
}

// handoverWait allows for a handover, which waits up to four seconds for the running call.
func handoverWait(mix Mix, sort Sort) time.Duration {
	if sort != OfConsumer || !slices.ContainsFunc(mix.Hiccups, isMove) {
		return 0
	}
	return min(4*second, 5*(mix.Consumer.PerCall+100*mix.Consumer.PerEvent))
}

func isMove(h Hiccup) bool { return h.Trouble == Election || h.Trouble == Restart }

// firstPagesWait allows for pages that begin with one event, so that a slow function never times out. Only 0.8 lacks that
// promise. It returns how far a function with a fixed cost may fall behind: six calls for the start and for each move, and
// the part of a slow spell that these calls may lose.
func firstPagesWait(mix Mix, sort Sort, release string) time.Duration {
	if sort != OfConsumer || release != "0.8" {
		return 0
	}
	ramp := 6 * mix.Consumer.PerCall
	wait := ramp
	for _, h := range mix.Hiccups {
		if isMove(h) {
			wait += ramp
		}
	}
	if mix.Consumer.Variation == SlowSpell {
		wait += min(4*ramp, mix.Lasts/6)
	}
	return wait
}

// isRightlyLeftBehind allows for a follower that leaves its in-sync set because it is much slower than the others. It
// was, if the writers get more than twice as much as they did with it.
func isRightlyLeftBehind(sort Sort, now, before Result) bool {
	return sort == OfFollowers && slices.ContainsFunc([]Sort{OfAppenders, OfProducer}, func(writers Sort) bool {
		return now.Figures[writers].Served > 2*before.Figures[writers].Served
	})
}

func TestWhatIsClearlyWorse(t *testing.T) {
	all := Figures{Offered: 100, Served: 100, Median: 100 * ms, Slow: 200 * ms}
	half := Figures{Offered: 100, Served: 50, Median: 100 * ms, Slow: 200 * ms}
	plain := Mix{Lasts: time.Minute, Links: Links{RoundTrip: 80 * ms}, Producer: &Writer{Events: 1, Size: 64 << 10}, Consumer: &Consumer{PerCall: 100 * ms}}
	smallBatches, handover := plain, plain
	smallBatches.Producer = &Writer{Events: 1, Size: 100}
	handover.Hiccups = []Hiccup{{Trouble: Election}}
	upload := Mix{Lasts: time.Minute, Consumer: &Consumer{PerCall: second}}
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
		{"small batches wait", smallBatches, OfProducer, Figures{Offered: 100, Served: 100, Median: 300 * ms}, all, false},
		{"large batches don't", plain, OfProducer, Figures{Offered: 100, Served: 100, Median: 300 * ms}, all, true},
		{"a handover waits", handover, OfConsumer, Figures{Offered: 100, Served: 100, Slow: 2100 * ms}, all, false},
		{"but only for the call", handover, OfConsumer, Figures{Offered: 100, Served: 100, Slow: 2200 * ms}, all, true},
		{"the first pages are small", upload, OfConsumer, Figures{Offered: 100, Served: 86, Median: 8 * second, Slow: 8 * second}, all, false},
		{"but cost no more time", upload, OfConsumer, Figures{Offered: 100, Served: 100, Median: 9 * second}, all, true},
		{"and no more events", upload, OfConsumer, Figures{Offered: 100, Served: 84}, all, true},
	} {
		if how := howWorse(c.mix, c.sort, c.now, c.before, "0.8"); (how != "") != c.isWorse {
			t.Errorf("%s: got %q, want worse to be %t", c.name, how, c.isWorse)
		}
	}
	if howWorse(upload, OfConsumer, Figures{Offered: 100, Served: 100, Median: 3 * second}, all, "0.9") == "" {
		t.Error("small first pages excuse a delay against a release that has them too")
	}
}

func TestOnlyTightTimeoutsOnFullLinksNeedAPrediction(t *testing.T) {
	mix := Mix{Links: Links{RoundTrip: 150 * ms, Rate: 300_000}, Appenders: &Writer{Events: 1, Size: 50_000, Timeout: second}}
	refusing, half := Figures{Offered: 100, Served: 40, Busy: 40}, Figures{Offered: 100, Served: 20}
	if how := howWorse(mix, OfAppenders, half, refusing, "0.9"); how != "" {
		t.Errorf("half as many with a tight timeout: %s", how)
	}
	if howWorse(mix, OfAppenders, Figures{Offered: 100, Served: 19}, refusing, "0.9") == "" {
		t.Error("less than half passes")
	}
	mix.Appenders.Timeout = 2 * second
	if howWorse(mix, OfAppenders, half, refusing, "0.9") == "" {
		t.Error("half as many pass although the timeout leaves time to wait")
	}
}

func TestOnlyCallsNearTheirTimeoutsPayForTheWindow(t *testing.T) {
	mix := Mix{Links: Links{RoundTrip: 150 * ms}, Burst: &Writer{Timeout: 2 * second}}
	fewer := Figures{Offered: 100, Served: 70}
	for _, c := range []struct {
		slow    time.Duration
		release string
		isWorse bool
	}{{1800 * ms, "0.8", false}, {1600 * ms, "0.8", true}, {1800 * ms, "0.9", true}} {
		if how := howWorse(mix, OfBurst, fewer, Figures{Offered: 100, Served: 100, Slow: c.slow}, c.release); (how != "") != c.isWorse {
			t.Errorf("against %v on %s: got %q, want worse to be %t", c.slow, c.release, how, c.isWorse)
		}
	}
}
