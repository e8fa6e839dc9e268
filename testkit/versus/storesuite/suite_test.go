package storesuite

import (
	"context"
	"encoding/json"
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/localpostgres"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// TestMain lets runner.Start run this test binary as a process of the suite.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "process" {
		os.Exit(runner.Main(context.Background(), []runner.Suite{Suite()}, os.Args[1:], os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

func TestEveryCaseIsMeasured(t *testing.T) {
	if testing.Short() {
		t.Skip("real processes: skipped with -short")
	}
	for _, system := range []string{rivven, postgres} {
		t.Run(system, func(t *testing.T) {
			t.Parallel()
			if err := localpostgres.Find(); err != nil && system == postgres {
				if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
					t.Fatal(err)
				}
				t.Skip(err)
			}
			s := suiteOf(2500)
			defer s.Close()
			for _, c := range s.Cases {
				sample, err := c.Measure[system](t.Context(), runner.Round{Suite: s.Name, Case: c.Name, System: system, For: time.Second})
				if err != nil || sample.Value <= 0 {
					t.Fatalf("%s: %+v, %v", c.Name, sample, err)
				}
				if runtime.GOOS == "linux" && (sample.CPU <= 0 || system == rivven && sample.Memory.OwnMB <= 0) {
					t.Errorf("%s: the processor time or the memory is missing: %+v", c.Name, sample)
				}
			}
		})
	}
}

func TestUpdatesMustEachCountOnce(t *testing.T) {
	for _, c := range []struct {
		name     string
		counters []int64 // of updates that run at the same time
		valid    bool
	}{
		{"in any order", []int64{2, 3, 1}, true},
		{"one is lost", []int64{1, 2, 1}, false},
		{"one counts twice", []int64{1, 3, 4}, false},
	} {
		var k keyModel
		for range c.counters {
			k.beginUpdate()
		}
		valid := true
		for i, counter := range c.counters {
			valid = k.endUpdate(int64(i+1), 1, counter) == nil && valid
		}
		if valid != c.valid {
			t.Errorf("%s: accepted is %v", c.name, valid)
		}
	}
}

func TestReadsMustReturnTheLastUpdate(t *testing.T) {
	m := newModel(2)
	stamp, atLeast := m.keys[0].beginUpdate()
	if err := m.keys[0].endUpdate(stamp, atLeast, 1); err != nil {
		t.Fatal(err)
	}
	updated := func(i int) []byte { return append(m.patch(i, stamp), m.initial(i)[patchBytes:]...) }
	flipped := updated(0)
	flipped[dataBytes-1]++
	if err := m.check(0, 1, record{1, updated(0)}); err != nil {
		t.Error(err)
	}
	for name, r := range map[string]record{
		"stale":                   {0, m.initial(0)},
		"only the counter is new": {1, m.initial(0)},
		"counted twice":           {2, updated(0)},
		"of another key":          {1, updated(1)},
		"damaged":                 {1, flipped},
		"cut off":                 {1, updated(0)[:patchBytes]},
	} {
		if m.check(0, 1, r) == nil {
			t.Errorf("%s: it was accepted", name)
		}
	}
}

func TestZipfPrefersAFewKeys(t *testing.T) {
	const keys, picks = 1000, 100_000
	z, counts := newZipf(keys), make([]int, keys)
	for i := range picks {
		counts[z.pick(float64(i)/picks)]++
	}
	slices.Sort(counts)
	// The weights add up to 7.73, so the first key gets 12.9 % and the last 0.014 %.
	if most, least := counts[keys-1], counts[0]; most/100 != 129 || least < 13 || least > 15 {
		t.Errorf("the keys were picked from %d to %d times", least, most)
	}
}

func TestCartsHaveTheSizesOfTheirCases(t *testing.T) {
	for name, want := range map[string]int{smallCartCase: 2000, largeCartCase: 50_000} {
		if text, err := json.Marshal(cartAt(1, linesOf[name], 0)); err != nil || len(text) < want*95/100 || len(text) > want*105/100 {
			t.Errorf("a cart of %s has %d bytes: %v", name, len(text), err)
		}
	}
}
