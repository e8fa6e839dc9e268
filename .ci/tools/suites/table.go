package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const tableFile = ".ci/suites"

// rule is a line of the table.
type rule struct {
	line                 int
	step, module, folder string
	below                bool           // it includes the module's folders below folder
	names                *regexp.Regexp // nil matches all
}

type table []rule

func readTable(root fs.FS) (rules table, _ error) {
	text, err := fs.ReadFile(root, tableFile)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(text), "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0][0] == '#' {
			continue
		}
		if len(fields) < 2 || len(fields) > 3 {
			return nil, fmt.Errorf("%s:%d: want a step, a folder and at most one pattern", tableFile, i+1)
		}
		r := rule{line: i + 1, step: fields[0]}
		r.folder, r.below = strings.CutSuffix(fields[1], "/...")
		r.module = moduleOf(root, r.folder)
		if len(fields) == 3 {
			if r.names, err = regexp.Compile("^(" + fields[2] + ")$"); err != nil {
				return nil, fmt.Errorf("%s:%d: %w", tableFile, r.line, err)
			}
		}
		rules = append(rules, r)
	}
	return rules, nil
}

// ruleOf returns the index of the rule by which a test runs, or -1.
func (rules table) ruleOf(t test) int {
	if !t.long || t.isBenchmark() {
		return -1
	}
	return slices.IndexFunc(rules, func(r rule) bool {
		inFolder := t.folder == r.folder || r.below && t.module == r.module && strings.HasPrefix(t.folder, r.folder+"/")
		return inFolder && (r.names == nil || r.names.MatchString(t.name))
	})
}

func (rules table) stepOf(t test) string {
	if i := rules.ruleOf(t); i >= 0 {
		return rules[i].step
	}
	return ""
}

// plan returns the calls of "go test" for a step, each as the folder of a module followed by arguments. The packages
// that belong wholly to the step share one call for each module.
func (rules table) plan(step string, tests []test) (calls [][]string) {
	names, modules, divided := map[string][]string{}, map[string]string{}, map[string]bool{}
	for _, t := range tests {
		if owner := rules.stepOf(t); owner == step {
			names[t.folder], modules[t.folder] = append(names[t.folder], t.name), t.module
		} else if owner != "" {
			divided[t.folder] = true
		}
	}
	whole := map[string][]string{}
	for _, folder := range slices.Sorted(maps.Keys(names)) {
		module := modules[folder]
		pkg := strings.TrimSuffix("./"+strings.TrimPrefix(folder+"/", module+"/"), "/")
		if divided[folder] {
			calls = append(calls, []string{module, pkg, "-run", "^(" + strings.Join(names[folder], "|") + ")$"})
		} else {
			whole[module] = append(whole[module], pkg)
		}
	}
	for _, module := range slices.Sorted(maps.Keys(whole)) {
		calls = append(calls, append([]string{module}, whole[module]...))
	}
	return calls
}

// check reports the tests that none of the steps runs, and the rules and alternatives that select nothing.
func (rules table) check(tests []test, steps []string) error {
	var faults []error
	selected := map[int][]string{} // the names of tests, by rule
	for _, t := range tests {
		i := rules.ruleOf(t)
		selected[i] = append(selected[i], t.name)
		switch {
		case t.isBenchmark() || t.foreign:
		case !t.long:
			faults = append(faults, fmt.Errorf("%s of %s belongs to no step: its build constraint excludes it from go test -tags long", t.name, t.folder))
		case rules.stepOf(t) == "":
			faults = append(faults, fmt.Errorf("%s of %s belongs to no step: add a line to %s", t.name, t.folder, tableFile))
		}
	}
	for i, r := range rules {
		if !slices.Contains(steps, r.step) {
			faults = append(faults, fmt.Errorf("%s:%d: .ci/run all has no step %s", tableFile, r.line, r.step))
		}
		if len(selected[i]) == 0 {
			faults = append(faults, fmt.Errorf("%s:%d selects no test", tableFile, r.line))
		} else if r.names != nil {
			if err := checkAlternatives(r.names.String(), selected[i]); err != nil {
				faults = append(faults, fmt.Errorf("%s:%d: %w", tableFile, r.line, err))
			}
		}
	}
	return errors.Join(faults...)
}
