package mutants_test

import (
	"bytes"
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
	allFlag    = flag.Bool("mutants.all", false, "hunt every mutant instead of the quick ones")
	onlyFlag   = flag.String("mutants.only", "", "hunt only mutants whose name matches this regular expression")
	folderFlag = flag.String("mutants.folder", "", "hunt only mutants that edit a file in or below this folder, such as ringactor/topiclog")
)

const (
	// controlSeeds is how far a hunt goes at least on the code as it is.
	controlSeeds = 3
	// baselineSeeds is for how many seeds the traces of a mutant that was not found are compared with those of the code as it is.
	baselineSeeds = 20
	// batchSeeds is how many seeds a process runs. Its processor time is known only when it has ended.
	batchSeeds = 5
	unlimited  = time.Duration(math.MaxInt64)
	// Of all mutants so many percent must be found, and so many by random clusters alone.
	wantFound, wantRandom = 90, 50
)

// randomHunts draw their clusters, workloads and faults from the seed. The others aim at one part.
var randomHunts = []string{"random", "calls", "bank", "splits", "checkpoints", "coordination"}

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
	mu       sync.Mutex
	rows     []string
	found    int
	random   int
	missed   []string
	far      map[string]int               // seeds by hunt
	baseline map[string]map[uint64]uint64 // traces of the code as it is, by hunt and seed
	combined map[string]string            // by package, a binary that holds most mutants, and the code as it is
	apart    map[string]bool              // mutants that need a binary of their own
}

