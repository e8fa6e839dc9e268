package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

const (
	scriptFile = ".ci/run"
	modulePath = "github.com/hupe1980/rivven-cluster"
	// worldsFolder has the tests that the script's function "simulate" runs.
	worldsFolder = "testkit/internal/worlds"
)

var (
	assignment      = regexp.MustCompile(`^\s*(?:local )?(\w+)\+?='\|?([^']*)'`)
	patternInScript = regexp.MustCompile(`(^\s*simulate| -run| -test\.run)[ =]([^\s;]+)`)
	folderInScript  = regexp.MustCompile(`(?: \./|\bcd )([\w/-]+)`)
)

// checkScript reports the patterns in .ci/run that select nothing, in whole or in part. A pattern of tests follows -run,
// -test.run or simulate. A pattern of packages is the value of a variable whose name ends in "_packages".
func checkScript(root fs.FS, tests []test) error {
	text, err := fs.ReadFile(root, scriptFile)
	if err != nil {
		return err
	}
	s := script{tests: tests, variables: map[string]string{}}
	var faults []error
	for i, line := range strings.Split(string(text), "\n") {
		if err := s.checkLine(line); err != nil {
			faults = append(faults, fmt.Errorf("%s:%d: %w", scriptFile, i+1, err))
		}
	}
	return errors.Join(faults...)
}

// script remembers the assignments of earlier lines, so that a pattern in a variable is checked too.
type script struct {
	tests     []test
	variables map[string]string
}

func (s script) checkLine(line string) error {
	if m := assignment.FindStringSubmatch(line); m != nil {
		s.variables[m[1]] = m[2]
		if strings.HasSuffix(m[1], "_packages") {
			return checkAlternatives(m[2], s.packages())
		}
	}
	call := patternInScript.FindStringSubmatch(line)
	if call == nil || strings.HasPrefix(strings.TrimSpace(line), "#") || call[2] == `"$1"` { // simulate's own call
		return nil
	}
	pattern := strings.Trim(call[2], `'"`)
	if value, ok := s.variables[strings.TrimPrefix(pattern, "$")]; ok {
		pattern = value
	}
	folder := worldsFolder
	if m := folderInScript.FindStringSubmatch(line); m != nil {
		folder = m[1]
	}
	return s.checkTests(folder, pattern)
}

// packages returns the import path of each test in the main module.
func (s script) packages() (paths []string) {
	for _, t := range s.tests {
		if t.long && t.module == "." {
			paths = append(paths, path.Join(modulePath, t.folder))
		}
	}
	return paths
}

// checkTests checks an argument of -run, which may name one level of subtests.
func (s script) checkTests(folder, argument string) error {
	pattern, subpattern, hasSubtests := strings.Cut(argument, "/")
	selects, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	var names, subtests []string
	for _, t := range s.tests {
		if t.long && !t.isBenchmark() && t.folder == folder && selects.MatchString(t.name) {
			names = append(names, t.name)
			subtests = append(subtests, t.subtests...)
		}
	}
	if err := checkAlternatives(pattern, names); err != nil || !hasSubtests {
		return err
	}
	return checkAlternatives(subpattern, subtests)
}
