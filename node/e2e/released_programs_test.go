//go:build long && unix

package e2e

import (
	"cmp"
	"errors"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/changelog"
)

// TestReleasedProgramsCompile checks the promise that a program which follows the last release's manual keeps
// working. It takes that release's examples, and the programs and fragments of its manual, from git, and checks their
// types against this tree. An error is allowed only if an upgrade step in the changelog names what has changed.
func TestReleasedProgramsCompile(t *testing.T) {
	t.Parallel()
	needPrograms(t, "git", "protoc")
	root, last := repositoryRoot(t), releases[len(releases)-1].commit
	source, err := stdoutOf("git", "-C", root, "archive", last, "--", ":!:*/testdata/released/*")
	if err != nil {
		skipOutsideCI(t, "release %s is needed from the history (git fetch --unshallow): %v", last, err)
	}
	m := &releasedManual{t: t, root: t.TempDir(), positions: token.NewFileSet()}
	extract(t, source, m.root)

	var programs []*goProgram
	for sort, found := range map[string][]*goProgram{"examples": m.examples(), "programs": m.programs(), "fragments": m.fragments()} {
		t.Logf("%s has %d packages of %s", last, len(found), sort)
		if len(found) < 5 {
			t.Errorf("most %s are missing", sort)
		}
		programs = append(programs, found...)
	}
	steps := changelog.UpgradeSteps(textOf(t, filepath.Join(root, "CHANGELOG.md")))
	for _, fault := range checkTypes(t, m.positions, programs) {
		fault = strings.ReplaceAll(fault, m.root+"/", "")
		if name := brokenName(fault); steps.Mention(name) {
			t.Logf("the changelog has a step for %s", fault)
		} else {
			t.Errorf("%s of %s\n\tKeep this working, or name `%s` in an upgrade step of CHANGELOG.md.", fault, last, name)
		}
	}
}

// releasedManual reads the Go in the source of a release.
type releasedManual struct {
	t         *testing.T
	root      string
	positions *token.FileSet
}

func (m *releasedManual) parse(name, text string) *ast.File {
	file, err := parser.ParseFile(m.positions, name, text, parser.SkipObjectResolution)
	if err != nil {
		m.t.Fatal(err)
	}
	return file
}

// walk returns the paths below the root that pass a filter.
func (m *releasedManual) walk(keep func(name string, entry fs.DirEntry) bool) (names []string) {
	err := fs.WalkDir(os.DirFS(m.root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "testdata" || entry.Name() == ".ci":
			return fs.SkipDir
		case keep(name, entry):
			names = append(names, name)
		}
		return nil
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return names
}

func (m *releasedManual) pages() []string {
	return m.walk(func(name string, _ fs.DirEntry) bool {
		return name == "README.md" || strings.HasPrefix(name, "docs/") && path.Ext(name) == ".md"
	})
}

// examples returns the example apps, and the Example functions of the packages for apps.
func (m *releasedManual) examples() (all []*goProgram) {
	for _, dir := range m.walk(func(_ string, entry fs.DirEntry) bool { return entry.IsDir() }) {
		p, err := build.ImportDir(filepath.Join(m.root, dir), 0)
		if _, isEmpty := errors.AsType[*build.NoGoError](err); isEmpty {
			continue
		}
		if err != nil {
			m.t.Fatal(err)
		}
		example := &goProgram{}
		switch {
		case strings.HasPrefix(dir, "node/examples/"):
			example.path = ourModule + "/" + dir
			for _, name := range p.GoFiles {
				example.add(m.parse(path.Join(dir, name), textOf(m.t, filepath.Join(p.Dir, name))))
			}
		case !isInternal(dir) && !strings.Contains(p.Doc, "is not for apps"):
			for _, name := range p.XTestGoFiles {
				file := m.parse(path.Join(dir, name), textOf(m.t, filepath.Join(p.Dir, name)))
				if strings.HasPrefix(name, "example") {
					example.add(file)
				} else {
					example.addExampleFunctions(file)
				}
			}
		}
		if len(example.shown) > 0 {
			all = append(all, example)
		}
	}
	return all
}

// continuedPages names, for a page whose files are saved beside those of another page, that other page.
var continuedPages = map[string]string{"docs/testing.md": "docs/actors/README.md"}

// programs returns what a reader has saved after each main.go of a page, and at the page's end. A block whose
// name has a directory is an excerpt of an example.
func (m *releasedManual) programs() (all []*goProgram) {
	for _, page := range m.pages() {
		saved := map[string]*ast.File{}
		var current *goProgram
		for _, from := range slices.Compact([]string{cmp.Or(continuedPages[page], page), page}) {
			for _, b := range blocksOf(m.t, filepath.Join(m.root, from)) {
				file := m.savedFile(from, b)
				if file == nil {
					continue
				}
				saved[b.saveAs] = file
				current = &goProgram{}
				for _, name := range slices.Sorted(maps.Keys(saved)) {
					current.add(saved[name])
				}
				if b.saveAs == "main.go" {
					all = append(all, current)
				}
			}
		}
		if current != nil && !slices.Contains(all, current) {
			all = append(all, current)
		}
	}
	return all
}

// savedFile returns the Go that a block adds to the reader's directory, or nil.
func (m *releasedManual) savedFile(page string, b readmeBlock) *ast.File {
	switch {
	case b.saveAs == "" || strings.Contains(b.saveAs, "/"):
		return nil
	case b.language == "go":
		return m.parse(page, strings.Repeat("\n", b.line-1)+b.text)
	case b.language == "proto":
		dir := m.t.TempDir()
		writeFile(m.t, filepath.Join(dir, "docs.proto"), []byte(b.text))
		return m.parse(b.saveAs, generateDocsMessages(m.t, dir))
	}
	return nil
}

// fragments returns the release's frames, filled as runGoBlocks does it, and the messages that they use.
func (m *releasedManual) fragments() []*goProgram {
	frames := filepath.Join(m.root, "node", "e2e", "testdata", "docs")
	messages := &goProgram{path: framesPackage + "/pb"}
	messages.add(m.parse("docs.proto", generateDocsMessages(m.t, frames)))
	all := []*goProgram{messages}
	for _, page := range m.pages() {
		file := filepath.Join(m.root, page)
		blocks := slices.DeleteFunc(blocksOf(m.t, file), func(b readmeBlock) bool { return b.language != "go" })
		if !slices.ContainsFunc(blocks, isFragment) {
			continue
		}
		frame := filepath.Join(frames, strings.TrimPrefix(strings.TrimSuffix(page, ".md"), "docs/")+".go")
		filled := &goProgram{}
		filled.add(m.parse(frame, fillFrame(m.t, frame, file, blocks)))
		filled.add(m.parse("common.go", textOf(m.t, filepath.Join(frames, "common.go"))))
		all = append(all, filled)
	}
	return all
}
