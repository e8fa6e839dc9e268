package plain

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
)

// Writer describes the type with which a message was written, and travels with that message. It is a [Layout], or for a
// [Carrier] the layouts of its parts with dots between them. It is empty if the type is unknown or has no fields.
type Writer string

// maxWriterParts is the most parts that a Carrier has.
const maxWriterParts = 2

// Carrier is implemented by the [Form] of an internal message that wraps encoded values of the app.
type Carrier interface {
	// PartForms returns the types of the app's values in the message.
	PartForms() []Form
	// PartsIn returns the JSON of the app's values in a message's text, in the order of PartForms.
	PartsIn(text []byte) [][]byte
}

// WriterWith joins the layouts of a message's parts into a Writer.
func WriterWith(layouts ...Layout) Writer {
	var joined strings.Builder
	for _, l := range layouts {
		joined.WriteString(string(l) + ".")
	}
	return Writer(strings.TrimRight(joined.String(), "."))
}

func writerFor(form Form) Writer {
	c, isCarrier := form.(Carrier)
	if !isCarrier {
		return Writer(LayoutOf(form))
	}
	var layouts []Layout
	for _, part := range c.PartForms() {
		layouts = append(layouts, LayoutOf(part))
	}
	return WriterWith(layouts...)
}

// Layouts is the inverse of [WriterWith].
func (w Writer) Layouts() (all []Layout) {
	if w == "" {
		return nil
	}
	for l := range strings.SplitSeq(string(w), ".") {
		all = append(all, Layout(l))
	}
	return all
}

// IsValid reports whether a Writer that arrived with a request is well-formed and within the size limits.
func (w Writer) IsValid() bool {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	for l := range strings.SplitSeq(string(w), ".") {
		if len(l)%tokenBytes != 0 || len(l) > MaxLayoutFields*tokenBytes || strings.Trim(l, alphabet) != "" {
			return false
		}
	}
	return strings.Count(string(w), ".") < maxWriterParts
}

// WriterOf returns the writer of a [Value], or "" for any other message.
func WriterOf(m proto.Message) Writer {
	if v, _ := m.(*Value); v != nil {
		return v.writer
	}
	return ""
}

// WrittenBy records in m that its sender's type was w, if m is a [Value]. It changes m in place, and returns it.
func WrittenBy(w Writer, m proto.Message) proto.Message {
	if v, _ := m.(*Value); v != nil {
		v.writer = w
	}
	return m
}

// CheckWriter returns an error if a field of m was renamed between the sender's type and t, so that t would read it as
// zero. t may be nil.
func (t *Type) CheckWriter(m proto.Message) error {
	w := WriterOf(m)
	if w == "" || t == nil || w == t.writer() {
		return nil
	}
	text, _ := t.TextOf(m)
	c, isCarrier := t.Form.(Carrier)
	if !isCarrier {
		return Layout(w).Check(string(t.name), t.Form, text)
	}
	layouts, forms, parts := w.Layouts(), c.PartForms(), c.PartsIn(text)
	for i := range min(len(layouts), len(forms)) {
		if err := layouts[i].Check(string(t.name), forms[i], parts[i]); err != nil {
			return err
		}
	}
	return nil
}

// Check returns an error if text, which was written with the layout l, has a field that form has renamed and would read
// as zero. It doesn't read the text if the type has only gained or only lost fields.
func (l Layout) Check(what string, form Form, text []byte) error {
	if own := LayoutOf(form); own.includes(l) || l.includes(own) {
		return nil
	}
	r := reading{outline: outlineOf(form), writers: []Layout{l}, tellsScalarsApart: true}
	if m := r.read(text); m != nil && m.IsCertain {
		return fmt.Errorf("%s %v", what, m)
	}
	return nil
}

// includes reports whether a layout has all the fields of other.
func (l Layout) includes(other Layout) bool {
	for ; len(l) >= tokenBytes; l = l[tokenBytes:] {
		other = Layout(strings.TrimPrefix(string(other), string(l[:tokenBytes])))
	}
	return other == ""
}
