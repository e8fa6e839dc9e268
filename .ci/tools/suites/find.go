package main

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

// test is a test, an example, a fuzz target or a benchmark.
type test struct {
	module, folder string // both from the root
	name           string
	// subtests are those that the function itself starts with a constant name.
	subtests []string
	// quick and long say whether Linux builds the test without the tag "long", and with it.
	quick, long bool
	// foreign is true for a test that only Windows or macOS builds.
	foreign bool
}

func (t test) isBenchmark() bool { return strings.HasPrefix(t.name, "Benchmark") }

var testName = regexp.MustCompile(`^(Test|Example|Fuzz|Benchmark)($|\P{Ll})`)

// walk visits the files with a suffix, but skips the folders that the go command ignores, except for .ci.
func walk(root fs.FS, suffix string, visit func(file string, text []byte) error) error {
	return fs.WalkDir(root, ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || file == "." || file == ".ci":
			return err
		case entry.IsDir() && (entry.Name() == "testdata" || strings.ContainsAny(entry.Name()[:1], "._")):
			return fs.SkipDir
		case entry.IsDir() || !strings.HasSuffix(file, suffix):
			return nil
		}
		text, err := fs.ReadFile(root, file)
		if err != nil {
			return err
		}
		return visit(file, text)
	})
}

// findTests returns the tests of all modules, whatever their build constraints are.
func findTests(root fs.FS) (all []test, _ error) {
	err := walk(root, "_test.go", func(file string, text []byte) error {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		t := test{folder: path.Dir(file), quick: isBuilt(root, file, "linux"), long: isBuilt(root, file, "linux", "long")}
		t.module = moduleOf(root, t.folder)
		t.foreign = !t.quick && !t.long && (isBuilt(root, file, "windows", "long") || isBuilt(root, file, "darwin", "long"))
		for _, declaration := range parsed.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name) {
				t.name = f.Name.Name
				t.subtests = subtestsIn(text[f.Pos()-parsed.FileStart : f.End()-parsed.FileStart])
				all = append(all, t)
			}
		}
		return nil
	})
	return all, err
}

var subtestCall = regexp.MustCompile(`\.Run\("([^"]+)",`)

func subtestsIn(function []byte) (names []string) {
	for _, m := range subtestCall.FindAllSubmatch(function, -1) {
		names = append(names, strings.ReplaceAll(string(m[1]), " ", "_"))
	}
	return names
}

func isBuilt(root fs.FS, file, system string, tags ...string) bool {
	context := build.Default
	context.GOOS, context.BuildTags, context.CgoEnabled, context.JoinPath = system, tags, false, path.Join
	context.OpenFile = func(name string) (io.ReadCloser, error) { return root.Open(name) }
	matches, err := context.MatchFile(path.Split(file))
	return matches && err == nil
}

func moduleOf(root fs.FS, folder string) string {
	for ; folder != "."; folder = path.Dir(folder) {
		if _, err := fs.Stat(root, path.Join(folder, "go.mod")); err == nil {
			break
		}
	}
	return folder
}
