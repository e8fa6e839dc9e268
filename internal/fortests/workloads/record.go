package workloads

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// record contains the figures of one row, as they are stored.
type record struct {
	Callers map[string]figures `json:"callers,omitempty"`
	Costs   map[string]float64 `json:"costs,omitempty"`
}

// figures says what one sort of caller got. The rate and the latencies count only the answered calls.
type figures struct {
	Answered  float64 `json:"answered_percent"`
	PerSecond float64 `json:"per_second"`
	MeanMs    float64 `json:"mean_ms"`
	P99Ms     float64 `json:"p99_ms"`
}

func (f figures) String() string {
	return fmt.Sprintf("%v %% answered, %v a second, mean %v ms, p99 %v ms", f.Answered, f.PerSecond, f.MeanMs, f.P99Ms)
}

// isWorseThan leaves margins, because any change to the product shifts the timing of a simulation a little. Callers
// who always got their answers have no margin for failures.
func (f figures) isWorseThan(old figures) bool {
	switch {
	case old.Answered == 0:
		return false
	case old.Answered == 100 && f.Answered < 100:
		return true
	}
	return f.Answered < old.Answered-5 || f.PerSecond < 0.9*old.PerSecond || f.MeanMs > 1.25*old.MeanMs+2 || f.P99Ms > 1.5*old.P99Ms+10
}

// worseThan describes each figure of an older record that is now clearly worse, or missing.
func (r record) worseThan(old record) (worse []string) {
	for _, name := range slices.Sorted(maps.Keys(old.Callers)) {
		if got, ok := r.Callers[name]; !ok || got.isWorseThan(old.Callers[name]) {
			worse = append(worse, fmt.Sprintf("%s: %v; recorded: %v", name, got, old.Callers[name]))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(old.Costs)) {
		if got, ok := r.Costs[name]; !ok {
			worse = append(worse, name+": not measured")
		} else if got > 1.25*old.Costs[name] {
			worse = append(worse, fmt.Sprintf("%s: %v; recorded: %v", name, got, old.Costs[name]))
		}
	}
	return worse
}

func (r record) String() string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(r.Callers)) {
		lines = append(lines, fmt.Sprintf("%s: %v", name, r.Callers[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(r.Costs)) {
		lines = append(lines, fmt.Sprintf("%s: %v", name, r.Costs[name]))
	}
	return strings.Join(lines, "\n")
}

func readRecord(file string) (record, error) {
	var r record
	text, err := os.ReadFile(file)
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return record{}, fmt.Errorf("%s: %w", file, err)
	}
	return r, nil
}

func (r record) write(file string) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, append(text, '\n'), 0o644)
}
