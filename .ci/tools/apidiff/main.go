// Command apidiff prints what keeps programs that were written for earlier releases of a module from
// compiling with its present version.
//
//	apidiff [-new FILE] NEW OLD...
//
// The arguments are directories with the module. Each line of the output begins with the last element
// of an OLD. The rest is an incompatible change of the API, or an error in one of OLD's examples.
//
// With -new it also prints where FILE differs from the exported names that the last OLD lacks.
//
// The rules are those of golang.org/x/exp/apidiff. Its own command compares one package at a time, so
// it reports a type that has moved behind an alias, and doesn't look at that type's members.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/hupe1980/rivven-cluster/.ci/tools/typecheck/source"
)

func main() {
	intended := flag.String("new", "", "the file that lists the intended new names")
	flag.Parse()
	if flag.NArg() < 2 {
		fmt.Fprintln(os.Stderr, "usage: apidiff [-new FILE] NEW OLD...")
		os.Exit(2)
	}
	out := os.Stdout
	os.Stdout = os.Stderr // The library prints warnings there.
	if err := run(out, flag.Arg(0), flag.Args()[1:], *intended); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(out io.Writer, newDir string, oldDirs []string, intended string) error {
	olds, samples := make([]*module, len(oldDirs)), make([][]example, len(oldDirs))
	loader := source.NewLoader()
	var imports []string
	for i, dir := range oldDirs {
		var err error
		if olds[i], err = load(loader, dir, nil); err != nil {
			return err
		}
		if samples[i], err = examplesOf(olds[i]); err != nil {
			return err
		}
		for _, e := range samples[i] {
			imports = append(imports, e.imports()...)
		}
	}
	present, err := load(loader, newDir, imports)
	if err != nil {
		return err
	}
	findings := make([][]string, len(olds))
	for i := range olds {
		for _, e := range samples[i] {
			findings[i] = append(findings[i], e.check(present)...)
		}
	}
	if intended != "" {
		list, err := os.ReadFile(intended)
		if err != nil {
			return err
		}
		last := len(olds) - 1
		findings[last] = append(findings[last], unintended(added(olds[last], present), string(list))...)
	}
	api := flatten(present) // It renames the types, so the examples and the new names come first.
	for i, old := range olds {
		for _, finding := range append(findings[i], breaks(flatten(old), api)...) {
			if _, err := fmt.Fprintln(out, filepath.Base(oldDirs[i]), finding); err != nil {
				return err
			}
		}
	}
	return nil
}

// module is one version of the module.
type module struct {
	path, dir string
	own       []*source.Package
	byPath    map[string]*types.Package // also has the other packages that were asked for
}

// load checks the declarations in the source, and compiles nothing. Other packages that can't be loaded are left out.
func load(loader *source.Loader, dir string, others []string) (*module, error) {
	slices.Sort(others)
	loaded, err := loader.Load(source.Request{Dir: dir, Patterns: append(slices.Compact(others), "./..."), Platform: runtime.GOOS + "/" + runtime.GOARCH})
	if err != nil {
		return nil, err
	}
	m := &module{byPath: map[string]*types.Package{}}
	var faults []error
	for _, p := range loaded {
		if len(p.Faults) == 0 {
			m.byPath[p.ImportPath] = p.Types
		}
		if p.IsOwn() {
			m.path, m.dir, m.own, faults = p.Module.Path, p.Module.Dir, append(m.own, p), append(faults, p.Faults...)
		}
	}
	if len(m.own) == 0 {
		return nil, fmt.Errorf("%s has no packages", dir)
	}
	return m, errors.Join(faults...)
}
