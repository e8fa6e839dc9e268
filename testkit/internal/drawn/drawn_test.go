//go:build long

package drawn

import (
	"flag"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	firstSeed = flag.Uint64("drawn.seed", 1, "the seed of the first mix")
	seeds     = flag.Uint64("drawn.seeds", 200, "how many mixes to draw")
	takes     = flag.Int("drawn.takes", 3, "in how many takes of a mix a sort must fare worse")
)

type release struct{ name, commit string }

// lastRelease is the one to compare with.
var lastRelease = release{"0.13", "eda293f3"}

// TestDrawnWorkloads fails for each mix in which a sort of caller fares clearly worse than on the last release.
func TestDrawnWorkloads(t *testing.T) {
	released, now := lastRelease.version(t), workingTree(t)
	for i := range *seeds {
		seed := *firstSeed + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			if compare(t, draw(seed), func(mix Mix) Result { return released.run(t, mix) }, now); t.Failed() {
				t.Logf("to repeat it: go test -tags long ./testkit/internal/drawn -run TestDrawnWorkloads -v -drawn.seed=%d -drawn.seeds=1", seed)
			}
		})
	}
}

// compare runs further takes only while a sort has fared worse in all so far. One lost packet or one late heartbeat can
// change a whole run, but not each of them.
func compare(t *testing.T, mix Mix, earlier func(Mix) Result, tree version) {
	t.Logf("the mix:\n%s", describe(mix))
	var worse map[Sort]string
	for take := range *takes {
		mix.Take = take
		before, now := earlier(mix), tree.run(t, mix)
		t.Logf("take %d:\n%s", take+1, table(map[string]Result{"before": before, "now": now}))
		if now.Failure != "" {
			t.Fatalf("the run has failed: %s", now.Failure)
		}
		found := map[Sort]string{}
		for sort := range before.Figures {
			if take > 0 && worse[sort] == "" || isRightlyLeftBehind(mix, sort, now, before) {
				continue
			}
			if how := howWorse(mix, sort, withHeadStart(sort, now, before), before.Figures[sort]); how != "" {
				found[sort] = how
			}
		}
		if len(found) == 0 {
			return
		}
		worse = found
	}
	for _, sort := range slices.Sorted(maps.Keys(worse)) {
		t.Errorf("mix %d, %s: %s", mix.Seed, sort, worse[sort])
	}
}

func describe(mix Mix) string {
	var lines []string
	for field, value := range reflect.ValueOf(mix).Fields() {
		if !value.IsZero() {
			lines = append(lines, fmt.Sprintf("%-9s %+v", field.Name, reflect.Indirect(value)))
		}
	}
	return strings.Join(lines, "\n")
}

func table(results map[string]Result) string {
	const precision = 100 * time.Microsecond
	var lines []string
	for name, result := range results {
		if result.Failure != "" {
			lines = append(lines, fmt.Sprintf("%s has failed: %s", name, result.Failure))
		}
		for sort, f := range result.Figures {
			lines = append(lines, fmt.Sprintf("%-11s %-6s %6d of %6d served, median %8v, slow %8v, %d busy, %d repeated",
				sort, name, f.Served, f.Offered, f.Median.Round(precision), f.Slow.Round(precision), f.Busy, f.Repeated))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
