package main

import (
	"go/types"
	"slices"
	"strings"
)

// added returns what programs can use of present, but not of old, sorted. It names a new package, such as "node/coord",
// or a new type, such as "node/coord.Lease", as a whole. Call it before flatten, which renames the types.
func added(old, present *module) (names []string) {
	for _, p := range present.own {
		if !isImportable(p.Types) {
			continue
		}
		folder := strings.TrimPrefix(p.ImportPath, present.path+"/")
		before, scope := old.byPath[p.ImportPath], p.Types.Scope()
		exported := slices.DeleteFunc(scope.Names(), func(name string) bool { return !scope.Lookup(name).Exported() })
		if before == nil {
			if len(exported) > 0 {
				names = append(names, folder)
			}
			continue
		}
		for _, name := range exported {
			was := before.Scope().Lookup(name)
			if was == nil {
				names = append(names, folder+"."+name)
				continue
			}
			for _, member := range addedMembers(was, scope.Lookup(name)) {
				names = append(names, folder+"."+name+"."+member)
			}
		}
	}
	slices.Sort(names)
	return names
}

// addedMembers returns the new fields and methods of a type. A field stands for its getter too, which protobuf generates.
func addedMembers(old, present types.Object) (names []string) {
	t, isType := present.(*types.TypeName)
	if !isType {
		return nil
	}
	if target, ok := types.Unalias(t.Type()).(*types.Named); ok && t.IsAlias() && target.Obj().Pkg() != nil && isPublic(target.Obj()) {
		return nil // they are listed where the type is declared
	}
	before, now := membersOf(old.Type()), membersOf(t.Type())
	for _, name := range now {
		field, isGetter := strings.CutPrefix(name, "Get")
		if !slices.Contains(before, name) && !(isGetter && slices.Contains(now, field) && !slices.Contains(before, field)) {
			names = append(names, name)
		}
	}
	return names
}

// membersOf returns the names of a type's exported fields and methods.
func membersOf(t types.Type) (names []string) {
	if s, ok := t.Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			if field.Exported() {
				names = append(names, field.Name())
			}
		}
	}
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for method := range types.NewMethodSet(t).Methods() {
		if method.Obj().Exported() {
			names = append(names, method.Obj().Name())
		}
	}
	return names
}

// unintended compares new names with a list of the intended ones. Each line of the list begins with a name, or with # for
// a comment.
func unintended(names []string, list string) (findings []string) {
	var listed []string
	for line := range strings.Lines(list) {
		if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(words[0], "#") {
			listed = append(listed, words[0])
		}
	}
	for _, name := range names {
		if !slices.Contains(listed, name) {
			findings = append(findings, name+": new, but not listed")
		}
	}
	for _, name := range listed {
		if !slices.Contains(names, name) {
			findings = append(findings, name+": listed, but not new")
		}
	}
	return findings
}
