package mutants_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/testkit/internal/mutants"
)

var (
	allFlag    = flag.Bool("mutants.all", false, "hunt every mutant instead of one share")
	shareFlag  = flag.Int("mutants.share", 0, "hunt this share of the mutants, from 1 to "+strconv.Itoa(shares)+"; by default it follows the date")
	onlyFlag   = flag.String("mutants.only", "", "hunt only mutants whose name matches this regular expression")
	folderFlag = flag.String("mutants.folder", "", "hunt only mutants that edit a file in or below this folder, such as ringactor/topiclog")
)

const (
	// shares is after how many days the further steps of CI have hunted every mutant.
	shares = 28
	// baselineSeeds is for how many seeds the traces of a mutant that was not found are compared with those of the code as it is.
	baselineSeeds = 10
	// batchSeeds is how many seeds a process runs. Its processor time is known only when it has ended.
	batchSeeds = 5
	unlimited  = time.Duration(math.MaxInt64)
)

// brokenInvariant finds the invariant and the message of a test that saves no plan, such as a row of TestWorkloads.
var brokenInvariant = regexp.MustCompile(`: seed 1: (.+?) at step \d+, t=\S+ (.*)`)

// failedCheck finds the first message of a test that doesn't use the kit.
var failedCheck = regexp.MustCompile(`_test\.go:\d+: (.*)`)

// found is how a hunt ended.
type found struct {
	Invariant string            `json:"invariant"`
	Message   string            `json:"message"`
	Seed      uint64            `json:"seed"`
	took      time.Duration     // processor time
	traces    map[uint64]uint64 // hash by seed
}

// table gathers results of hunts that run side by side.
type table struct {
	binaries map[string]func() (string, error) // by package: builds its tests with all chosen mutants, once

	mu       sync.Mutex
	rows     []string
	found    int
	baseline map[string]map[uint64]uint64 // traces of the code as it is, by hunt and seed
	controls map[control]func() found     // each runs once
}

// control is a seed of a hunt that has caught a mutant. It must pass on the code as it is.
type control struct {
	hunt string
	seed uint64
}

