package plain

import (
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/jsonsplit"
)

// VisitUnknown calls visit with the path of each member of a valid text that the type has no field for.
func (t *Type) VisitUnknown(text []byte, visit func(path string)) {
	form := t.Form
	if t.Versions != nil {
		form, text = t.Versions.Unwrap(text)
	}
	if form != nil && form.layout() != nil {
		form.layout().visitUnknown(text, make([]string, 0, 8), visit)
	}
}

func (s *shape) visitUnknown(text []byte, path []string, visit func(string)) {
	switch s.form {
	case pointer:
		s.elem.visitUnknown(text, path, visit)
	case list:
		for element := range jsonsplit.Elements(text) {
			s.elem.visitUnknown(element, path, visit)
		}
	case dictionary:
		for _, value := range jsonsplit.Members(text) {
			s.elem.visitUnknown(value, path, visit)
		}
	case object:
		for name, value := range jsonsplit.Members(text) {
			if f := s.fieldNamed(name); f != nil {
				f.visitUnknown(value, append(path, f.name), visit)
			} else {
				visit(strings.Join(append(path, unquote(name)), "."))
			}
		}
	}
}
