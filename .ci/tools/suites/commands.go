package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	goTest        = regexp.MustCompile("go test [^`\n]*")
	packageInCall = regexp.MustCompile(` \./([\w./-]+)`)
	moduleInCall  = regexp.MustCompile(` -C (\S+)`)
	patternInCall = regexp.MustCompile(` -(?:run|bench|fuzz)[ =]'?([^'\s/]+)`)
	tagInCall     = regexp.MustCompile(` -tags[ =]long\b`)
)

// checkCommands reports each "go test" in the docs that would pass without running what it names.
func checkCommands(root fs.FS, tests []test) error {
	var faults []error
	err := walk(root, ".md", func(file string, text []byte) error {
		for _, command := range goTest.FindAllString(string(text), -1) {
			if err := checkCommand(command, tests); err != nil {
				faults = append(faults, fmt.Errorf("%s: %s: %w", file, command, err))
			}
		}
		return nil
	})
	return errors.Join(append(faults, err)...)
}

func checkCommand(command string, tests []test) error {
	module, pattern := ".", ""
	if m := moduleInCall.FindStringSubmatch(command); m != nil {
		module = m[1]
	}
	for _, m := range patternInCall.FindAllStringSubmatch(command, -1) {
		if m[1] != "^$" {
			pattern = m[1]
		}
	}
	names, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	var folders []string
	for _, m := range packageInCall.FindAllStringSubmatch(command, -1) {
		if !strings.HasSuffix(m[1], "...") {
			folders = append(folders, path.Join(module, m[1]))
		}
	}
	var named []string
	var quick int
	for _, t := range tests {
		if t.long && slices.Contains(folders, t.folder) && names.MatchString(t.name) {
			named = append(named, t.name)
			if t.quick {
				quick++
			}
		}
	}
	switch {
	case len(folders) == 0:
		return nil
	case len(named) == 0:
		return errors.New("there is no such test")
	case !tagInCall.MatchString(command) && (quick == 0 || pattern != "" && pattern != "." && quick < len(named)):
		return errors.New("it needs -tags long")
	}
	return checkAlternatives(pattern, named)
}
