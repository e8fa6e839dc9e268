package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// Most of the time of "go test ./..." goes into building, so these limits keep it quick.
const (
	maxWithNode   = 8  // test programs that contain a whole node
	maxRecompiled = 10 // packages that are compiled again for another package's tests
)

func checkQuickBuild() error {
	cmd := exec.Command("go", "list", "-tags=", "-test", "-deps", "-f", `{{.ImportPath}};{{.ForTest}};{{join .Deps " "}}`, "./...")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	b := readBuild(strings.ReplaceAll(string(out), modulePath+"/", ""))
	fmt.Printf("go test ./... links %d programs with a node, and compiles %d packages again\n", len(b.withNode), len(b.recompiled))
	return b.check()
}

// quickBuild is the expensive part of what "go test ./..." builds.
type quickBuild struct{ withNode, recompiled []string }

func readBuild(listing string) (b quickBuild) {
	for line := range strings.Lines(listing) {
		variant, rest, _ := strings.Cut(line, ";")
		forTest, deps, _ := strings.Cut(rest, ";")
		pkg, _, _ := strings.Cut(variant, " ")
		if strings.HasSuffix(pkg, ".test") && slices.Contains(strings.Fields(deps), "node") {
			b.withNode = append(b.withNode, pkg)
		}
		if forTest != "" && strings.TrimSuffix(pkg, "_test") != forTest {
			b.recompiled = append(b.recompiled, variant)
		}
	}
	return b
}

func (b quickBuild) check() (err error) {
	if len(b.withNode) > maxWithNode {
		err = fmt.Errorf("more than %d test programs contain a node, so give the new tests the build tag \"long\":\n\t%s",
			maxWithNode, strings.Join(b.withNode, "\n\t"))
	}
	if len(b.recompiled) > maxRecompiled {
		err = errors.Join(err, fmt.Errorf("more than %d packages are compiled again for the tests in brackets, so move or tag the tests that import them:\n\t%s",
			maxRecompiled, strings.Join(b.recompiled, "\n\t")))
	}
	return err
}
