package schema

import (
	"slices"
	"strconv"
	"strings"
)

// wider lists the other forms that can read every value of a form.
var wider = map[string][]string{
	"int8":    {"int16", "int32", "int64"},
	"int16":   {"int32", "int64"},
	"int32":   {"int64"},
	"uint8":   {"uint16", "uint32", "uint64", "int16", "int32", "int64"},
	"uint16":  {"uint32", "uint64", "int32", "int64"},
	"uint32":  {"uint64", "int64"},
	"sint32":  {"sint64"},
	"float32": {"float64"},

	// The first files had no sizes. They also have "list of" and "map of".
	"integer": {"int8", "int16", "int32", "int64", "uint8", "uint16", "uint32", "uint64"},
	"number":  {"float32", "float64"},
}

// reads reports whether every value that was stored in one form can be read in another.
func reads(stored, now string) bool {
	for {
		outer, inner := cutForm(stored)
		outerNow, innerNow := cutForm(now)
		if outer == "" || outerNow == "" {
			return holds(stored, now)
		}
		if !contains(outer, outerNow) {
			return false
		}
		stored, now = inner, innerNow
	}
}

func holds(stored, now string) bool { return stored == now || slices.Contains(wider[stored], now) }

// cutForm splits the outermost list, map or pair of quotes off a form, if there is one.
func cutForm(form string) (outer, inner string) {
	for _, prefix := range [...]string{"list of ", "map of ", "quoted "} {
		if inner, ok := strings.CutPrefix(form, prefix); ok {
			return prefix, inner
		}
	}
	if !strings.HasPrefix(form, "[") && !strings.HasPrefix(form, "map[") {
		return "", form
	}
	end := strings.IndexByte(form, ']') + 1
	return form[:end], form[end:]
}

// contains is reads for what cutForm has split off.
func contains(stored, now string) bool {
	sort, key, _ := strings.Cut(strings.TrimSuffix(stored, "]"), "[")
	sortNow, keyNow, _ := strings.Cut(strings.TrimSuffix(now, "]"), "[")
	switch {
	case stored == now, stored == "list of " && sortNow == "", stored == "map of " && sortNow == "map":
		return true
	case sort != sortNow:
		return false
	case sort == "map":
		return keyNow == "string" || holds(key, keyNow)
	}
	length, err := strconv.Atoi(key)
	lengthNow, _ := strconv.Atoi(keyNow)
	return keyNow == "" || err == nil && length <= lengthNow
}

// encodesItself reports whether a form names a Go type, whose JSON is unknown.
func encodesItself(form string) bool { return strings.Contains(form, ".") }
