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
	var own time.Duration
	if sort == OfConsumer { // it only seems quicker than its function if acknowledgements are late
		own = mix.Consumer.PerCall
	}
	limit := func(d time.Duration) time.Duration { return 2*max(d, own) + 10*ms }
	switch {
	case now.Repeated > 2*before.Repeated+few && (release != "0.9" || !paysForLargerPages(mix, now, before)):
		return fmt.Sprintf("%d repeats instead of %d", now.Repeated, before.Repeated)
	case release == "0.9" && needsAPrediction(mix, sort, before) && missing <= before.Served/2:
		return ""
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

// Each allowance below is the price of a promise, and a note on upgrading names it.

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

// paysForLargerPages allows for a page that exceeds a tight timeout because the calls' times vary. Pages that are small
// enough to rule that out starve such a consumer, as on 0.9. So it must get half as much again, and repeat little of it.
func paysForLargerPages(mix Mix, now, before Figures) bool {
	c := mix.Consumer
	isTight := c != nil && c.Variation != Constant && c.Timeout < 15*(c.PerCall+c.PerEvent)
	return isTight && now.Served > before.Served*3/2 && now.Repeated < now.Served/5
}

// isRightlyLeftBehind allows for a follower that leaves its in-sync set because it is much slower than the others. It
// was, if the writers get more than twice as much as they did with it.
func isRightlyLeftBehind(sort Sort, now, before Result) bool {
	return sort == OfFollowers && slices.ContainsFunc([]Sort{OfAppenders, OfProducer}, func(writers Sort) bool {
		return now.Figures[writers].Served > 2*before.Figures[writers].Served
	})
}

// isRightlyWaiting is the reverse. It allows for writers who wait for a healthy follower that 0.9 has left behind for
// a fifth of the time, unless they got more than twice as much without it. Waiting lengthens their times too.
func isRightlyWaiting(sort Sort, now, before Result, release string) bool {
	isKept := before.Figures[OfFollowers].Served < now.Figures[OfFollowers].Served*4/5
	return release == "0.9" && (sort == OfAppenders || sort == OfProducer) && isKept && !isRightlyLeftBehind(OfFollowers, before, now)
}

func TestWritersMayLoseHalfForAFollower(t *testing.T) {
	result := func(followers, appenders int) Result {
		return Result{Figures: map[Sort]Figures{OfFollowers: {Served: followers}, OfAppenders: {Served: appenders}}}
	}
	for _, c := range []struct {
		release              string
		followers, appenders int // of the release, where there are 100 and 50 now
		isRight              bool
	}{{"0.9", 79, 100, true}, {"0.9", 79, 101, false}, {"0.9", 80, 100, false}, {"0.10", 79, 100, false}} {
		if isRightlyWaiting(OfAppenders, result(100, 50), result(c.followers, c.appenders), c.release) != c.isRight {
			t.Errorf("%+v doesn't hold", c)
		}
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
		if how := howWorse(c.mix, c.sort, c.now, c.before, "0.9"); (how != "") != c.isWorse {
			t.Errorf("%s: got %q, want worse to be %t", c.name, how, c.isWorse)
		}
	}
}

func TestOnlyUnevenCallsWithTightTimeoutsMayRepeatPages(t *testing.T) {
	tight := Consumer{PerCall: second, Variation: Fivefold, Timeout: 6 * second}
	starved, served := Figures{Offered: 100, Served: 30}, Figures{Offered: 100, Served: 100, Repeated: 10}
	for _, c := range []struct {
		name, release string
		consumer      Consumer
		now           Figures
		isWorse       bool
	}{
		{"much more is served", "0.9", tight, served, false},
		{"little more is served", "0.9", tight, Figures{Offered: 100, Served: 45, Repeated: 6}, true},
		{"much is repeated", "0.9", tight, Figures{Offered: 100, Served: 100, Repeated: 20}, true},
		{"a release with large pages", "0.10", tight, served, true},
		{"equal calls", "0.9", Consumer{PerCall: second, Variation: Constant, Timeout: 6 * second}, served, true},
		{"an ample timeout", "0.9", Consumer{PerCall: second, Variation: Fivefold, Timeout: time.Minute}, served, true},
	} {
		if how := howWorse(Mix{Consumer: &c.consumer}, OfConsumer, c.now, starved, c.release); (how != "") != c.isWorse {
			t.Errorf("%s: got %q, want worse to be %t", c.name, how, c.isWorse)
		}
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
	if howWorse(mix, OfAppenders, half, refusing, "0.10") == "" {
		t.Error("half as many pass against a release that predicts nothing either")
	}
	mix.Appenders.Timeout = 2 * second
	if howWorse(mix, OfAppenders, half, refusing, "0.9") == "" {
		t.Error("half as many pass although the timeout leaves time to wait")
	}
}
