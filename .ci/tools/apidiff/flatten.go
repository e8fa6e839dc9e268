package main

import (
	"go/types"
	"iter"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// The first letter of a name in a flat package says who can use it. The letters occur in no real name,
// and only the first is upper case, which makes a name exported.
const (
	public  = "Ξ" // Programs can import it.
	reached = "ξ" // Programs reach its members, as through an alias or by embedding.
	opaque  = "ϗ" // It is internal, and its members are no part of the API.
)

// flatten turns a module into one package with names such as "node/config.Config". Within a package
// the library follows aliases. The module's types are renamed in place.
func flatten(m *module) *types.Package {
	flat := types.NewPackage("", "flat")
	qualified := func(o types.Object) string {
		return strings.TrimPrefix(strings.TrimPrefix(o.Pkg().Path(), m.path), "/") + "." + o.Name()
	}
	var defined []*types.TypeName
	visible, mentioned := map[*types.TypeName]bool{}, map[*types.TypeName]bool{}
	for _, p := range m.own {
		scope := p.Types.Scope()
		for _, name := range scope.Names() {
			o := scope.Lookup(name)
			t, isType := o.(*types.TypeName)
			if isType && !t.IsAlias() {
				defined = append(defined, t)
			} else if isPublic(o) {
				flat.Scope().Insert(copyTo(flat, public+qualified(o), o))
			}
			if isPublic(o) {
				markMentioned(o.Type(), mentioned)
			}
			if isType && isPublic(t) {
				markVisible(t.Type(), visible)
			}
		}
	}
	for _, t := range defined {
		if mentioned[t] && isImportable(t.Pkg()) { // programs can get a value of it, even if it isn't exported
			markVisible(t.Type(), visible)
		}
	}
	for _, t := range defined {
		mark := opaque
		if isPublic(t) {
			mark = public
		} else if visible[t] {
			mark = reached
		}
		// Each use of the type points to this object, so overwriting it moves the type.
		*t = *types.NewTypeName(t.Pos(), flat, mark+qualified(t), t.Type())
		flat.Scope().Insert(t)
	}
	return flat
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

func isImportable(p *types.Package) bool { return p.Name() != "main" && !isInternal(p.Path()) }

func isPublic(o types.Object) bool { return o.Exported() && isImportable(o.Pkg()) }

func copyTo(flat *types.Package, name string, o types.Object) types.Object {
	switch o := o.(type) {
	case *types.Const:
		return types.NewConst(o.Pos(), flat, name, o.Type(), o.Val())
	case *types.Func:
		return types.NewFunc(o.Pos(), flat, name, o.Signature())
	case *types.TypeName:
		return types.NewTypeName(o.Pos(), flat, name, aliased(o.Type()))
	}
	return types.NewVar(o.Pos(), flat, name, o.Type())
}

// aliased returns G for the alias "type A[P any] = G[P]", which the library doesn't take for the same type.
func aliased(t types.Type) types.Type {
	alias, isAlias := t.(*types.Alias)
	target, isNamed := types.Unalias(t).(*types.Named)
	if !isAlias || !isNamed || alias.TypeParams().Len() == 0 || alias.TypeParams().Len() != target.TypeArgs().Len() {
		return t
	}
	for i := range alias.TypeParams().Len() {
		own := alias.TypeParams().At(i)
		if target.TypeArgs().At(i) != own || !types.Identical(own.Constraint(), target.TypeParams().At(i).Constraint()) {
			return t
		}
	}
	return target.Origin()
}

// markMentioned adds the defined types that occur in a type, or in its exported members.
func markMentioned(t types.Type, mentioned map[*types.TypeName]bool) {
	mark := func(t types.Type) { markMentioned(t, mentioned) }
	markMethods := func(methods iter.Seq[*types.Func]) {
		for method := range methods {
			if method.Exported() {
				mark(method.Type())
			}
		}
	}
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			mark(argument)
		}
		if origin := t.Origin(); !mentioned[origin.Obj()] {
			mentioned[origin.Obj()] = true
			mark(origin.Underlying())
			markMethods(origin.Methods())
		}
	case *types.Interface:
		markMethods(t.Methods())
	case *types.Struct:
		for field := range t.Fields() {
			if field.Exported() || field.Embedded() {
				mark(field.Type())
			}
		}
	case *types.Signature:
		mark(t.Params())
		mark(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			mark(v.Type())
		}
	case *types.Map:
		mark(t.Key())
		mark(t.Elem())
	case interface{ Elem() types.Type }:
		mark(t.Elem())
	}
}

// markVisible adds a type, and the types whose members it has by embedding.
func markVisible(t types.Type, visible map[*types.TypeName]bool) {
	switch t := types.Unalias(t).(type) {
	case *types.Pointer:
		markVisible(t.Elem(), visible)
	case *types.Named:
		if !visible[t.Obj()] {
			visible[t.Obj()] = true
			markVisible(t.Underlying(), visible)
		}
	case *types.Interface:
		for embedded := range t.EmbeddedTypes() {
			markVisible(embedded, visible)
		}
	case *types.Struct:
		for field := range t.Fields() {
			if field.Embedded() {
				markVisible(field.Type(), visible)
			}
		}
	}
}

var (
	// methodPackage is what the library writes before the receiver of a method.
	methodPackage = regexp.MustCompile(`^[^ (` + public + reached + opaque + `]+\.(\(?\*?[` + public + reached + opaque + `])`)
	aboutOpaque   = regexp.MustCompile(`^\(?\*?` + opaque + `|no longer implements ` + opaque)
	unmark        = strings.NewReplacer(public, "", reached, "", opaque, "")
)

// breaks returns the incompatible changes between two flat packages, sorted.
func breaks(old, present *types.Package) []string {
	var lines []string
	for _, change := range apidiff.Changes(old, present).Changes {
		if line := methodPackage.ReplaceAllString(change.Message, "$1"); !change.Compatible && !aboutOpaque.MatchString(line) {
			lines = append(lines, unmark.Replace(line))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}
