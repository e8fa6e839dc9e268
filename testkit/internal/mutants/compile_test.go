package mutants_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// compiler checks the types of single packages. What these import is compiled by the go command, which has most of it in its cache.
type compiler struct {
	packages map[string]listed // by folder
	exports  map[string]string // files with export data, by import path
}

// listed is a package as go list describes it.
type listed struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

func newCompiler(t *testing.T, root string) *compiler {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles", "./testkit", "./ringactor/workflow", "./ringactor/topiclog", "./node/kafka", "./node/examples/feeds")
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	c := &compiler{packages: make(map[string]listed), exports: make(map[string]string)}
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listed
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return c
		} else if err != nil {
			t.Fatal(err)
		}
		c.packages[p.Dir], c.exports[p.ImportPath] = p, p.Export
	}
}

// check compiles the packages of which an overlay replaces files.
func (c *compiler) check(overlay string) error {
	b, err := os.ReadFile(overlay) //nolint:gosec // just written
	if err != nil {
		return err
	}
	var replaced struct{ Replace map[string]string }
	if err := json.Unmarshal(b, &replaced); err != nil {
		return err
	}
	done := make(map[string]bool)
	for file := range replaced.Replace {
		dir := filepath.Dir(file)
		if done[dir] {
			continue
		}
		done[dir] = true
		if err := c.checkPackage(dir, replaced.Replace); err != nil {
			return err
		}
	}
	return nil
}

func (c *compiler) checkPackage(dir string, replace map[string]string) error {
	p, ok := c.packages[dir]
	if !ok {
		return fmt.Errorf("%s holds no package of the test kit's", dir)
	}
	set := token.NewFileSet()
	var files []*ast.File
	names := p.GoFiles
	for file := range replace {
		if name := filepath.Base(file); filepath.Dir(file) == dir && !slices.Contains(names, name) {
			names = append(slices.Clone(names), name)
		}
	}
	for _, name := range names {
		path := filepath.Join(dir, name)
		if other := replace[path]; other != "" {
			path = other
		}
		f, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, f)
	}
	config := types.Config{Importer: importer.ForCompiler(set, "gc", func(path string) (io.ReadCloser, error) { return os.Open(c.exports[path]) })}
	_, err := config.Check(p.ImportPath, set, files, nil)
	return err
}
