package testkit

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// contextBytes is how much of a long text is shown on each side of its first difference.
const contextBytes = 40

// insteadOf describes a reply that should have been another. Of long messages it shows only the first place where they differ.
func (r reply) insteadOf(want reply) string {
	a, b := r.message, want.message
	isLong := max(len(messageText(a)), len(messageText(b))) > shownBytes
	if !isLong || proto.MessageName(a) != proto.MessageName(b) || sameMessage(a, b) {
		return fmt.Sprintf("%v instead of %v", r, want)
	}
	return difference(string(proto.MessageName(a).Name()), protoreflect.ValueOf(a.ProtoReflect()), protoreflect.ValueOf(b.ProtoReflect()))
}

// difference descends to the first place where two unequal values differ, and names its path. An invalid value is a missing one.
func difference(path string, got, want protoreflect.Value) string {
	if !got.IsValid() || !want.IsValid() {
		return fmt.Sprintf("%s instead of %s in %s", valueText(got), valueText(want), path)
	}
	gotNames, gotParts := partsOf(got)
	wantNames, wantParts := partsOf(want)
	for _, name := range slices.Concat(gotNames, wantNames) {
		if !gotParts[name].Equal(wantParts[name]) {
			return difference(path+name, gotParts[name], wantParts[name])
		}
	}
	switch got.Interface().(type) {
	case string:
		return textDifference(path, got.String(), want.String())
	case []byte:
		return textDifference(path, string(got.Bytes()), string(want.Bytes()))
	}
	return fmt.Sprintf("%s instead of %s in %s", valueText(got), valueText(want), path)
}

// partsOf returns the fields, elements or entries of a value, and their names in order.
func partsOf(v protoreflect.Value) (names []string, parts map[string]protoreflect.Value) {
	parts = map[string]protoreflect.Value{}
	add := func(name string, part protoreflect.Value) {
		names = append(names, name)
		parts[name] = part
	}
	switch v := v.Interface().(type) {
	case protoreflect.Message:
		fields := v.Descriptor().Fields()
		for i := range fields.Len() {
			if f := fields.Get(i); v.Has(f) || !f.HasPresence() {
				add("."+f.TextName(), v.Get(f))
			}
		}
	case protoreflect.List:
		for i := range v.Len() {
			add(fmt.Sprintf("[%d]", i), v.Get(i))
		}
	case protoreflect.Map:
		for key, part := range v.Range {
			add(fmt.Sprintf("[%q]", key.String()), part)
		}
		names = slices.Sorted(maps.Keys(parts))
	}
	return names, parts
}

func textDifference(path, got, want string) string {
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	around := func(text string) string { return text[max(at-contextBytes, 0):min(at+contextBytes, len(text))] }
	return fmt.Sprintf("%q instead of %q around byte %d of %s", around(got), around(want), at, path)
}

func valueText(v protoreflect.Value) string {
	switch v := v.Interface().(type) {
	case nil:
		return "nothing"
	case protoreflect.Message:
		return messageText(v.Interface())
	case string, []byte:
		return fmt.Sprintf("%.*q", shownBytes, v)
	}
	return v.String()
}
