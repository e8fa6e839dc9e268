package plain

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"unsafe"
)

// node is one JSON value in the tree of a state, message or item that a turn has read or is writing.
type node struct {
	name     string // the member name, if the parent is an object
	text     []byte // as this program encodes it
	children []*node
	// shape is never a pointer. The parts of a value that encodes itself have the shape of that value.
	shape *shape
	// isOmitted says that the node is a zero field, which the encoding of its struct leaves out.
	isOmitted bool
	// identity is a hash of which strings in memory the node contains (see numberOf), or 0 if it has none. An
	// assignment keeps the identity, while decoding allocates new strings (see unshare). So it tells apart values that
	// look the same.
	identity uint64

	unknown []*node // the stored members for which this program has no field
	// spelling is the stored text of a value whose own marshal method would write something else, such as an enum value
	// that only a newer program knows.
	spelling []byte
	// carried is the path of an unknown field at any depth within the node, or empty if there is none.
	carried string

	fate    fate // set in nodes that were read
	isTaken bool // the turn has moved or copied the node to another place
	// mayBeChance says that the node counts as moved only because a written struct equals it. That struct may really be new.
	mayBeChance bool
	// In a node that is written, source is the read node that it is the same as, and replaced is the read node whose
	// place it takes.
	source, replaced *node
}

func parse(text []byte) *node { return parseAt(&cursor{text: text}) }

func parseAt(c *cursor) *node {
	if !c.isAtContainer() {
		return &node{text: c.token()}
	}
	n, start := &node{}, c.at
	for isObject := c.enter(); c.more(); {
		name := ""
		if isObject {
			name = unquote(c.token())
		}
		child := parseAt(c)
		child.name, n.children = name, append(n.children, child)
	}
	n.text = c.text[start:c.at]
	return n
}

func (n *node) isList() bool   { return n.text[0] == '[' }
func (n *node) isObject() bool { return n.text[0] == '{' }

// isStruct reports whether the node is an object to which a newer program may have added fields.
func (n *node) isStruct() bool {
	return n.isObject() && (n.shape.form == object || n.shape.form == opaque && !n.shape.isVerbatim())
}

func (n *node) isZero() bool { return n.isOmitted || string(n.text) == "{}" }

func (n *node) walk(visit func(*node)) {
	visit(n)
	for _, child := range n.children {
		child.walk(visit)
	}
}

func (n *node) byName() map[string]*node {
	all := make(map[string]*node, len(n.children))
	for _, child := range n.children {
		all[child.name] = child
	}
	return all
}

// pathOf returns the path of a child or an unknown member, as ringactor.Removed takes it.
func (n *node) pathOf(child *node, path string) string {
	if !n.isStruct() {
		return path
	}
	return strings.TrimPrefix(path+"."+child.name, ".")
}

// tree is the root node of a state, a message or an item, with the text from which it was read.
type tree struct {
	*node
	stored []byte // nil for a value that is being written
}

// newTree builds the tree of a value from the value and its encoding.
func (k *keeper) newTree(s *shape, v reflect.Value, text []byte) *tree {
	t := &tree{node: parse(text)}
	k.describe(t.node, s, v)
	return t
}

func (k *keeper) describe(n *node, s *shape, v reflect.Value) {
	if s.form == pointer && !v.IsNil() {
		s, v = s.elem, v.Elem()
	}
	n.shape = s
	switch {
	case s.form == dynamic || s.isVerbatim():
		n.children = nil
	case s.form == opaque:
		n.walk(func(part *node) { part.shape = s })
	case s.form == list:
		for i, child := range n.children {
			k.describe(child, s.elem, v.Index(i))
		}
	case s.form == dictionary:
		entries, _ := entriesOf(s, v) // can't fail, because the map was just encoded
		for i, child := range n.children {
			k.describe(child, s.elem, entries[i].value)
		}
	case s.form == object:
		k.describeFields(n, v)
	case v.Kind() == reflect.String && v.Len() > 1: // shorter strings all share their bytes
		n.identity = k.numberOf(v.String())
	}
	for _, child := range n.children {
		n.identity = (n.identity + child.identity) * 0x9e3779b97f4a7c15
		n.identity ^= n.identity >> 32
	}
}

// numberOf gives two strings the same number if they share their bytes in memory.
func (k *keeper) numberOf(text string) uint64 {
	data := unsafe.StringData(text) //nolint:gosec // it is only compared
	if k.strings[data] == 0 {
		k.strings[data] = uint64(len(k.strings)) + 1
	}
	return k.strings[data]
}

