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
	judged    = flag.String("drawn.release", "", "compare this release with the earlier ones, instead of the working tree with all")
)

type release struct{ name, commit string }

// releases are those to compare with, the oldest first.
var releases = []release{{"0.9", "03f3ce3"}, {"0.10", "7ff82bd"}, {"0.11", "b1634619"}}

// TestDrawnWorkloads fails for each mix in which a sort of caller fares clearly worse than on one of the releases.
func TestDrawnWorkloads(t *testing.T) {
	versions := chosenVersions(t)
	for i := range *seeds {
		seed := *firstSeed + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			compare(t, seed, versions)
		})
	}
}

// chosenVersions ends with the one that is judged.
func chosenVersions(t *testing.T) (versions []version) {
	for _, r := range releases {
		versions = append(versions, r.version(t))
		if r.name == *judged {
			return versions
		}
	}
	if *judged != "" {
		t.Fatalf("-drawn.release is %q, want one of %v", *judged, releases)
	}
	return append(versions, workingTree(t))
}

// compare runs further takes only while a sort has fared worse in all so far. One lost packet or one late heartbeat can
// change a whole run, but not each of them.
func compare(t *testing.T, seed uint64, versions []version) {
	mix, last := draw(seed), len(versions)-1
	t.Logf("the mix:\n%s", describe(mix))
	var worse map[Sort]string
	for take := range *takes {
		mix.Take = take
		results := make([]Result, len(versions))
		for i, v := range versions {
			results[i] = v.run(t, mix)
		}
		t.Logf("take %d:\n%s", take+1, table(versions, results))
		if results[last].Failure != "" {
			t.Fatalf("the run has failed: %s", results[last].Failure)
		}
		found := map[Sort]string{}
		for i, earlier := range results[:last] {
			for sort := range earlier.Figures {
				if take > 0 && worse[sort] == "" || isRightlyLeftBehind(sort, results[last], earlier) || isRightlyWaiting(sort, results[last], earlier, versions[i].name) {
					continue
				}
				if how := howWorse(mix, sort, withHeadStart(sort, results[last], earlier), earlier.Figures[sort], versions[i].name); how != "" {
					found[sort] = fmt.Sprintf("than on %s: %s", versions[i].name, how)
				}
			}
		}
		if len(found) == 0 {
			return
		}
		worse = found
	}
	for _, sort := range slices.Sorted(maps.Keys(worse)) {
		t.Errorf("mix %d, %s: worse %s", seed, sort, worse[sort])
	}
	t.Logf("to repeat it: go test -tags long ./testkit/internal/drawn -run TestDrawnWorkloads -v -drawn.seed=%d -drawn.seeds=1", seed)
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

func table(versions []version, results []Result) string {
	const precision = 100 * time.Microsecond
	var lines []string
	for i, result := range results {
		if result.Failure != "" {
			lines = append(lines, fmt.Sprintf("%s has failed: %s", versions[i].name, result.Failure))
		}
		for sort, f := range result.Figures {
			lines = append(lines, fmt.Sprintf("%-11s %-4s %6d of %6d served, median %8v, slow %8v, %d busy, %d repeated",
				sort, versions[i].name, f.Served, f.Offered, f.Median.Round(precision), f.Slow.Round(precision), f.Busy, f.Repeated))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
