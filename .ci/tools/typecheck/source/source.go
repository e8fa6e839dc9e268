// Package source checks the types of Go packages from their source. It compiles nothing, so it takes seconds
// where a build for another system takes minutes.
package source

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Request says what to load. Cgo is always off.
type Request struct {
	Dir      string
	Patterns []string
	// Platform is a pair such as windows/amd64.
	Platform string
	// Tests adds the tests of the packages that match.
	Tests bool
	// Bodies also checks the bodies of the main module's functions. All other code is only checked as far as it
	// declares something.
	Bodies bool
}

// Package is a package as go list describes it, with its types.
type Package struct {
	// ImportPath is followed by the name of a test in brackets, if the package is built for that test.
	ImportPath string
	Name, Dir  string
	ForTest    string
	GoFiles    []string
	Imports    []string
	ImportMap  map[string]string
	Module     *struct {
		Path, Dir, GoVersion string
		Main                 bool
	}
	Error *struct{ Err string }

	Types  *types.Package `json:"-"`
	Faults []error        `json:"-"`
}

const fields = "ImportPath,Name,Dir,ForTest,GoFiles,Imports,ImportMap,Module,Error"

// IsOwn reports whether the package belongs to the main module.
func (p *Package) IsOwn() bool { return p.Module != nil && p.Module.Main }

func (p *Package) path() string {
	path, _, _ := strings.Cut(p.ImportPath, " ")
	return path
}

// isCopy reports whether the package is listed once more only because it imports a package under test.
func (p *Package) isCopy() bool {
	return p.ForTest != "" && strings.TrimSuffix(p.path(), "_test") != p.ForTest
}

// Loader parses each file once. Its requests share the dependencies that they have in common, but never the packages
// of a main module. It is not safe for concurrent use.
type Loader struct {
	positions *token.FileSet
	files     map[string]*ast.File
	shared    map[string]*Package // by everything that their types depend on
}

// NewLoader returns a loader that hasn't read anything.
func NewLoader() *Loader {
	return &Loader{positions: token.NewFileSet(), files: map[string]*ast.File{}, shared: map[string]*Package{}}
}

// Load returns the packages that match and all that they import, each after its imports. What is wrong with a
// package is in its Faults.
func (l *Loader) Load(r Request) ([]*Package, error) {
	system, architecture, _ := strings.Cut(r.Platform, "/")
	sizes := types.SizesFor("gc", architecture)
	if sizes == nil {
		return nil, fmt.Errorf("%q is no platform: want one such as windows/amd64", r.Platform)
	}
	all, err := list(r, "GOOS="+system, "GOARCH="+architecture, "CGO_ENABLED=0")
	if err != nil {
		return nil, err
	}
	loaded := map[string]*types.Package{}
	for _, p := range all {
		key := fmt.Sprint(r.Platform, p.ImportPath, p.Dir, p.GoFiles)
		for _, path := range p.Imports {
			key += fmt.Sprintf(" %p", loaded[path])
		}
		if same := l.shared[key]; same != nil {
			p.Types, p.Faults = same.Types, same.Faults
		} else {
			l.check(p, types.Config{Sizes: sizes, Importer: importer{p, loaded}, IgnoreFuncBodies: !r.Bodies || !p.IsOwn() || p.isCopy()})
		}
		if !p.IsOwn() {
			l.shared[key] = p
		}
		loaded[p.ImportPath] = p.Types
	}
	return all, nil
}

func list(r Request, environment ...string) (all []*Package, _ error) {
	var stderr bytes.Buffer
	cmd := exec.Command("go", append([]string{"list", "-e", "-deps", fmt.Sprint("-test=", r.Tests), "-json=" + fields}, r.Patterns...)...)
	cmd.Dir, cmd.Env, cmd.Stderr = r.Dir, append(os.Environ(), environment...), &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list in %s: %w\n%s", r.Dir, err, &stderr)
	}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		p := &Package{}
		if err := d.Decode(p); err != nil {
			return nil, err
		}
		if p.Name == "main" && strings.HasSuffix(p.ImportPath, ".test") {
			p.GoFiles = nil // go test generates them
		}
		all = append(all, p)
	}
	return all, nil
}

func (l *Loader) check(p *Package, config types.Config) {
	if p.Error != nil {
		p.Faults = []error{fmt.Errorf("%s: %s", p.ImportPath, p.Error.Err)}
		return
	}
	if p.ImportPath == "unsafe" {
		p.Types = types.Unsafe
		return
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := l.parse(filepath.Join(p.Dir, name))
		if err != nil {
			p.Faults = append(p.Faults, err)
			continue
		}
		files = append(files, file)
	}
	if p.IsOwn() {
		config.GoVersion = "go" + p.Module.GoVersion
	}
	config.Error = func(err error) { p.Faults = append(p.Faults, err) }
	p.Types, _ = config.Check(p.path(), l.positions, files, nil) // Error has seen all errors.
}

func (l *Loader) parse(name string) (*ast.File, error) {
	if file := l.files[name]; file != nil {
		return file, nil
	}
	file, err := parser.ParseFile(l.positions, name, nil, parser.SkipObjectResolution)
	if err == nil {
		l.files[name] = file
	}
	return file, err
}

// importer resolves the imports of one package.
type importer struct {
	of     *Package
	loaded map[string]*types.Package
}

// Import implements [types.Importer].
func (i importer) Import(path string) (*types.Package, error) {
	if p := i.loaded[cmp.Or(i.of.ImportMap[path], path)]; p != nil {
		return p, nil
	}
	return nil, errors.New("it can't be loaded")
}
