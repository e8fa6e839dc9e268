package stored

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// A source is the name of an activity, a method or a child's workflow, or one of these. They are stored.
const (
	InputSource  = "$input"
	ResultSource = "$result"
	SignalSource = "$signal." // and the name
	UpdateSource = "$update."
)

const (
	// maxLayouts bounds the layouts of one source. The first layout and the latest layouts are kept.
	maxLayouts = 8
	// maxLayoutBytes bounds the size of all layouts of a run.
	maxLayoutBytes = 16 << 10
)

func (s *State) layoutBytes() (size int) {
	for _, source := range slices.Sorted(maps.Keys(s.Layouts)) {
		for _, layout := range s.Layouts[source] {
			size += len(source) + len(layout)
		}
	}
	return size
}

// LayoutsOf returns the layouts of the sources with some prefixes, or nil.
func (s *State) LayoutsOf(prefixes ...string) map[string][]plain.Layout {
	kept := map[string][]plain.Layout{}
	for _, source := range slices.Sorted(maps.Keys(s.Layouts)) {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(source, prefix) }) {
			kept[source] = s.Layouts[source]
		}
	}
	if len(kept) == 0 {
		return nil
	}
	return kept
}

// CheckStored returns an error if a type would take a renamed field of a stored value for zero.
func (s *State) CheckStored(source string, form plain.Form, value []byte) error {
	known := s.Layouts[source]
	if len(known) == 0 || len(known) == 1 && known[0] == plain.LayoutOf(form) {
		return nil
	}
	if m := plain.Misread(form, value, known...); m != nil && m.IsCertain {
		return fmt.Errorf("%s %v", SourceText(source), m)
	}
	return nil
}

// AddLayout stores the layout of a type, which may be nil.
func (s *State) AddLayout(source string, form plain.Form) { s.addLayout(source, plain.LayoutOf(form)) }

// AddWriter stores the layouts with which another program has written a value.
func (s *State) AddWriter(source string, w plain.Writer) {
	for _, layout := range w.Layouts() {
		s.addLayout(source, layout)
	}
}

func (s *State) addLayout(source string, layout plain.Layout) {
	known := s.Layouts[source]
	if layout == "" || slices.Contains(known, layout) || s.layoutBytes()+len(source)+len(layout) > maxLayoutBytes {
		return
	}
	if len(known) >= maxLayouts {
		known = slices.Delete(known, 1, 2)
	}
	if s.Layouts == nil {
		s.Layouts = map[string][]plain.Layout{}
	}
	s.Layouts[source] = append(known, layout)
}

// SourceText names a source in an error.
func SourceText(source string) string {
	if name, isOwn := strings.CutPrefix(source, "$"); isOwn {
		return "the " + strings.Replace(name, ".", " ", 1)
	}
	return "the result of " + source
}

// CheckPart checks a value of the app inside another message. It accepts a missing value.
func CheckPart(name string, form plain.Form, text []byte) error {
	if len(text) == 0 {
		return nil
	}
	if err := form.CheckStored(text); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}
