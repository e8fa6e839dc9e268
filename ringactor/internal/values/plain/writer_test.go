package plain

import (
	"strings"
	"testing"
)

type (
	writtenInCents  struct{ Cents, Tax int }
	writtenAsAmount struct{ Amount, Tax int }
)

// FuzzWriter begins with the layout of writtenInCents.
func FuzzWriter(f *testing.F) {
	f.Add("1F6HjoG6", []byte(`{"Cents":500}`))
	f.Add("1F6H.jo/", []byte(`[{"Cents":`))
	same, other := NewType("go.writer.Sum", For[writtenInCents]()), NewType("go.writer.Sum", For[writtenAsAmount]())
	f.Fuzz(func(t *testing.T, writer string, text []byte) {
		if Writer(writer).IsValid() && strings.Contains(writer, "/") {
			t.Fatalf("%q would change the name in a type URL", writer)
		}
		hasUnknown := false
		other.VisitUnknown(text, func(string) { hasUnknown = true })
		if err := other.CheckWriter(WrittenBy(Writer(writer), same.Of(text, nil))); err != nil && !hasUnknown && len(text) < maxTextDepth {
			t.Fatalf("%s has no unknown field: %v", text, err)
		}
	})
}

func TestAFieldOfAnotherSortIsNoRename(t *testing.T) {
	written := LayoutOf(For[struct {
		Cents int
		Color string
	}]())
	for _, c := range []struct {
		reader    Form
		text      string
		isRenamed bool
	}{
		{For[struct{ Count int }](), `{"Color":"red"}`, false},
		{For[struct{ Notes string }](), `{"Cents":5}`, false},
		{For[struct{ Amount int64 }](), `{"Cents":5}`, true},
		{For[struct{ Colour string }](), `{"Cents":5,"Color":"red"}`, true},
		{For[struct{ Price writtenInCents }](), `{"Cents":5}`, true},
	} {
		if err := written.Check("it", c.reader, []byte(c.text)); (err != nil) != c.isRenamed {
			t.Errorf("%s as %v: %v", c.text, c.reader.GoType(), err)
		}
	}
}
