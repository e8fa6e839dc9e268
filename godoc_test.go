package rivven_test

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// TestGoDoc checks that users find the API with go doc, which doesn't follow aliases.
func TestGoDoc(t *testing.T) {
	r := readReference(t)
	t.Run("first sentences", r.checkFirstSentences)
	t.Run("overview", r.checkOverview)
	t.Run("aliases", r.checkAliases)
	named := r.namedInManual(t)
	if !named[symbol{"ringactor/durable", "Turn.After"}] {
		t.Error("Turn.After is not among the names that were found in the manual")
	}
	t.Run("command", func(t *testing.T) {
		await.Long(t)
		for s := range named {
			cmd := exec.CommandContext(t.Context(), "go", "doc", "-c", s.name)
			cmd.Dir = s.dir
			cmd.Env = append(os.Environ(), "GO111MODULE=off") // or each call lists all modules, though it reads only this directory
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("go doc ./%s %s: %v\n%s", s.dir, s.name, err, out)
			}
		}
		t.Logf("resolved %d methods and fields", len(named))
	})
}

// symbol is a name such as Turn or Turn.After in the package of a directory.
type symbol struct{ dir, name string }

type documentedType struct {
	symbol
	comment string
	members []string // its own exported methods and fields
	aliasOf symbol
}

// reference is what go doc knows about the module.
type reference struct {
	packages map[string]*doc.Package // by directory
	types    map[symbol]*documentedType
	public   []*documentedType
	globals  map[string]bool // such as "ringactor.Define", and also "Define"
}

func isPublicDir(dir string) bool { return !slices.Contains(strings.Split(dir, "/"), "internal") }

