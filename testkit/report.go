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
	if len(nodes) == 0 || lines > 60 {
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
	faults := r.injected
	if *shrinkFlag && len(faults) > 0 && r.failure.Invariant != world.Blocked { // each try may take seconds
		faults = shrink(t, s, r)
	}
	path := save(t, savedPlan{Test: t.Name(), Seed: r.seed, Vary: r.vary, LowLimits: r.lowLimits, Invariant: r.failure.Invariant, Message: r.failure.Message, Faults: faults}, r.log)
	t.Fatalf("seed %d: %s\nfaults: %d, cut down to %d, saved as %s with a .log of the whole run\nreproduce: %s",
		r.seed, r.report, len(r.injected), len(faults), path, reproduce(t.Name(), r))
}

// reproduce is the command that runs the reported seed again, up to the step that failed.
func reproduce(test string, r result) string {
	parts := strings.Split(test, "/")
	for i, p := range parts {
		parts[i] = "^" + regexp.QuoteMeta(p) + "$"
	}
	vary := ""
	if r.vary > 0 {
		vary = fmt.Sprintf(" -testkit.vary=%d", r.vary)
	}
	return fmt.Sprintf("go test %s -run '%s' -testkit.seed=%d -testkit.seeds=1%s -testkit.stop=%d -testkit.trace",
		packagePath(), strings.Join(parts, "/"), r.seed, vary, r.failure.Step)
}

// packagePath is that of the package whose test runs.
func packagePath() string {
	if info, ok := debug.ReadBuildInfo(); ok && info.Path != "" {
		return strings.TrimSuffix(info.Path, ".test")
	}
	return "."
}

// shrink removes faults for as long as the same invariant fails (delta debugging).
func shrink(t *testing.T, s Scenario, r result) []Fault {
	const attempts = 64
	tries := 0
	fails := func(faults []Fault) bool {
		tries++
		again := runSeed(t, r.seed, s, runOptions{faults: append([]Fault{}, faults...), vary: r.vary})
		return again.failure != nil && again.failure.Invariant == r.failure.Invariant
	}
	faults := slices.Clone(r.injected)
	if !fails(faults) {
		return faults // the failure depends on more than the faults
	}
	for size := (len(faults) + 1) / 2; size >= 1 && tries < attempts; {
		smaller := false
		for at := 0; at < len(faults) && tries < attempts; {
			rest := slices.Delete(slices.Clone(faults), at, min(at+size, len(faults)))
			if fails(rest) {
				faults, smaller = rest, true
			} else {
				at += size
			}
		}
		if !smaller || size > len(faults) {
			size /= 2
		}
	}
	return faults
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

func planName(test string) string { return strings.ReplaceAll(test, "/", "_") }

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
	b, err := io.ReadAll(io.LimitReader(f, 1<<20))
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
		return runSeed(t, p.Seed, s, runOptions{faults: append([]Fault{}, p.Faults...), vary: p.Vary, usualLimits: !p.LowLimits})
	}
	for r := range inOrder(t, s.workers(), len(plans), func() bool { return true }, run) {
		if r.failure != nil {
			t.Fatalf("saved plan %s fails again: %s\nreproduce: go test %s -run '^%s$' -testkit.plan=%s -testkit.stop=%d -testkit.trace",
				files[0], r.report, packagePath(), t.Name(), files[0], r.failure.Step)
		}
		files = files[1:]
	}
}
