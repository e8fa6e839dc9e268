package schema

import (
	"slices"
	"strings"
)

// Line returns how the file of CheckSchema lists a field.
func Line(of Type, f Field) string {
	return strings.TrimSpace(of.Name+" "+f.Path+" "+f.Numbers) + ": " + f.Form
}

// File returns the lines of all fields.
func (k *Kind) File() string {
	var lines []string
	for _, t := range k.Types {
		for _, f := range t.Fields {
			lines = append(lines, Line(t, f))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n") + "\n"
}

// ParseFile is the inverse of [Kind.File]. A line that makes no sense becomes a type that no program has.
func ParseFile(text string) *Kind {
	k := &Kind{}
	for line := range strings.Lines(text) {
		place, form, _ := strings.Cut(strings.TrimSpace(line), ": ")
		name, path, _ := strings.Cut(place, " ")
		path, numbers, _ := strings.Cut(path, " ")
		if name == "" {
			continue
		}
		if k.Type(name) == nil {
			k.Types = append(k.Types, Type{Name: name})
		}
		t := k.Type(name)
		t.Fields = append(t.Fields, Field{path, numbers, form})
	}
	return k
}
