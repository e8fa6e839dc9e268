//go:build long

package e2e

import (
	"encoding/json"
	"flag"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

var programSeeds = flag.Int("e2e.programs", 400, "number of random programs in TestUpgradeKeepsWhatWorkflowsDo")

// observation is what the program in programsFolder prints for one seed.
type observation struct {
	End              string
	Effects, Answers []string
}

func (o observation) equals(other observation) bool {
	return o.End == other.End && slices.Equal(o.Effects, other.Effects) && slices.Equal(o.Answers, other.Answers)
}

// TestUpgradeKeepsWhatWorkflowsDo runs the same random programs in the harnesses of the last release and of this tree.
func TestUpgradeKeepsWhatWorkflowsDo(t *testing.T) {
	await.Long(t)
	root, tree := repositoryRoot(t), lastRelease().checkOut(t)
	replace(t, filepath.Join(tree, programsFolder), filepath.Join(root, programsFolder))
	released, now := runPrograms(t, tree), runPrograms(t, root)
	for dialect := range now {
		compareExactly(t, dialect, released[dialect], now[dialect])
	}
}

func compareExactly(t *testing.T, dialect string, released, now []observation) {
	t.Helper()
	for seed := range *programSeeds {
		if a, b := released[seed], now[seed]; !a.equals(b) {
			t.Errorf("%s, seed %d:\nreleased %+v\nnow      %+v", dialect, seed, a, b)
		}
	}
}

const programsFolder = "ringactor/workflow/testdata/programs"

func runPrograms(t *testing.T, tree string) (byDialect map[string][]observation) {
	t.Helper()
	out := goIn(t, filepath.Join(tree, programsFolder), "run", "main.go", "composed.go", "eager.go", strconv.Itoa(*programSeeds))
	if err := json.Unmarshal(out, &byDialect); err != nil {
		t.Fatal(err)
	}
	return byDialect
}
