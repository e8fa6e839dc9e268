package testkit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// savedPlan is a plan as a file.
type savedPlan struct {
	Test      string  `json:"test"`
	Seed      uint64  `json:"seed"`
	Vary      uint64  `json:"vary,omitempty"`       // see -testkit.vary
	LowLimits bool    `json:"low_limits,omitempty"` // the seed has drawn the limits that have no setting
	Extended  bool    `json:"extended,omitempty"`   // the seed has drawn the optional part of one of the kit's own worlds
	Rewinds   bool    `json:"rewinds,omitempty"`    // the seed has drawn operators who rewind runs
	Distant   bool    `json:"distant,omitempty"`    // the seed has spread the nodes over zones or regions
	Far       bool    `json:"far,omitempty"`        // its round trips are up to a third of the election timeout
	Bubble    bool    `json:"bubble,omitempty"`     // the seed has run in a bubble
	Drains    bool    `json:"drains,omitempty"`     // its App is deployed with drains, and has clients for them and for outages
	Waits     bool    `json:"waits,omitempty"`      // its deployments wait for the replicas of each node
	Invariant string  `json:"invariant"`
	Message   string  `json:"message"`
	Faults    []Fault `json:"faults"`
}

// planDir holds saved plans, and beside each the log of the run that failed.
const planDir = "testdata/testkit"

var nodeInMessage = regexp.MustCompile(`\bnode (\d+)`)

// report says what failed, what the nodes warned of before, and the last events of the nodes that the failure names.
func (w *World) report(lines int) string {
	f := w.Failure()
	var nodes []int
	for _, found := range nodeInMessage.FindAllStringSubmatch(f.Message, -1) {
		if id, err := strconv.Atoi(found[1]); err == nil && !slices.Contains(nodes, id) {
			nodes = append(nodes, id)
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%v\n", f)
	if warnings := w.log.lines; len(warnings) > 0 {
		warnings = warnings[max(0, len(warnings)-lines/3):]
		fmt.Fprintf(&b, "last warnings of the nodes:\n  %s\n", strings.Join(warnings, "\n  "))
	}
	if len(nodes) > 0 {
		fmt.Fprintf(&b, "last events of nodes %v:\n  %s\n", nodes, strings.Join(w.Last(lines, nodes...), "\n  "))
	}
	if w.Steps() > 0 && (len(nodes) == 0 || lines > 60) {
		fmt.Fprintf(&b, "last events:\n  %s\n", strings.Join(w.Last(lines), "\n  "))
	}
	return b.String()
}

// reportFailure saves the faults that matter, and fails the test.
func reportFailure(t *testing.T, s Scenario, r result) {
	t.Helper()
	if *stopFlag > 0 { // a run that is looked at again: everything is saved already
		t.Fatalf("seed %d: %s", r.seed, r.report)
	}
	t.Fatal(explain(t, s, r))
}

// explain shrinks and saves the faults of a failure, and returns the report of the run that has only those.
func explain(t *testing.T, s Scenario, r result) string {
	shrunk, replays := r, false
	if *shrinkFlag && r.failure.Invariant != world.Blocked { // each try may take seconds
		shrunk, replays = shrink(t, s, r)
	}
	f := shrunk.failure
	path := save(t, savedPlan{
		Test: t.Name(), Seed: r.seed, Vary: r.vary, LowLimits: r.lowLimits, Extended: r.extended, Rewinds: r.rewinds,
		Distant: r.distant, Far: r.far, Bubble: r.inBubble, Drains: r.drains, Waits: r.waits,
		Invariant: f.Invariant, Message: f.Message, Faults: shrunk.injected,
	}, shrunk.log)
	flags := fmt.Sprintf("-testkit.seed=%d -testkit.seeds=1", r.seed)
	if replays {
		flags = "-testkit.plan=" + path
	} else if r.vary > 0 {
		flags += fmt.Sprintf(" -testkit.vary=%d", r.vary)
	}
	return fmt.Sprintf("seed %d: %sfaults: %d, cut down to %d, saved as %s beside a .log of the run\nreproduce: %s",
		r.seed, shrunk.report, len(r.injected), len(shrunk.injected), path, reproduce(t.Name(), flags, shrunk))
}

// reproduce is the command that repeats the run that flags select. Unless that has a story, it prints every turn up to the failure.
func reproduce(test, flags string, r result) string {
	parts := strings.Split(test, "/")
	for i, p := range parts {
		parts[i] = "^" + regexp.QuoteMeta(p) + "$"
	}
	if !r.hasStory {
		flags += fmt.Sprintf(" -testkit.stop=%d -testkit.trace", r.failure.Step)
	}
	return fmt.Sprintf("go test %s -run '%s' %s%s", packagePath(), strings.Join(parts, "/"), tagsFlag(), flags)
}

// tagsFlag repeats the build tags of the running test, which may not exist without them.
func tagsFlag() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "-tags" {
				return "-tags=" + s.Value + " "
			}
		}
	}
	return ""
}