// TestMutants hunts known bugs, each within its budget. Nine of ten must be found, by an invariant that speaks of them, and half by random clusters; where
// only some are chosen, all of them must be. The same hunts find nothing in the code as it is.
func TestMutants(t *testing.T) {
	await.Long(t)
	root, err := filepath.Abs(filepath.Join("..", "..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	chosen := choose(t)
	results := &table{far: make(map[string]int), baseline: make(map[string]map[uint64]uint64), apart: make(map[string]bool)}
	overlay, apart, err := mutants.Combine(root, t.TempDir(), chosen)
	if err != nil {
		t.Fatal(err)
	}
	results.combined = make(map[string]string)
	for _, m := range chosen {
		if pkg := packageOf(m.Hunt); results.combined[pkg] == "" {
			results.combined[pkg] = build(t, root, pkg, overlay)
		}
	}
	for _, m := range apart {
		results.apart[m.Name] = true
	}
	t.Run("hunt", func(t *testing.T) {
		for _, m := range chosen {
			t.Run(m.Name, func(t *testing.T) {
				t.Parallel()
				results.hunt(t, root, m)
			})
		}
	})
	slices.Sort(results.rows)
	t.Logf("%-38s %-34s %6s %8s  %s\n%s", "mutant", "caught by", "seeds", "seconds", "what it breaks", strings.Join(results.rows, "\n"))
	t.Logf("found %d/%d, %d of them by random clusters", results.found, len(chosen), results.random)
	slices.Sort(results.missed)
	switch all := *allFlag && len(chosen) == len(readAll(t)); {
	case all && 100*results.found < wantFound*len(chosen), !all && len(results.missed) > 0:
		t.Errorf("not found: %s", strings.Join(results.missed, ", "))
	case all && 100*results.random < wantRandom*len(chosen):
		t.Errorf("random clusters found %d of %d mutants, want %d %%", results.random, len(chosen), wantRandom)
	case len(results.missed) > 0:
		t.Logf("not found: %s", strings.Join(results.missed, ", "))
	}
	if !t.Failed() {
		results.control(t)
	}
}

func choose(t *testing.T) []*mutants.Mutant {
	t.Helper()
	only, err := regexp.Compile(*onlyFlag)
	if err != nil {
		t.Fatalf("-mutants.only: %v", err)
	}
	var chosen []*mutants.Mutant
	for _, m := range readAll(t) {
		if only.MatchString(m.Name) && editsFolder(m, *folderFlag) && (m.Quick || *allFlag || *onlyFlag != "" || *folderFlag != "") {
			chosen = append(chosen, m)
		}
	}
	if len(chosen) == 0 {
		t.Fatalf("no mutant has a name that matches %q and edits the folder %q", *onlyFlag, filepath.Clean(*folderFlag))
	}
	return chosen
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

func (r *table) hunt(t *testing.T, root string, m *mutants.Mutant) {
	binary, active := r.combined[packageOf(m.Hunt)], m.Name
	if r.apart[m.Name] {
		overlay, err := m.Apply(root, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		binary, active = build(t, root, packageOf(m.Hunt), overlay), ""
	}
	f := run(t, binary, active, m.Hunt, m.Seeds, m.Budget)
	r.mu.Lock()
	defer r.mu.Unlock()
	caught, seeds := f.Invariant, strconv.FormatUint(f.Seed, 10)
	switch {
	case f.Invariant == "":
		caught, seeds = "NOT FOUND", ">"+strconv.Itoa(len(f.traces))
		r.missed = append(r.missed, m.Name)
		t.Logf("not found by hunt %s within %d seeds and %v: %s", m.Hunt, len(f.traces), f.took.Round(time.Second), r.compare(t, m.Hunt, f.traces))
	case !slices.Contains(m.CaughtBy, f.Invariant):
		r.missed = append(r.missed, m.Name)
		t.Logf("caught by %q, which says nothing of it (want one of %q): %s", f.Invariant, m.CaughtBy, f.Message)
	default:
		r.found++
		if slices.Contains(randomHunts, m.Hunt) {
			r.random++
		}
		r.far[m.Hunt] = max(r.far[m.Hunt], int(f.Seed)) //nolint:gosec // seeds are counted from 1
		t.Logf("seed %d: %s: %.300s", f.Seed, f.Invariant, f.Message)
	}
	r.rows = append(r.rows, fmt.Sprintf("%-38s %-34s %6s %8.1f  %s", m.Name, caught, seeds, f.took.Seconds(), m.Breaks))
}

// compare says whether the edited lines made a difference to any seed.
func (r *table) compare(t *testing.T, hunt string, traces map[uint64]uint64) string {
	t.Helper()
	if r.baseline[hunt] == nil {
		r.baseline[hunt] = run(t, r.combined[packageOf(hunt)], "", hunt, baselineSeeds, unlimited).traces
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

// control runs the hunts as far as the mutants needed them, on the code as it is.
func (r *table) control(t *testing.T) {
	t.Helper()
	t.Run("control", func(t *testing.T) {
		for hunt, seeds := range r.far {
			t.Run(hunt, func(t *testing.T) {
				t.Parallel()
				seeds = max(seeds, controlSeeds)
				f := run(t, r.combined[packageOf(hunt)], "", hunt, seeds, unlimited)
				if f.Invariant != "" {
					t.Fatalf("hunt %s finds %q in the code as it is, seed %d: %s", hunt, f.Invariant, f.Seed, f.Message)
				}
				t.Logf("%d seeds pass in %.1f s", seeds, f.took.Seconds())
			})
		}
	})
}

// build compiles the tests of a package.
func build(t *testing.T, root, pkg, overlay string) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "testkit.test")
	args := []string{"test", "-c", "-vet=off", "-tags=long", "-ldflags=-w", "-o", binary}
	if overlay != "" {
		args = append(args, "-overlay", overlay)
	}
	cmd := exec.CommandContext(t.Context(), "go", append(args, pkg)...) //nolint:gosec // arguments of the test's own
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go test -c: %v\n%s", err, out)
	}
	return binary
}

// run hunts until a seed fails or the budget of processor time is used up, so the result doesn't depend on what else the machine does. active is the mutant,
// empty for none or where the binary has only one.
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
// It links to the records of the workloads in the hunt's package.
func huntFolder(t *testing.T, hunt string) string {
	t.Helper()
	root := t.TempDir()
	dir := filepath.Join(root, "testkit", "internal", "worlds")
	docs, err := filepath.Abs(filepath.Join("..", "..", "..", "docs"))
	if err = errors.Join(err, os.MkdirAll(dir, 0o700), os.Symlink(docs, filepath.Join(root, "docs"))); err != nil {
		t.Fatal(err)
	}
	records := filepath.Join(filepath.Dir(docs), packageOf(hunt), workloads.Folder)
	if err = errors.Join(os.Mkdir(filepath.Join(dir, "testdata"), 0o700), os.Symlink(records, filepath.Join(dir, workloads.Folder))); err != nil {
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
	cmd.Dir, cmd.Env = dir, append(os.Environ(), mutants.Variable+"="+active)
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