func readReference(t *testing.T) *reference {
	t.Helper()
	fset, files := token.NewFileSet(), map[string][]*ast.File{}
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", ".ci", "testdata", "vendor", "versus"}, entry.Name()):
			return fs.SkipDir
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, "_vtproto.pb.go"):
			return nil
		}
		file, err := parser.ParseFile(fset, name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err == nil && file.Name.Name != "main" {
			files[path.Dir(name)] = append(files[path.Dir(name)], file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	r := &reference{packages: map[string]*doc.Package{}, types: map[symbol]*documentedType{}, globals: map[string]bool{}}
	for _, dir := range slices.Sorted(maps.Keys(files)) {
		p, err := doc.NewFromFiles(fset, files[dir], dir)
		if err != nil {
			t.Fatal(err)
		}
		r.add(dir, p)
	}
	return r
}

func (r *reference) add(dir string, p *doc.Package) {
	funcs, values := p.Funcs, slices.Concat(p.Consts, p.Vars)
	var names []string
	for _, declared := range p.Types {
		d := describeType(p, declared)
		r.types[d.symbol] = d
		if isPublicDir(dir) {
			r.public = append(r.public, d)
		}
		names = append(names, d.name)
		funcs, values = append(funcs, declared.Funcs...), slices.Concat(values, declared.Consts, declared.Vars)
	}
	if !isPublicDir(dir) {
		return
	}
	r.packages[dir] = p
	for _, f := range funcs {
		names = append(names, f.Name)
	}
	for _, v := range values {
		names = append(names, v.Names...)
	}
	for _, name := range names {
		r.globals[name], r.globals[p.Name+"."+name] = true, true
	}
}

func describeType(p *doc.Package, declared *doc.Type) *documentedType {
	d := &documentedType{symbol: symbol{p.ImportPath, declared.Name}, comment: strings.Join(strings.Fields(declared.Doc), " ")}
	for _, method := range declared.Methods {
		d.members = append(d.members, method.Name)
	}
	var fields []*ast.Field
	spec, _ := declared.Decl.Specs[0].(*ast.TypeSpec)
	switch of := spec.Type.(type) {
	case *ast.StructType:
		fields = of.Fields.List
	case *ast.InterfaceType:
		fields = of.Methods.List
	case *ast.SelectorExpr:
		qualifier, _ := of.X.(*ast.Ident)
		for _, imported := range p.Imports {
			if spec.Assign.IsValid() && path.Base(imported) == qualifier.Name {
				d.aliasOf = symbol{strings.TrimPrefix(imported, modulePath+"/"), of.Sel.Name}
			}
		}
	}
	for _, field := range fields {
		for _, name := range field.Names {
			d.members = append(d.members, name.Name)
		}
	}
	return d
}

// declarationOf follows aliases, as a reader has to.
func (r *reference) declarationOf(d *documentedType) *documentedType {
	for r.types[d.aliasOf] != nil {
		d = r.types[d.aliasOf]
	}
	return d
}

// checkFirstSentences rejects an aside between a package's name and what it does, as in "Package x, which ..., runs".
func (r *reference) checkFirstSentences(t *testing.T) {
	for dir, p := range r.packages {
		if first := p.Synopsis(p.Doc); !strings.HasPrefix(first, "Package "+p.Name+" ") {
			t.Errorf("%s: the first sentence must begin with \"Package %s\" and what it does: %s", dir, p.Name, first)
		}
	}
}

// checkOverview makes sure that a reader of the package list can tell which packages are meant for apps.
func (r *reference) checkOverview(t *testing.T) {
	for dir, p := range r.packages {
		if dir == "." || strings.HasPrefix(dir, "node/examples/") {
			continue
		}
		warning := "Package " + p.Name + " is not for apps;"
		isListed := strings.Contains(r.packages["."].Doc, "["+modulePath+"/"+dir+"]")
		if isListed == strings.HasPrefix(p.Doc, warning) {
			t.Errorf("%s: either list it in the root's doc.go, or begin its comment with %q", dir, warning)
		}
	}
}

// checkAliases allows an alias of an internal type only if its comment makes up for what go doc hides.
func (r *reference) checkAliases(t *testing.T) {
	notForApps := regexp.MustCompile(`[Aa]pps\sdon't\sneed|is not for apps;`)
	for _, d := range r.public {
		p, declared := r.packages[d.dir], r.declarationOf(d)
		introduction, _, _ := strings.Cut(p.Doc, "\n\n")
		if isPublicDir(declared.dir) || notForApps.MatchString(introduction+d.comment) {
			continue
		}
		for _, member := range declared.members {
			if member != "IgnoreDeadLetterLogging" && !strings.Contains(d.comment, member) {
				t.Errorf("go doc ./%s %s hides %s: declare the type in a public package", d.dir, d.name, member)
			}
		}
	}
}

// namedInManual returns the methods and fields that the manual names, and reports those that go doc can't show.
func (r *reference) namedInManual(t *testing.T) map[symbol]bool {
	t.Helper()
	pages, err := filepath.Glob("docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	inFolders, err := filepath.Glob("docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	upgrades, err := filepath.Glob("docs/operate/upgrades/*.md")
	if err != nil {
		t.Fatal(err)
	}
	pages = slices.Concat(pages, inFolders, upgrades, []string{"README.md"})
	code := regexp.MustCompile("(?s)```(\\w*).*?```|`[^`]+`")
	names := regexp.MustCompile("(?:^`|(\\w*)\\.)([A-Z]\\w*(?:\\.[A-Z]\\w*)*)")
	quoted := regexp.MustCompile(`"[^"\n]*"`)
	named := map[symbol]bool{}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasPrefix(string(text), "<!-- Generated") {
			continue
		}
		for _, span := range code.FindAllStringSubmatch(string(text), -1) {
			if span[1] != "" && span[1] != "go" {
				continue
			}
			// The compiler checks blocks of Go, and the pages about upgrades also have names that are gone.
			mustExist := span[1] == "" && !slices.Contains(upgrades, page)
			for _, m := range names.FindAllStringSubmatch(quoted.ReplaceAllString(span[0], ""), -1) {
				owner := m[1]
				for member := range strings.SplitSeq(m[2], ".") {
					switch s, ours := r.resolve(owner, member, mustExist); {
					case s != symbol{}:
						named[s] = true
					case ours:
						t.Errorf("%s names %s.%s, which go doc finds in no public package", page, owner, member)
					}
					owner = member
				}
			}
		}
	}
	return named
}

// resolve finds a public declaration of owner.member, where owner is a type, a variable, a package or empty.
// Without one, it reports whether the member is ours, rather than of another library or of the reader's app.
func (r *reference) resolve(owner, member string, mustExist bool) (_ symbol, ours bool) {
	if r.globals[owner+"."+member] {
		return symbol{}, false
	}
	if owner == "t" || owner == "turn" { // t may also be a *testing.T
		owner, mustExist = "Turn", false
	}
	isType := slices.ContainsFunc(r.public, func(d *documentedType) bool { return d.name == owner })
	for _, d := range r.public {
		declared := r.declarationOf(d)
		if isType && d.name != owner || !slices.Contains(declared.members, member) {
			continue
		}
		if isPublicDir(declared.dir) {
			return symbol{declared.dir, declared.name + "." + member}, true
		}
		ours = owner != "" || !r.globals[member]
	}
	return symbol{}, ours || isType && mustExist
}
