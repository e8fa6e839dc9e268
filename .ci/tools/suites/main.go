// Command suites assigns the repository's tests to the steps of CI, by the table in .ci/suites. It runs in the
// repository's root, and compiles nothing.
//
//	suites list           prints each test with its step and folder
//	suites plan STEP      prints the arguments of each "go test" that the step needs, one call per line
//	suites check STEP...  fails if a test belongs to none of these steps, if a pattern in the table, in .ci/run or in the
//	                      docs has an alternative that selects no test, or if "go test ./..." builds too much
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

func main() {
	if err := run(os.DirFS("."), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(root fs.FS, args []string) error {
	rules, err := readTable(root)
	if err != nil {
		return err
	}
	tests, err := findTests(root)
	if err != nil {
		return err
	}
	switch {
	case len(args) == 1 && args[0] == "list":
		for _, t := range tests {
			if step := rules.stepOf(t); step != "" {
				fmt.Println(step, t.folder, t.name)
			}
		}
		return nil
	case len(args) == 2 && args[0] == "plan":
		for _, call := range rules.plan(args[1], tests) {
			fmt.Println(strings.Join(call, " "))
		}
		return nil
	case len(args) > 1 && args[0] == "check":
		return errors.Join(rules.check(tests, args[1:]), checkScript(root, tests), checkCommands(root, tests), checkQuickBuild())
	}
	return errors.New("usage: suites list | plan STEP | check STEP...")
}