// describeFields describes the fields of a struct. It also adds nodes for the zero fields that the encoding leaves out,
// if a newer program may have stored unknown fields within them.
func (k *keeper) describeFields(n *node, v reflect.Value) {
	written := n.children
	n.children = nil
	for _, f := range n.shape.fields {
		var child *node
		switch value := v.FieldByIndex(f.index); {
		case len(written) > 0 && written[0].name == f.name:
			child, written = written[0], written[1:]
		case f.form == object || f.form == opaque || value.Kind() == reflect.Array:
			e := encoder{}
			if e.zero(f.shape, value) != nil {
				e.out = []byte("null")
			}
			child = parse(e.out)
			child.name, child.isOmitted = f.name, true
		default:
			continue
		}
		k.describe(child, f.shape, v.FieldByIndex(f.index))
		n.children = append(n.children, child)
	}
}

// attach compares a node with its stored form, and attaches the members that this program doesn't know, except for the
// removed paths.
func (n *node) attach(stored *node, path string, removed []string) {
	switch {
	case bytes.Equal(n.text, stored.text) || n.shape.form == dynamic || n.shape.isVerbatim():
	case n.shape.form == opaque && !n.ignoresRestOf(stored):
		n.spelling = stored.text
	default:
		n.attachParts(stored, path, removed)
	}
}

func (n *node) attachParts(stored *node, path string, removed []string) {
	n.eachStored(stored, func(child, part *node) {
		inner := n.pathOf(cmp.Or(child, part), path)
		switch {
		case child != nil && n.shape.form == opaque:
			child.attachParts(part, inner, removed)
		case child != nil:
			child.attach(part, inner, removed)
		case n.isStruct() && n.shape.field(part.name) == nil && !slices.Contains(removed, inner):
			part.children, part.carried = nil, inner
			child, n.unknown = part, append(n.unknown, part)
		default:
			return
		}
		n.carried = cmp.Or(n.carried, child.carried)
	})
}

// eachStored calls visit for each member or element of stored, with the matching child of n or nil.
func (n *node) eachStored(stored *node, visit func(child, part *node)) {
	if n.isList() && stored.isList() {
		for i, part := range stored.children[:min(len(stored.children), len(n.children))] {
			visit(n.children[i], part)
		}
	}
	if n.isObject() && stored.isObject() {
		children := n.byName()
		for _, part := range stored.children {
			visit(children[n.shape.nameOf(part.name)], part)
		}
	}
}

// ignoresRestOf reports whether a type with its own unmarshaler ignores the stored members that it doesn't write, which
// makes them unknown fields. The type may instead read them, for example as the former names of its fields.
func (n *node) ignoresRestOf(stored *node) bool {
	written := n.without(stored)
	if bytes.Equal(written, stored.text) {
		return false
	}
	value, e := reflect.New(n.shape.t), encoder{}
	return json.Unmarshal(written, value.Interface()) == nil && e.zero(n.shape, value.Elem()) == nil && bytes.Equal(e.out, n.text)
}

// without returns the JSON of stored without the members that n lacks.
func (n *node) without(stored *node) []byte {
	if n.text[0] != stored.text[0] || len(stored.children) == 0 || n.isList() && len(n.children) != len(stored.children) {
		return stored.text
	}
	var parts []*node
	n.eachStored(stored, func(child, part *node) {
		if child != nil {
			parts = append(parts, &node{name: part.name, text: child.without(part)})
		}
	})
	return n.join(parts)
}

// render returns the JSON of a node with its unknown fields, except for the removed paths. path is where the node is written.
func (n *node) render(path string, removed []string) []byte {
	switch {
	case n.source != nil:
		return n.source.render(path, removed)
	case n.spelling != nil:
		return n.spelling
	}
	var parts []*node
	differs := false
	for _, child := range n.children {
		if text := child.render(n.pathOf(child, path), removed); !bytes.Equal(text, child.text) {
			parts, differs = append(parts, &node{name: child.name, text: text}), true
		} else if !child.isOmitted {
			parts = append(parts, child)
		}
	}
	for _, member := range n.unknown {
		if !slices.Contains(removed, n.pathOf(member, path)) {
			parts, differs = append(parts, member), true
		}
	}
	if !differs {
		return n.text
	}
	if n.shape.form == object {
		slices.SortStableFunc(parts, func(a, b *node) int { return strings.Compare(a.name, b.name) })
	}
	return n.join(parts)
}

// join encodes parts as a JSON object if n is an object, and otherwise as an array.
func (n *node) join(parts []*node) []byte {
	e := encoder{out: []byte{n.text[0]}}
	for _, part := range parts {
		e.separate()
		if n.isObject() {
			_ = e.text(strings.ToValidUTF8(part.name, "\ufffd"))
			e.out = append(e.out, ':')
		}
		e.out = append(e.out, part.text...)
	}
	return append(e.out, n.text[len(n.text)-1])
}
