//go:build long && unix

package e2e

import (
	"errors"
	"go/ast"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/changelog"
)

const ourModule = "github.com/hupe1980/rivven-cluster"

// goProgram is a package that shows users the API.
type goProgram struct {
	path  string // by which other programs import it, if any do
	files []*ast.File
	// shown are the files and functions whose errors count. Tests beside them may use what a package exports to its
	// tests alone.
	shown   []ast.Node
	imports []string // of the files with something shown
	checked *types.Package
}

func (p *goProgram) add(file *ast.File) {
	p.files = append(p.files, file)
	p.shown = append(p.shown, file)
	p.addImports(file)
}

// addExampleFunctions adds a file of tests, of which only the examples are shown.
func (p *goProgram) addExampleFunctions(file *ast.File) {
	p.files = append(p.files, file)
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && strings.HasPrefix(f.Name.Name, "Example") {
			p.shown = append(p.shown, f)
			p.addImports(file)
		}
	}
}

func (p *goProgram) addImports(file *ast.File) {
	for _, spec := range file.Imports {
		p.imports = append(p.imports, strings.Trim(spec.Path.Value, `"`))
	}
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// errNotPromised marks an import that users can't have, or that isn't ours. What a program does with it isn't checked.
var errNotPromised = errors.New("the package is not part of the API")

// typeChecker checks programs against the compiled packages of this tree, which the build cache has anyway.
type typeChecker struct {
	positions *token.FileSet
	programs  map[string]*goProgram // by path
	compiled  types.Importer
	faults    map[string]bool
}

// checkTypes returns the errors that the compiler would report for programs.
func checkTypes(t *testing.T, positions *token.FileSet, programs []*goProgram) []string {
	t.Helper()
	c := &typeChecker{positions: positions, programs: map[string]*goProgram{}, faults: map[string]bool{}}
	for _, p := range programs {
		c.programs[p.path] = p
	}
	var imports []string
	for _, p := range programs {
		imports = append(imports, p.imports...)
	}
	slices.Sort(imports)
	imports = slices.DeleteFunc(slices.Compact(imports), func(path string) bool { return c.programs[path] != nil || isInternal(path) })
	list, err := stdoutOf("go", append([]string{"list", "-e", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, imports...)...)
	if err != nil {
		t.Fatal(err)
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(list)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	c.compiled = importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) {
		switch {
		case exports[path] != "":
			return os.Open(exports[path])
		case strings.HasPrefix(path, ourModule+"/testkit/versus/"): // a module of its own
		case strings.HasPrefix(path, ourModule+"/") && !isInternal(path):
			return nil, errors.New("it is gone, or doesn't compile")
		}
		return nil, errNotPromised
	})
	for _, p := range programs {
		c.check(p)
	}
	return slices.Sorted(maps.Keys(c.faults))
}

// Import implements [types.Importer]. Where one program imports another, it gets that of its own release.
func (c *typeChecker) Import(path string) (*types.Package, error) {
	if p := c.programs[path]; p != nil {
		return c.check(p), nil
	}
	return c.compiled.Import(path)
}

func (c *typeChecker) check(p *goProgram) *types.Package {
	if p.checked != nil {
		return p.checked
	}
	config := types.Config{Importer: c, Error: func(err error) {
		fault, _ := errors.AsType[types.Error](err)
		isShown := slices.ContainsFunc(p.shown, func(n ast.Node) bool { return n.Pos() <= fault.Pos && fault.Pos < n.End() })
		followsAnother := strings.Contains(fault.Msg, "and not used")
		if isShown && !followsAnother && !strings.Contains(fault.Msg, errNotPromised.Error()) {
			c.faults[strings.Join(strings.Fields(fault.Error()), " ")] = true
		}
	}}
	p.checked, _ = config.Check(p.path, c.positions, p.files, nil) // Error has seen all errors.
	return p.checked
}

// brokenNames find the name that has changed in an error of the type checker. The first match counts.
var brokenNames = []struct{ pattern, name string }{
	{`could not import ` + ourModule + `/(\S+)`, "$1"},
	{`undefined: (\w+\.\w+)`, "$1"},
	{`\(type \W*[\w/."-]*?(\w+)(?:\[.*\])? has no field or method (\w+)`, "$1.$2"},
	{`unknown field (\w+) in struct literal of type \S*?(\w+)(?:\[|$|,)`, "$2.$1"},
	{`does not (?:implement|satisfy) \S*?(\w+)(?:\[.*\])? \((?:missing|wrong type for) method (\w+)`, "$1.$2"},
	{`(?:in call to|in argument to|but) \S*?(\.\w+)(?:$|[ :,\[])`, "$1"}, // the receiver may be a variable
	{`: .*?\b([a-z]\w*\.[A-Z]\w*)`, "$1"},
}

// brokenName returns what the changelog must name to excuse an error, or else the whole error.
func brokenName(fault string) string {
	for _, b := range brokenNames {
		pattern := regexp.MustCompile(b.pattern)
		if match := pattern.FindStringSubmatchIndex(fault); match != nil {
			return string(pattern.ExpandString(nil, b.name, fault, match))
		}
	}
	return fault
}

// Each of these programs stands for a break, as if an earlier release had allowed it.
func TestReleasedProgramsNeedAStepForEachBreak(t *testing.T) {
	t.Parallel()
	const imports = `package p; import ("context"; "` + ourModule + `/node"; "` + ourModule + `/actors/consensus");`
	breaks := map[string]string{
		"node/gone":      `import "` + ourModule + `/node/gone"; var _ = gone.F`,
		"node.Gone":      `var _ = node.Gone()`,
		"Node.Gone":      `func _(n *node.Node) { n.Gone() }`,
		"Limits.Gone":    `var _ = node.Limits{Gone: 1}`,
		"Machine.Apply":  `var _ consensus.Machine = 1`,
		".Shutdown":      `func _(n *node.Node) { n.Shutdown() }`,
		".WithLimits":    `var _ = node.WithLimits(1)`,
		".WaitReady":     `func _(n *node.Node) { _, _ = n.WaitReady(context.TODO()) }`,
		"node.WithKinds": `var _ int = node.WithKinds()`,
	}
	m := &releasedManual{t: t, positions: token.NewFileSet()}
	var programs []*goProgram
	for name, text := range breaks {
		p := &goProgram{}
		p.add(m.parse(name, imports+text))
		programs = append(programs, p)
	}
	for _, fault := range checkTypes(t, m.positions, programs) {
		want, _, _ := strings.Cut(fault, ":")
		delete(breaks, want)
		if got := brokenName(fault); got != want {
			t.Errorf("%s is blamed on %s", fault, got)
		}
		if changelog.UpgradeSteps("## Unreleased\n### Upgrade from 1\n`Gone`, `Apply`, `Shutdown`").Mention(want) {
			t.Errorf("a step about other names excuses %s", fault)
		}
	}
	if len(breaks) > 0 {
		t.Errorf("these breaks weren't found: %v", breaks)
	}
}
