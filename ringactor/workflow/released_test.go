package workflow_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/testkit/await"
)

var programSeeds = flag.Int("workflow.programs", 400, "number of random programs in TestSameAsReleased")

// observation is what testdata/programs prints for one seed.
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

// TestSameAsReleased runs the same random programs in the harnesses of 0.4, 0.5 and this tree. By default they must
// behave as in 0.5, and with EagerSignals and MarkHandled as in 0.4.
func TestSameAsReleased(t *testing.T) {
	await.Long(t)
	tree4, tree5 := checkOut(t, "f12a168"), checkOut(t, "11aabf7")
	v4, v5, now := runPrograms(t, tree4, "main.go"), runPrograms(t, tree5, "main.go", "level5.go"), runPrograms(t, "../..", "main.go", "level5.go", "level6.go")
	strayBranch.compare(t, tree5, v5["plain"], now["plain"])
	strayBranch.compare(t, tree5, v5["composed"], now["composed"])
	swallowedAtContinue.compare(t, tree4, v4["plain"], now["as in 0.4"])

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

// checkOut skips the test if this is no clone with the commit.
func checkOut(t *testing.T, commit string) (tree string) {
	t.Helper()
	source, err := exec.CommandContext(t.Context(), "git", "-C", "../..", "archive", "--format=zip", "-0", commit, "--", ":!:*/testdata/*").Output()
	if err != nil {
		report := t.Skipf
		if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
			report = t.Fatalf
		}
		report("release %s is needed from the history (git fetch --unshallow): %v", commit, err)
	}
	tree = t.TempDir()
	files, err := zip.NewReader(bytes.NewReader(source), int64(len(source)))
	if err == nil {
		err = errors.Join(os.CopyFS(tree, files), os.CopyFS(filepath.Join(tree, programsFolder), os.DirFS("testdata/programs")))
	}
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

const programsFolder = "ringactor/workflow/testdata/programs"

// runPrograms has the flags with which node/e2e builds the releases, so that CI compiles them only once.
func runPrograms(t *testing.T, tree string, files ...string) (byDialect map[string][]observation) {
	t.Helper()
	var stderr bytes.Buffer
	run := exec.CommandContext(t.Context(), "go", slices.Concat([]string{"run", "-trimpath", "-buildvcs=false"}, files, []string{strconv.Itoa(*programSeeds)})...)
	run.Dir, run.Env, run.Stderr = filepath.Join(tree, programsFolder), append(os.Environ(), "CGO_ENABLED=0"), &stderr
	out, err := run.Output()
	if err == nil {
		err = json.Unmarshal(out, &byDialect)
	}
	if err != nil {
		t.Fatalf("%v: %v\n%s", files, err, &stderr)
	}
	return byDialect
}
