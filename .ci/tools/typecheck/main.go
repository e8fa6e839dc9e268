// Command typecheck prints what keeps a module or its tests from compiling for other platforms.
//
//	typecheck DIR windows/amd64 darwin/arm64
//
// It compiles nothing. So it doesn't notice what only the linker would, such as a function without a body.
package main

import (
	"fmt"
	"os"
	"slices"

	"github.com/hupe1980/rivven-cluster/.ci/tools/typecheck/source"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck DIR GOOS/GOARCH...")
		os.Exit(2)
	}
	faults, err := check(os.Args[1], os.Args[2:])
	if err != nil {
		faults = append(faults, err.Error())
	}
	for _, fault := range faults {
		fmt.Fprintln(os.Stderr, fault)
	}
	if len(faults) > 0 {
		os.Exit(1)
	}
}

func check(dir string, platforms []string) (faults []string, _ error) {
	loader := source.NewLoader()
	for _, platform := range platforms {
		all, err := loader.Load(source.Request{Dir: dir, Patterns: []string{"./..."}, Platform: platform, Tests: true, Bodies: true})
		if err != nil {
			return faults, err
		}
		if !slices.ContainsFunc(all, (*source.Package).IsOwn) {
			return faults, fmt.Errorf("%s has no packages for %s", dir, platform)
		}
		for _, p := range all {
			for _, fault := range p.Faults {
				// A package is checked with and without its tests.
				if line := fmt.Sprintf("%s: %v", platform, fault); !slices.Contains(faults, line) {
					faults = append(faults, line)
				}
			}
		}
	}
	return faults, nil
}
