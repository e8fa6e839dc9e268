//go:build long

package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/await"
)

var programSeeds = flag.Int("e2e.programs", 400, "number of random programs in TestUpgradeKeepsWhatWorkflowsDo")

// observation is what the program in programsFolder prints for one seed.
type observation struct {
	End                     string
	Effects, Answers, Notes []string
	Traits                  map[string]bool
}

func (o observation) equals(other observation) bool {
	return o.End == other.End && slices.Equal(o.Effects, other.Effects) && slices.Equal(o.Answers, other.Answers)
}

func (o observation) hasNote(text string) bool { return strings.Contains(fmt.Sprint(o.Notes), text) }

// firstGeneration returns the effects up to the return of the first function, except for the effects of stray branches.
func (o observation) firstGeneration() []string {
	effects := slices.DeleteFunc(slices.Clone(o.Effects), func(e string) bool { return e == "stray" })
	if last := slices.IndexFunc(effects, func(e string) bool { return strings.HasPrefix(e, "saw") }); last >= 0 {
		return effects[:last+1]
	}
	return effects
}

// correction allows a difference, because the release has broken a sentence of its own manual.
type correction struct {
	page, sentence string
	applies        func(now observation) bool
}

var (
	swallowedAtContinue = correction{"workflows.md", "and keeps its unread signals", func(now observation) bool { return now.Traits["continued"] }}
	strayBranch         = correction{"composing-runs.md", "It is dropped when it only waits for a timer, a signal or a condition",
		func(now observation) bool { return now.Traits["stray"] && now.hasNote("branch was dropped") }}
)

// compare allows a correction to change only what follows the first return of the function.
func (c correction) compare(t *testing.T, tree string, released, now []observation) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(tree, "docs", c.page))
	if !strings.Contains(strings.Join(strings.Fields(string(page)), " "), c.sentence) {
		t.Errorf("the release doesn't say %q: %v", c.sentence, err)
	}
	corrected := 0
	for seed := range *programSeeds {
		switch a, b := released[seed], now[seed]; {
		case a.equals(b):
		case c.applies(b) && slices.Equal(a.firstGeneration(), b.firstGeneration()):
			corrected++
		default:
			t.Errorf("seed %d:\nreleased %+v\nnow      %+v", seed, a, b)
		}
	}
	t.Logf("%d of %d programs differ, because the release says %q", corrected, *programSeeds, c.sentence)
}

// TestUpgradeKeepsWhatWorkflowsDo runs the same random programs in the harnesses of a release and of this tree. By
// default they must behave as in the releases since 0.5, and with EagerSignals and MarkHandled as in 0.4.
func TestUpgradeKeepsWhatWorkflowsDo(t *testing.T) {
	await.Long(t)
	now := runPrograms(t, repositoryRoot(t), metadata.FeatureLevel)
	for _, r := range releases {
		if !r.hasSagas() {
			continue
		}
		t.Run(r.commit, func(t *testing.T) {
			r.skipUnlessChosen(t)
			tree := r.checkOut(t)
			replace(t, filepath.Join(tree, programsFolder), filepath.Join(repositoryRoot(t), programsFolder))
			switch released := runPrograms(t, tree, r.level); r.level {
			case 4:
				swallowedAtContinue.compare(t, tree, released["plain"], now["as in 0.4"])
			case 5:
				strayBranch.compare(t, tree, released["plain"], now["plain"])
				strayBranch.compare(t, tree, released["composed"], now["composed"])
			default:
				for dialect := range now {
					compareExactly(t, dialect, released[dialect], now[dialect])
				}
			}
		})
	}

	signals, fallbacks := 0, 0
	for seed, o := range now["plain"] {
		switch older := now["as in 0.4"][seed]; {
		case o.equals(older):
		case o.hasNote("EagerSignals"):
			signals++
		case o.Traits["fallback"] && o.hasNote("a compensation has failed") && slices.Equal(o.Effects, older.Effects):
			fallbacks++
		default:
			t.Errorf("seed %d differs without a note:\nas in 0.4 %+v\nnow       %+v", seed, older, o)
		}
	}
	t.Logf("the releases conflict over signals in %d programs, and over compensations in %d", signals, fallbacks)
	if signals == 0 || fallbacks == 0 {
		t.Error("the programs must find both conflicts")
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

// runPrograms runs the programs that a feature level can compile.
func runPrograms(t *testing.T, tree string, level uint64) (byDialect map[string][]observation) {
	t.Helper()
	files := []string{"main.go"}
	if level >= 5 {
		files = append(files, "level5.go")
	}
	if level >= 6 {
		files = append(files, "level6.go")
	}
	out := goIn(t, filepath.Join(tree, programsFolder), "run", append(files, strconv.Itoa(*programSeeds))...)
	if err := json.Unmarshal(out, &byDialect); err != nil {
		t.Fatalf("%v: %v", files, err)
	}
	return byDialect
}
