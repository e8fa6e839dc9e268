package plain

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// During a rolling deployment an old program changes values that a new one has written. The fields that
// it doesn't know must stay. So it compares three texts: what is stored, what its own type made of that,
// and what its handler made of that.

// keeper puts unknown fields back into a changed value.
type keeper struct {
	// removed has the paths of the fields that are to be discarded instead.
	removed []string
}

type members map[string]json.RawMessage

// membersOf returns nothing for a text that is no object, such as null or none at all.
func membersOf(text []byte) (m members) {
	_ = json.Unmarshal(text, &m)
	return m
}

func elementsOf(text []byte) (all []json.RawMessage) {
	_ = json.Unmarshal(text, &all)
	return all
}

func (m members) encode() []byte {
	e := encoder{out: []byte{'{'}}
	for _, name := range slices.Sorted(maps.Keys(m)) {
		e.separate()
		_ = e.text(name) // package json has decoded it
		e.out = append(append(e.out, ':'), m[name]...)
	}
	return append(e.out, '}')
}

var emptyObject = []byte("{}")

// keep returns after with the unknown fields of stored. before is stored without them.
func (k keeper) keep(s *shape, path string, stored, before, after []byte) ([]byte, error) {
	switch {
	case len(stored) == 0 || bytes.Equal(stored, before) || string(after) == "null":
		return after, nil
	case s.form == pointer:
		return k.keep(s.elem, path, stored, before, after)
	case s.form == list:
		return k.keepInList(s, path, stored, before, after)
	case s.form == dictionary || s.form == object:
		return k.keepInObject(s, path, membersOf(stored), membersOf(before), membersOf(after))
	}
	return after, nil
}

func (k keeper) keepInObject(s *shape, path string, stored, before, after members) (_ []byte, err error) {
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		value, inner := stored[name], strings.TrimPrefix(path+"."+name, ".")
		f := s.field(name)
		switch {
		case s.form == dictionary && after[name] != nil:
			after[name], err = k.keep(s.elem, path, value, before[name], after[name])
		case s.form == dictionary:
		case f == nil && !slices.Contains(k.removed, inner):
			after[name] = value
		case f == nil:
		case after[f.name] != nil:
			after[f.name], err = k.keep(f.shape, inner, value, before[f.name], after[f.name])
		case f.form == object: // it is left out because all its known fields are zero
			after[f.name], err = k.keep(f.shape, inner, value, before[f.name], emptyObject)
			if bytes.Equal(after[f.name], emptyObject) {
				delete(after, f.name)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return after.encode(), nil
}

// keepInList finds elements by their known fields, because they may have moved. An element that is gone
// was either removed or changed. That can't be told if there are new ones, too.
func (k keeper) keepInList(s *shape, path string, storedText, beforeText, afterText []byte) ([]byte, error) {
	stored, before, after := elementsOf(storedText), elementsOf(beforeText), elementsOf(afterText)
	whole, unused := make([][]byte, min(len(stored), len(before))), map[string][]int{}
	for i := range whole {
		var err error
		if whole[i], err = k.keep(s.elem, path, stored[i], before[i], before[i]); err != nil {
			return nil, err
		}
		unused[string(before[i])] = append(unused[string(before[i])], i)
	}
	out, hasNew := make([][]byte, len(after)), false
	for j, element := range after {
		same := unused[string(element)]
		if len(same) == 0 {
			out[j], hasNew = element, true
			continue
		}
		out[j], whole[same[0]], unused[string(element)] = whole[same[0]], nil, same[1:]
	}
	for i, gone := range whole {
		if hasNew && gone != nil && !bytes.Equal(gone, before[i]) {
			return nil, fmt.Errorf("element %d of %s is changed, but has a field that this program doesn't know (%s): finish the deployment, or declare the field with Removed",
				i, cmp.Or(path, "the list"), strings.TrimPrefix(path+difference(gone, before[i]), "."))
		}
	}
	return slices.Concat([]byte("["), bytes.Join(out, []byte(",")), []byte("]")), nil
}

// difference returns the path of a member that only the first of two texts has.
func difference(with, without []byte) string {
	for i, element := range elementsOf(with) {
		if others := elementsOf(without); i < len(others) && !bytes.Equal(element, others[i]) {
			return difference(element, others[i])
		}
	}
	all, known := membersOf(with), membersOf(without)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !bytes.Equal(all[name], known[name]) {
			if known[name] == nil {
				return "." + name
			}
			return "." + name + difference(all[name], known[name])
		}
	}
	return ""
}