// TestMutants hunts known bugs. Each must be caught within its budget, by the test and an invariant that it names, with
// a seed that passes on the code as it is.
func TestMutants(t *testing.T) {
	await.Long(t)
	root, err := filepath.Abs(filepath.Join("..", "..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	chosen := choose(t)
	overlay, err := mutants.Combine(root, t.TempDir(), chosen)
	if err != nil {
		t.Fatal(err)
	}
	results := &table{
		binaries: make(map[string]func() (string, error)),
		baseline: make(map[string]map[uint64]uint64),
		controls: make(map[control]func() found),
	}
	for _, m := range chosen {
		if pkg := packageOf(m.Hunt); results.binaries[pkg] == nil {
			binary := filepath.Join(t.TempDir(), "hunt.test")
			results.binaries[pkg] = sync.OnceValues(func() (string, error) { return binary, build(t.Context(), root, pkg, overlay, binary) })
		}
	}
	t.Run("hunt", func(t *testing.T) {
		for _, m := range chosen {
			t.Run(m.Name, func(t *testing.T) {
				t.Parallel()
				results.hunt(t, m)
			})
		}
	})
	slices.Sort(results.rows)
	t.Logf("%-38s %-34s %6s %8s  %s\n%s", "mutant", "caught by", "seeds", "seconds", "what it breaks", strings.Join(results.rows, "\n"))
	t.Logf("found %d of %d", results.found, len(chosen))
}

// choose returns the mutants that the flags select, or else today's share.
func choose(t *testing.T) []*mutants.Mutant {
	t.Helper()
	only, err := regexp.Compile(*onlyFlag)
	if err != nil {
		t.Fatalf("-mutants.only: %v", err)
	}
	chosen := readAll(t)
	if *shareFlag < 0 || *shareFlag > shares {
		t.Fatalf("-mutants.share is %d, want 1 to %d", *shareFlag, shares)
	}
	if *shareFlag != 0 || !*allFlag && *onlyFlag == "" && *folderFlag == "" {
		today := int(time.Now().Unix()/(24*60*60))%shares + 1
		share := cmp.Or(*shareFlag, today)
		t.Logf("hunting with -mutants.share=%d", share)
		chosen = shareOf(chosen, share)
	}
	chosen = slices.DeleteFunc(chosen, func(m *mutants.Mutant) bool { return !only.MatchString(m.Name) || !editsFolder(m, *folderFlag) })
	if len(chosen) == 0 {
		t.Fatalf("no mutant has a name that matches %q and edits the folder %q", *onlyFlag, filepath.Clean(*folderFlag))
	}
	return chosen
}

// shareOf returns one of the shares, which count from 1. Mutants with the same hunt stay together, so a share needs few builds.
func shareOf(all []*mutants.Mutant, share int) []*mutants.Mutant {
	sorted := slices.SortedStableFunc(slices.Values(all), func(a, b *mutants.Mutant) int {
		return cmp.Or(cmp.Compare(packageOf(a.Hunt), packageOf(b.Hunt)), cmp.Compare(a.Hunt, b.Hunt))
	})
	return sorted[(share-1)*len(all)/shares : share*len(all)/shares]
}

func TestTheSharesContainEachMutantOnce(t *testing.T) {
	all := readAll(t)
	times := make(map[string]int)
	for share := range shares {
		for _, m := range shareOf(all, share+1) {
			times[m.Name]++
		}
	}
	for _, m := range all {
		if times[m.Name] != 1 {
			t.Errorf("%s is in %d shares", m.Name, times[m.Name])
		}
	}
}

func editsFolder(m *mutants.Mutant, folder string) bool {
	folder = filepath.ToSlash(filepath.Clean(folder))
	return folder == "." || slices.ContainsFunc(m.Edits, func(e mutants.Edit) bool { return strings.HasPrefix(e.File+"/", folder+"/") })
}

func TestAFolderChoosesItsMutants(t *testing.T) {
	m := &mutants.Mutant{Edits: []mutants.Edit{{File: "node/node.go"}, {File: "ringactor/topiclog/call.go"}}}
	for folder, want := range map[string]bool{"": true, "ringactor": true, "./ringactor/topiclog/": true, "ringactor/topic": false, "remote": false} {
		if got := editsFolder(m, folder); got != want {
			t.Errorf("folder %q: got %t, want %t", folder, got, want)
		}
	}
}

func (r *table) hunt(t *testing.T, m *mutants.Mutant) {
	binary, err := r.binaries[packageOf(m.Hunt)]()
	if err != nil {
		t.Fatal(err)
	}
	f := run(t, binary, m.Name, m.Hunt, m.Seeds, m.Budget)
	caught, seeds := f.Invariant, strconv.FormatUint(f.Seed, 10)
	switch {
	case f.Invariant == "":
		caught, seeds = "NOT FOUND", ">"+strconv.Itoa(len(f.traces))
		t.Errorf("not found by hunt %s within %d seeds and %v: %s", m.Hunt, len(f.traces), f.took.Round(time.Second), r.compare(t, binary, m.Hunt, f.traces))
	case !slices.Contains(m.CaughtBy, f.Invariant):
		t.Errorf("seed %d: caught by %q, which says nothing of it (want one of %q): %s", f.Seed, f.Invariant, m.CaughtBy, f.Message)
	default:
		t.Logf("seed %d, after %.1f s: %s: %.300s", f.Seed, f.took.Seconds(), f.Invariant, f.Message)
		if plain := r.runControl(t, binary, control{m.Hunt, f.Seed}); plain.Invariant != "" {
			t.Errorf("hunt %s also finds %q in the code as it is: %s", m.Hunt, plain.Invariant, plain.Message)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !t.Failed() {
		r.found++
	}
	r.rows = append(r.rows, fmt.Sprintf("%-38s %-34s %6s %8.1f  %s", m.Name, caught, seeds, f.took.Seconds(), m.Breaks))
}

// runControl runs a seed on the code as it is, unless another mutant's hunt has done that.
func (r *table) runControl(t *testing.T, binary string, c control) found {
	t.Helper()
	r.mu.Lock()
	once := r.controls[c]
	if once == nil {
		once = sync.OnceValue(func() found { return runBatch(t, binary, "", c.hunt, int(c.seed), 1) })
		r.controls[c] = once
	}
	r.mu.Unlock()
	return once()
}

// compare says whether the edited lines made a difference to any seed.
func (r *table) compare(t *testing.T, binary, hunt string, traces map[uint64]uint64) string {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.baseline[hunt] == nil {
		r.baseline[hunt] = run(t, binary, "", hunt, min(baselineSeeds, len(traces)), unlimited).traces
	}
	same, differ := 0, 0
	for seed, hash := range r.baseline[hunt] {
		switch other, ran := traces[seed]; {
		case ran && other == hash:
			same++
		case ran:
			differ++
		}
	}
	if differ == 0 {
		return fmt.Sprintf("its line never mattered, the traces of all %d seeds are those of the code as it is", same)
	}
	return fmt.Sprintf("its line mattered in %d of %d seeds, and no invariant noticed", differ, same+differ)
}

// build compiles the tests of a package.
func build(ctx context.Context, root, pkg, overlay, binary string) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-tags=long", "-ldflags=-w", "-o", binary, "-overlay", overlay, pkg)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go test -c %s: %w\n%s", pkg, err, out)
	}
	return nil
}

// run hunts until a seed fails or the budget of processor time is used up, so the result doesn't depend on what else the machine does. active is the mutant,
// or empty for none.
func run(t *testing.T, binary, active, hunt string, seeds int, budget time.Duration) found {
	t.Helper()
	all := found{traces: make(map[uint64]uint64)}
	for first := 1; first <= seeds && all.took < budget && all.Invariant == ""; first += batchSeeds {
		f := runBatch(t, binary, active, hunt, first, min(batchSeeds, seeds-first+1))
		f.took += all.took
		maps.Copy(all.traces, f.traces)
		f.traces = all.traces
		all = f
	}
	return all
}

// huntFolder returns a new folder beside the manual, from which the worlds of workflows read the table of open work.
// It links to the test data of the hunt's package, except for the saved plans.
func huntFolder(t *testing.T, hunt string) string {
	t.Helper()
	root := t.TempDir()
	dir := filepath.Join(root, "testkit", "internal", "worlds")
	docs, err := filepath.Abs(filepath.Join("..", "..", "..", "docs"))
	if err = errors.Join(err, os.MkdirAll(dir, 0o700), os.Symlink(docs, filepath.Join(root, "docs"))); err != nil {
		t.Fatal(err)
	}
	data, _ := filepath.Glob(filepath.Join(filepath.Dir(docs), packageOf(hunt), "testdata", "*")) // the pattern is valid
	err = os.Mkdir(filepath.Join(dir, "testdata"), 0o700)
	for _, file := range data {
		if name := filepath.Base(file); name != "testkit" {
			err = errors.Join(err, os.Symlink(file, filepath.Join(dir, "testdata", name)))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// runBatch runs some seeds of a hunt in a folder of their own, where a failure leaves its plan.
func runBatch(t *testing.T, binary, active, hunt string, first, seeds int) (f found) {
	t.Helper()
	dir := huntFolder(t, hunt)
	args := []string{"-test.run", "^" + strings.ReplaceAll(testOf(hunt), "/", "$/^") + "$", "-test.v", "-test.timeout", "55m", "-test.parallel=1"}
	if usesKit(hunt) {
		args = append(args, "-testkit.seed="+strconv.Itoa(first), "-testkit.seeds="+strconv.Itoa(seeds), "-testkit.shrink=false", "-testkit.report=seeds")
	}
	cmd := exec.CommandContext(t.Context(), binary, args...) //nolint:gosec // a binary that was just built
	cmd.Dir, cmd.Env = dir, append(os.Environ(), mutants.Variable+"="+active, "GOGC=400")
	out, err := cmd.CombinedOutput()
	f.took, f.traces = cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), readTraces(t, filepath.Join(dir, "seeds"))
	if !bytes.Contains(out, []byte("=== RUN   "+testOf(hunt)+"\n")) {
		t.Fatalf("there is no hunt %q: %v\n%s", hunt, err, tail(out))
	}
	plans, globErr := filepath.Glob(filepath.Join(dir, "testdata", "testkit", "*.json"))
	if errors.Join(globErr, err) == nil {
		return f
	}
	if _, figures, isWorse := bytes.Cut(out, []byte(workloads.Verdict+":")); isWorse { // a row has one seed, and saves no plan
		f.Invariant = workloads.Verdict
		f.Message = string(figures)
		f.Seed = 1
		return f
	}
	if m := brokenInvariant.FindSubmatch(out); m != nil && len(plans) == 0 {
		f.Invariant = string(m[1])
		f.Message = string(m[2])
		f.Seed = 1
		return f
	}
	if m := failedCheck.FindSubmatch(out); m != nil && len(plans) == 0 && (strings.Contains(hunt, "/internal/") || !usesKit(hunt)) {
		f.Invariant = "the test holds"
		f.Message = string(m[1])
		f.Seed = 1
		return f
	}
	if len(plans) == 0 { // each subtest that fails leaves one
		t.Fatalf("hunt %s ended without a verdict: %v\n%s", hunt, err, tail(out))
	}
	b, err := os.ReadFile(plans[0])
	if err == nil {
		err = json.Unmarshal(b, &f)
	}
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// readTraces reads what -testkit.report wrote.
func readTraces(t *testing.T, file string) map[uint64]uint64 {
	t.Helper()
	b, err := os.ReadFile(file) //nolint:gosec // a file of the test's own
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	traces := make(map[uint64]uint64)
	for line := range bytes.Lines(b) {
		var seed struct{ Seed, Hash uint64 }
		if err := json.Unmarshal(line, &seed); err != nil {
			t.Fatal(err)
		}
		traces[seed.Seed] = seed.Hash
	}
	return traces
}

func tail(out []byte) string {
	const most = 4000
	return string(out[max(0, len(out)-most):])
}
