package main

import (
	"cmp"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

// packages lists the folders that declare the types of bodies.
var packages = []string{"node/client", "node/internal/locks/coordwire", "actors/inspection", "internal/status/schema", "internal/web/adminwire"}

// source contains what reflection can't tell about the types of bodies.
type source struct {
	comments  map[string]string // by "package.Type.Field", with an empty field for the type itself
	constants map[string]string // the values of typed strings, by name
	enums     map[string][]any  // the same values, by the name of their type
}

func readSource() (*source, error) {
	s := &source{comments: map[string]string{}, constants: map[string]string{}, enums: map[string][]any{}}
	for _, dir := range packages {
		p, err := build.ImportDir(filepath.Join("..", "..", "..", dir), 0)
		if err != nil {
			return nil, err
		}
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.ParseComments|parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			for _, d := range file.Decls {
				if d, ok := d.(*ast.GenDecl); ok {
					s.add(p.Name, d)
				}
			}
		}
	}
	return s, nil
}

func (s *source) add(pkg string, d *ast.GenDecl) {
	for _, spec := range d.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			prefix := pkg + "." + spec.Name.Name + "."
			s.comments[prefix] = cmp.Or(spec.Doc, d.Doc).Text()
			if t, ok := spec.Type.(*ast.StructType); ok {
				s.addFields(prefix, t.Fields.List)
			}
		case *ast.ValueSpec:
			if t, ok := spec.Type.(*ast.Ident); ok && d.Tok == token.CONST && t.IsExported() {
				s.addConstant(t.Name, spec.Names[0].Name, spec.Values[0])
			}
		}
	}
}

// addFields also gives a comment to the next field if it speaks of both.
func (s *source) addFields(prefix string, fields []*ast.Field) {
	previous := ""
	for _, f := range fields {
		for _, name := range f.Names {
			if !strings.Contains(previous, name.Name) {
				previous = ""
			}
			s.comments[prefix+name.Name] = cmp.Or(f.Doc.Text(), f.Comment.Text(), previous)
		}
		previous = f.Doc.Text()
	}
}

func (s *source) addConstant(typeName, name string, value ast.Expr) {
	literal, ok := value.(*ast.BasicLit)
	if !ok || name == "CodeUnreachable" { // the client makes it up, and no node sends it
		return
	}
	if text, err := strconv.Unquote(literal.Value); err == nil {
		s.constants[name], s.enums[typeName] = text, append(s.enums[typeName], text)
	}
}

var word = regexp.MustCompile(`\[\w+\]|\w+(\.\w+)*`)

// describe returns the comment of a type or its field as a sentence, with the names that readers see in JSON.
func (s *source) describe(t reflect.Type, field string) string {
	text, _, _ := strings.Cut(s.comments[path.Base(t.PkgPath())+"."+baseName(t)+"."+field], "\n\n")
	text = strings.Join(strings.Fields(text), " ")
	if text == "" {
		return ""
	}
	if field == "" {
		text = strings.TrimPrefix(text, baseName(t))
	}
	text = word.ReplaceAllStringFunc(text, func(w string) string { return s.inJSON(t, strings.Trim(w, "[]")) })
	if strings.HasPrefix(text, " ") {
		text = cmp.Or(names[t.String()], baseName(t)) + text
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + "."
}

// inJSON translates a word from a comment on t.
func (s *source) inJSON(t reflect.Type, w string) string {
	if strings.EqualFold(w, "nil") {
		return strings.NewReplacer("nil", "absent", "Nil", "Absence").Replace(w)
	}
	if value, ok := s.constants[w]; ok {
		return "`" + value + "`"
	}
	if t.Kind() == reflect.Struct {
		if f, ok := t.FieldByName(w); ok && len(jsonName(f)) > 1 {
			return "`" + jsonName(f) + "`"
		}
	}
	return w
}
