package mutants

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Variable is the environment variable that chooses the mutant of a binary that holds several.
const Variable = "TESTKIT_MUTANT"

// Combine writes an overlay for a binary that holds many mutants, which saves a build for each. A function that a mutant
// edits is there twice, and runs in the mutant's version where [Variable] names it.
//
// So a mutant may edit only the bodies of functions. If it needs a field, it uses mutantState instead, a sync.Map that
// each edited package gets, with the receiver as the key.
func Combine(root, dir string, all []*Mutant) (overlay string, err error) {
	c := &combination{root: root, files: make(map[string]*source)}
	for _, m := range all {
		texts, err := m.edit(root)
		if err != nil {
			return "", err
		}
		for _, file := range slices.Sorted(maps.Keys(texts)) {
			if err := c.add(m.Name, file, texts[file]); err != nil {
				return "", fmt.Errorf("mutant %s: %s: %w", m.Name, file, err)
			}
		}
	}
	return writeOverlay(root, dir, c.texts())
}

type combination struct {
	root  string
	files map[string]*source
}

// source is a product file with the functions that mutants replace.
type source struct {
	*parsed
	variants []variant
}

// variant is a mutant's version of a function.
type variant struct {
	mutant, function string
	text             string
}

// parsed is a file with its functions by receiver and name, and the text around them.
type parsed struct {
	text, around string
	pkg          string
	functions    map[string]*function
}

type function struct {
	decl       *ast.FuncDecl
	start, end int // in the text
	name, body int // where they begin in the text
}

func parse(text string) (*parsed, error) {
	set := token.NewFileSet()
	f, err := parser.ParseFile(set, "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	at := func(p token.Pos) int { return set.Position(p).Offset }
	p := &parsed{text: text, pkg: f.Name.Name, functions: make(map[string]*function)}
	last := 0
	for _, d := range f.Decls {
		decl, ok := d.(*ast.FuncDecl)
		if !ok || decl.Body == nil {
			continue
		}
		key := decl.Name.Name
		if decl.Recv != nil {
			key = text[at(decl.Recv.Pos()):at(decl.Recv.End())] + key
		}
		fn := &function{decl, at(decl.Pos()), at(decl.End()), at(decl.Name.Pos()), at(decl.Body.Pos())}
		p.functions[key] = fn
		p.around += text[last:fn.body]
		last = fn.end
	}
	p.around += text[last:]
	return p, nil
}

// add adds the functions that differ in a mutant's text of a file.
func (c *combination) add(mutant, file, text string) error {
	original, err := c.file(file)
	if err != nil {
		return err
	}
	edited, err := parse(text)
	if err != nil {
		return err
	}
	if edited.around != original.around {
		return errors.New("it edits more than the bodies of functions")
	}
	for _, key := range slices.Sorted(maps.Keys(edited.functions)) {
		f, old := edited.functions[key], original.functions[key]
		if edited.text[f.body:f.end] == original.text[old.body:old.end] {
			continue
		}
		name := f.name + len(f.decl.Name.Name)
		renamed := edited.text[f.start:name] + suffix(mutant) + edited.text[name:f.end]
		original.variants = append(original.variants, variant{mutant, key, renamed})
	}
	return nil
}

func (c *combination) file(name string) (*source, error) {
	if f := c.files[name]; f != nil {
		return f, nil
	}
	text, err := readSource(c.root, name)
	if err != nil {
		return nil, err
	}
	p, err := parse(text)
	if err != nil {
		return nil, err
	}
	c.files[name] = &source{parsed: p}
	return c.files[name], nil
}

func suffix(mutant string) string { return "_" + strings.ReplaceAll(mutant, "-", "_") }

// callOf returns a call that passes a function's receiver and parameters on to its variant.
func callOf(d *ast.FuncDecl, mutant string) string {
	call := d.Name.Name + suffix(mutant) + "(" + strings.Join(valuesOf(d.Type.Params), ", ") + ")"
	if d.Recv != nil {
		call = "(" + valuesOf(d.Recv)[0] + ")." + call
	}
	return call
}

// valuesOf returns an expression for each parameter. The variant can't use a parameter without a name, so that gets zero.
func valuesOf(parameters *ast.FieldList) (values []string) {
	for _, field := range parameters.List {
		_, isVariadic := field.Type.(*ast.Ellipsis)
		for i := range max(len(field.Names), 1) {
			isNamed := len(field.Names) > 0 && field.Names[i].Name != "_"
			switch {
			case isNamed && isVariadic:
				values = append(values, field.Names[i].Name+"...")
			case isNamed:
				values = append(values, field.Names[i].Name)
			case !isVariadic:
				values = append(values, "*new("+types.ExprString(field.Type)+")")
			}
		}
	}
	return values
}

// switchFile is the file that each edited package gets.
const switchFile = `package %s

import (
	"os"
	"sync"
)

var activeMutant = os.Getenv(%q)

var mutantState sync.Map
`

// texts are the files of the combination, and one more for each package, which reads the variable.
func (c *combination) texts() map[string]string {
	texts := make(map[string]string)
	for name, f := range c.files {
		if len(f.variants) == 0 {
			continue
		}
		insert := make(map[int]string)
		tail := ""
		for _, v := range f.variants {
			d := f.functions[v.function].decl
			call := callOf(d, v.mutant)
			if d.Type.Results != nil {
				call = "return " + call
			} else {
				call += "; return"
			}
			insert[f.functions[v.function].body+1] += fmt.Sprintf(" if activeMutant == %q { %s };", v.mutant, call)
			tail += "\n" + v.text + "\n"
		}
		text := f.text
		for _, at := range slices.Backward(slices.Sorted(maps.Keys(insert))) {
			text = text[:at] + insert[at] + text[at:]
		}
		texts[name] = text + tail
		texts[path.Join(path.Dir(name), "active_mutant.go")] = fmt.Sprintf(switchFile, f.pkg, Variable)
	}
	return texts
}

func readSource(root, file string) (string, error) {
	b, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(file))) //nolint:gosec // a file of the module's own
	return strings.ReplaceAll(string(b), "\r\n", "\n"), err
}

// writeOverlay writes files into dir and, for go build, an overlay that puts them in place of those below root.
func writeOverlay(root, dir string, texts map[string]string) (string, error) {
	replace := make(map[string]string)
	for file, text := range texts {
		copied := filepath.Join(dir, strings.ReplaceAll(file, "/", "_"))
		if err := os.WriteFile(copied, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(root, filepath.FromSlash(file))] = copied
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, b, 0o600)
}
