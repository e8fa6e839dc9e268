package testkit

import (
	"regexp"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

func TestRunsOverlapAndKeepTheirOrder(t *testing.T) {
	secondEnded := make(chan struct{})
	got := slices.Collect(inOrder(t, 2, 5, func() bool { return true }, func(i int) int {
		switch i {
		case 0:
			<-secondEnded
		case 1:
			close(secondEnded)
		}
		return i
	}))
	if want := []int{0, 1, 2, 3, 4}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestNoRunOutlivesItsLoop(t *testing.T) {
	const count = 1 << 20
	var begun, ended atomic.Int64
	for range inOrder(t, 4, count, func() bool { return true }, func(int) int64 {
		begun.Add(1)
		return ended.Add(1)
	}) {
		break
	}
	if begun.Load() != ended.Load() || begun.Load() == count {
		t.Errorf("%d of %d runs have begun, and %d have ended", begun.Load(), count, ended.Load())
	}
}

// The summary has the combined hash and all counts, and a failure names the lowest seed that fails.
func TestParallelSeedsHaveTheSameResults(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	for mode, result := range map[string]string{"fixed": `(?s)operations ok=.*hash=\w+`, "bug": `seed \d+: .* at step \d+`} {
		var results []string
		for _, parallel := range []string{"-test.parallel=1", "-test.parallel=3"} {
			out, _ := planted(t, t.TempDir(), mode, "-testkit.seeds=5", "-testkit.shrink=false", parallel)
			results = append(results, regexp.MustCompile(result).FindString(out))
		}
		if results[0] == "" || results[0] != results[1] {
			t.Errorf("one after the other:\n%s\nin parallel:\n%s", results[0], results[1])
		}
	}
}