// packagePath is that of the package whose test runs.
func packagePath() string {
	if info, ok := debug.ReadBuildInfo(); ok && info.Path != "" {
		return strings.TrimSuffix(info.Path, ".test")
	}
	return "."
}

// seedReport is a line of the file that -testkit.report names.
type seedReport struct {
	Seed      uint64   `json:"seed"`
	Hash      uint64   `json:"hash"` // of the trace
	Steps     uint64   `json:"steps"`
	Reached   []string `json:"reached"` // the names of [World.Sometimes] that were true
	Unreached []string `json:"unreached"`
}

func (r *result) appendTo(t *testing.T, path string) {
	if path == "" {
		return
	}
	line := seedReport{Seed: r.seed, Hash: r.hash, Steps: r.steps}
	for _, name := range slices.Sorted(maps.Keys(r.sometimes)) {
		if r.sometimes[name] {
			line.Reached = append(line.Reached, name)
		} else {
			line.Unreached = append(line.Unreached, name)
		}
	}
	b, err := json.Marshal(line)
	if err == nil {
		var f *os.File
		if f, err = os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600); err == nil { //nolint:gosec // the user's own
			_, err = f.Write(append(b, '\n'))
			err = errors.Join(err, f.Close())
		}
	}
	if err != nil {
		t.Errorf("-testkit.report: %v", err)
	}
}

// planName replaces what the name of a file can't contain.
func planName(test string) string {
	return strings.Map(func(r rune) rune {
		if r == '/' || filepath.Separator == '\\' && strings.ContainsRune(`\:*?"<>|`, r) {
			return '_'
		}
		return r
	}, test)
}

// save writes the plan, and the log of the run beside it.
func save(t *testing.T, p savedPlan, log string) string {
	b, err := json.MarshalIndent(p, "", "  ")
	if err == nil {
		err = os.MkdirAll(planDir, 0o750)
	}
	path := filepath.Join(planDir, fmt.Sprintf("%s-%d.json", planName(t.Name()), p.Seed))
	if err == nil {
		err = os.WriteFile(path, append(b, '\n'), 0o600)
	}
	if err == nil {
		err = os.WriteFile(strings.TrimSuffix(path, ".json")+".log", []byte(log), 0o600)
	}
	if err != nil {
		return "nothing: " + err.Error()
	}
	return path
}

func savedPlans(t *testing.T) []string {
	files, err := filepath.Glob(filepath.Join(planDir, planName(t.Name())+"-*.json"))
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(files)
	return files
}

func readPlan(t *testing.T, file string) savedPlan {
	t.Helper()
	f, err := os.Open(file) //nolint:gosec // a file of the test's own
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(io.LimitReader(f, 64<<20))
	var p savedPlan
	if err = errors.Join(err, f.Close()); err == nil {
		err = json.Unmarshal(b, &p)
	}
	if err != nil {
		t.Fatalf("plan %s: %v", file, err)
	}
	return p
}

// replay runs saved plans.
func replay(t *testing.T, s Scenario, files ...string) {
	t.Helper()
	var plans []savedPlan
	for _, file := range files {
		plans = append(plans, readPlan(t, file))
	}
	run := func(i int) result {
		p := plans[i]
		return runSeed(t, p.Seed, s, runOptions{
			faults: append([]Fault{}, p.Faults...), vary: p.Vary, usualLimits: !p.LowLimits, basic: !p.Extended,
			noRewinds: !p.Rewinds, nearby: !p.Distant, notFar: !p.Far, bubble: p.Bubble, noDrains: !p.Drains,
			noWaits: !p.Waits,
		})
	}
	for r := range inOrder(t, s.workers(), len(plans), func() bool { return true }, run) {
		if r.failure != nil {
			t.Fatalf("saved plan %s fails again: %sreproduce: %s", files[0], r.report, reproduce(t.Name(), "-testkit.plan="+files[0], r))
		}
		files = files[1:]
	}
}
