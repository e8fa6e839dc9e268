package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// example is a package that shows users the API: a program below a directory "examples", or the
// external tests of a package if they have an Example function.
type example struct {
	positions *token.FileSet
	files     []*ast.File
	// shown are the files and functions whose errors count. Tests beside them may use what a
	// package exports to its tests alone.
	shown []ast.Node
}

func examplesOf(m *module) ([]example, error) {
	var all []example
	for _, p := range m.own {
		dir, err := filepath.Rel(m.dir, p.Dir)
		if err != nil {
			return nil, err
		}
		names, program := p.XTestGoFiles, p.Name == "main" && slices.Contains(strings.Split(p.ImportPath, "/"), "examples")
		if program {
			names = p.GoFiles
		} else if !isImportable(p.Types) {
			continue
		}
		e := example{positions: token.NewFileSet()}
		for _, name := range names {
			if err := e.add(m.dir, filepath.Join(dir, name), program || strings.HasPrefix(name, "example")); err != nil {
				return nil, err
			}
		}
		if len(e.shown) > 0 {
			all = append(all, e)
		}
	}
	return all, nil
}

func (e *example) add(root, name string, whole bool) error {
	text, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		return err
	}
	file, err := parser.ParseFile(e.positions, name, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	e.files = append(e.files, file)
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); whole || ok && strings.HasPrefix(f.Name.Name, "Example") {
			e.shown = append(e.shown, declaration)
		}
	}
	return nil
}

func (e example) imports() (paths []string) {
	for _, file := range e.files {
		for _, spec := range file.Imports {
			if path, err := strconv.Unquote(spec.Path.Value); err == nil && !isInternal(path) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// errInternal marks an import that users can't have. What an example does with it is not checked.
var errInternal = errors.New("the package is internal")

// Import implements [types.Importer].
func (m *module) Import(path string) (*types.Package, error) {
	if isInternal(path) {
		return nil, errInternal
	}
	if p := m.byPath[path]; p != nil {
		return p, nil
	}
	return nil, errors.New("there is no such package")
}

// check returns the errors that the compiler would report for the example with another version of the module.
func (e example) check(m *module) (findings []string) {
	config := types.Config{Importer: m, Error: func(err error) {
		fault, _ := errors.AsType[types.Error](err)
		shown := slices.ContainsFunc(e.shown, func(n ast.Node) bool { return n.Pos() <= fault.Pos && fault.Pos < n.End() })
		if shown && !strings.Contains(fault.Msg, errInternal.Error()) {
			findings = append(findings, fmt.Sprintf("example %v: %s", e.positions.Position(fault.Pos), strings.Join(strings.Fields(fault.Msg), " ")))
		}
	}}
	_, _ = config.Check("example", e.positions, e.files, nil) // Error has seen all errors.
	return findings
}
