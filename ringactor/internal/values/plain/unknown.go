package plain

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// During a deployment and after a rollback, an old program changes values that a new one has written. Each field
// that it doesn't know must stay with the struct that it belongs to, wherever the handler has put that struct.
//
// So a turn remembers the values with such fields that it has read: its state, its message and its items. When it
// writes a value, it first pairs each part with what was in the same place. The elements of a list have no place, and
// are paired with equal ones. A struct that is left over is looked up among all that were read, because it may have
// moved. Where two explanations would put a field in different places, the turn is refused.

// maxRemembered bounds the items with unknown fields that one turn keeps track of, in bytes.
const maxRemembered = 2 << 20

// Memory holds the unknown fields of the values that one turn has read, so that they can be written back. The zero
// value is empty, and costs nothing.
type Memory struct{ k *keeper }

// Place names an item of a collection. The zero value stands for the key's state.
type Place struct{ Collection, Name string }

// fate is what a turn has done with a part of a value that it has read.
type fate uint8

const (
	stays  fate = iota
	edited      // changed in place or replaced, which look the same
	emptied
	gone
	given // a part of the turn's message
)

// keeper carries unknown fields from the values that one turn has read to the values that it writes. If it can't tell
// which struct a field belongs to, it fails the turn instead of guessing.
type keeper struct {
	removed []string
	read    []*tree
	indexed int // how many of the read trees are in twins
	size    int
	places  map[string]map[string]*tree
	twins   map[likeness]*twins
	// aliases maps the node identities of an item that the turn has read again to the identities from its first read.
	aliases map[uint64]uint64
	strings map[*byte]uint64 // see numberOf

	fresh []*shape // the shapes of the written structs that seem to be new
	// doubts lists the groups of read structs that a seemingly edited struct now equals. The handler may instead have
	// moved one of them into that place.
	doubts []*twins
	err    error
}

type likeness struct {
	t        reflect.Type
	text     string
	identity uint64
}

func (n *node) likeness() likeness { return likeness{n.shape.t, string(n.text), n.identity} }

// twins is a group of read structs that look the same to this program, although their unknown fields may differ.
type twins struct {
	nodes   []*node
	carried string
	whole   []byte // the first twin's text, with its unknown fields
	differ  bool   // the twins differ in their unknown fields
	given   *node  // a twin from the turn's message, if there is any
	passed  int    // how far the method next has searched in nodes
	doubted string // the unknown field at risk, if this group is in keeper.doubts
}

func (t *twins) add(n *node) {
	whole := n.text
	if n.carried != "" {
		whole = n.render("", nil)
	}
	if len(t.nodes) == 0 {
		t.whole = whole
	}
	if n.fate == given {
		t.given = n
	}
	t.nodes, t.carried, t.differ = append(t.nodes, n), cmp.Or(t.carried, n.carried), t.differ || !bytes.Equal(whole, t.whole)
}

func addTwin(all map[likeness]*twins, like likeness, n *node) {
	if all[like] == nil {
		all[like] = &twins{}
	}
	all[like].add(n)
}

func (m *Memory) keeper() *keeper {
	if m.k == nil {
		m.k = &keeper{places: map[string]map[string]*tree{}, twins: map[likeness]*twins{}, aliases: map[uint64]uint64{}, strings: map[*byte]uint64{}}
	}
	return m.k
}

// Delete notes that the turn has deleted an item.
func (m *Memory) Delete(at Place) {
	if m.k != nil && m.k.places[at.Collection][at.Name] != nil {
		m.k.places[at.Collection][at.Name].setFate(gone)
		delete(m.k.places[at.Collection], at.Name)
	}
}

// Clear notes that the turn has deleted all items of a collection.
func (m *Memory) Clear(collection string) {
	if m.k != nil {
		for _, name := range slices.Sorted(maps.Keys(m.k.places[collection])) {
			m.Delete(Place{collection, name})
		}
	}
}

func (n *node) setFate(f fate) { n.walk(func(part *node) { part.fate = f }) }

// remember records the value that was read from a place, so that later writes can keep its unknown fields.
func (k *keeper) remember(at Place, t *tree) {
	if first := k.places[at.Collection][at.Name]; first != nil {
		k.alias(t.node, first.node)
		return
	}
	if k.places[at.Collection] == nil {
		k.places[at.Collection] = map[string]*tree{}
	}
	k.resolveAliases(t)
	k.places[at.Collection][at.Name], k.read = t, append(k.read, t)
}

func (k *keeper) alias(n, first *node) {
	k.aliases[n.identity] = first.identity
	for i := range min(len(n.children), len(first.children)) {
		k.alias(n.children[i], first.children[i])
	}
}

func (k *keeper) resolveAliases(t *tree) {
	t.walk(func(n *node) { n.identity = cmp.Or(k.aliases[n.identity], n.identity) })
}

// index finds the unknown fields of the values that were read, and groups equal structs as twins. It is put off until a
// turn writes, because most turns only read.
func (k *keeper) index(removed []string) {
	k.removed = removed
	for _, t := range k.read[k.indexed:] {
		t.attach(parse(t.stored), "", removed)
		t.walk(func(n *node) {
			if n.isStruct() && !n.isZero() {
				addTwin(k.twins, n.likeness(), n)
			}
		})
	}
	k.indexed = len(k.read)
}

// write returns the JSON to store for a state or an item, including its unknown fields, and whether that is a change.
func (k *keeper) write(at Place, t *tree, removed []string) (text []byte, changed bool) {
	k.index(removed)
	k.resolveAliases(t)
	old := k.places[at.Collection][at.Name]
	if old != nil {
		old.setFate(gone)
		k.pair(t.node, old.node)
		delete(k.places[at.Collection], at.Name)
	}
	k.trace(t.node)
	text = t.render("", removed)
	return text, old == nil || !bytes.Equal(text, old.render("", removed))
}

func (n *node) keep(old *node) {
	n.source = old
	old.setFate(stays)
}

// pair matches a written node and its children with the nodes that were read from the same positions.
func (k *keeper) pair(n, old *node) {
	switch {
	case n.identity == old.identity && bytes.Equal(n.text, old.text):
		n.keep(old)
	case n.isList() && old.isList():
		k.pairElements(n, old)
	case n.isObject() && old.isObject():
		n.replaced, old.fate = old, edited
		if n.isOmitted {
			old.fate = emptied
		} else if bytes.Equal(n.text, old.text) {
			old.fate = stays
		}
		before := old.byName()
		for _, child := range n.children {
			if before[child.name] != nil {
				k.pair(child, before[child.name])
			}
		}
	}
}

// pairElements matches the elements of a written list with those of the list that was read. It first pairs elements
// that share their strings in memory, and then elements that only have equal JSON.
func (k *keeper) pairElements(n, old *node) {
	k.pairEqual(n, old, (*node).likeness, func(*node) bool { return true })
	k.pairEqual(n, old, func(e *node) likeness { return likeness{text: string(e.text)} }, func(e *node) bool { return k.twins[e.likeness()] == nil })
	hasNew := slices.ContainsFunc(n.children, func(e *node) bool { return e.source == nil })
	if !hasNew || !slices.ContainsFunc(old.children, func(e *node) bool { return e.fate == gone }) {
		return
	}
	for i, e := range n.children { // [1, 2] has become [2, 3] by a shift, or by two edits
		if e.source != nil && e.identity == 0 && i < len(old.children) && e.source != old.children[i] {
			k.refuse(e.source.carried)
		}
	}
}

func (k *keeper) pairEqual(n, old *node, likenessOf func(*node) likeness, mayPair func(*node) bool) {
	before, counts, places := map[likeness]*twins{}, map[likeness]int{}, map[*node]int{}
	for i, e := range old.children {
		if e.fate == gone {
			addTwin(before, likenessOf(e), e)
			places[e] = i
		}
	}
	var paired []*node
	last, isReordered := -1, false
	for _, e := range n.children {
		like := likenessOf(e)
		if same := before[like]; e.source == nil && same != nil && mayPair(e) {
			if counts[like] < len(same.nodes) {
				e.keep(same.nodes[counts[like]])
				paired, isReordered, last = append(paired, e), isReordered || places[e.source] < last, places[e.source]
			}
			counts[like]++
		}
	}
	for _, e := range paired {
		same, count := before[likenessOf(e)], counts[likenessOf(e)]
		isSureCopy := likenessOf(e).identity != 0
		if same.differ && (isReordered || count != len(same.nodes)) || count > len(same.nodes) && !isSureCopy {
			k.refuse(same.carried)
		}
	}
}

// trace decides for each unpaired struct in a written node whether it was moved or copied there, edited in place, or is new.
func (k *keeper) trace(n *node) {
	if n.source != nil {
		return
	}
	var same *twins
	if n.isStruct() {
		same = k.twins[n.likeness()]
	}
	isNew := n.replaced == nil || n.replaced.isOmitted && n.replaced.carried == ""
	if same != nil && (isNew || same.given != nil) {
		k.take(n, same)
		return
	}
	for _, child := range n.children {
		k.trace(child)
	}
	switch {
	case !n.isStruct():
	case isNew:
		k.addFresh(n)
	default:
		k.edit(n, same)
	}
}

func (k *keeper) addFresh(n *node) {
	if n.isStruct() && !slices.Contains(k.fresh, n.shape) {
		k.fresh = append(k.fresh, n.shape)
	}
}

// next returns the twin that is most likely the source of a written struct. It prefers a twin that has
// left its place, then the twin from the message, and then a twin that may still leave. All calls
// together make two passes over the twins.
func (t *twins) next() *node {
	for ; t.passed < 2*len(t.nodes); t.passed++ {
		n, isSecondPass := t.nodes[t.passed%len(t.nodes)], t.passed >= len(t.nodes)
		if !n.isTaken && (n.fate == gone || isSecondPass && t.given == nil) {
			return n
		}
	}
	return cmp.Or(t.given, t.nodes[0])
}

// take treats a written struct as a move or a copy of an equal struct that was read, whose unknown fields it gets.
func (k *keeper) take(n *node, same *twins) {
	if same.differ {
		k.refuse(same.carried)
	}
	n.source = same.next()
	if n.identity == 0 && n.source.fate != given {
		n.source.mayBeChance = true
		if n.source.isTaken {
			k.refuse(same.carried)
		}
		if same.carried == "" {
			n.walk(k.addFresh)
		}
	}
	n.source.walk(func(part *node) { part.isTaken = true })
}

// edit treats a written struct as an edit of the struct that was in its place, whose unknown fields it keeps. same
// holds the read structs that equal the written struct, and may be nil.
func (k *keeper) edit(n *node, same *twins) {
	for _, member := range n.replaced.unknown {
		// A member isn't unknown if the type's own marshal method writes it now, and only left it out before because it
		// was zero.
		isWritten := n.shape.form == opaque && slices.ContainsFunc(n.children, func(child *node) bool { return child.name == member.name })
		if !isWritten {
			n.unknown = append(n.unknown, member)
		} else if member.isObject() && !member.isZero() {
			k.refuse(member.carried)
		}
	}
	if same == nil || !same.differ && bytes.Equal(n.render("", nil), same.whole) {
		return
	}
	if field := cmp.Or(same.carried, n.replaced.carried); n.identity != 0 {
		k.refuse(field)
	} else if same.doubted == "" && field != "" {
		same.doubted, k.doubts = field, append(k.doubts, same)
	}
}

// refuse fails the turn because an unknown field could be lost or misplaced. It does nothing if field is empty.
func (k *keeper) refuse(field string) {
	if field != "" && k.err == nil {
		k.err = fmt.Errorf("a field that this program doesn't know (%.200s) could be lost, or end up with the wrong value: finish the deployment, or declare the field with Removed", field)
	}
}

// check returns an error if an unknown field could be lost or misplaced. It is called when a turn has written
// everything, because only then is the fate of each part known.
func (k *keeper) check() error {
	for _, d := range k.doubts {
		if slices.ContainsFunc(d.nodes, func(n *node) bool { return n.fate != stays }) {
			k.refuse(d.doubted)
		}
	}
	for _, t := range k.read {
		t.walk(k.checkFate)
	}
	carries := func(t *tree) bool { return t.carried != "" }
	if k.size > maxRemembered && len(k.fresh) > 0 && slices.ContainsFunc(k.read, carries) {
		return fmt.Errorf("the turn has read more than %d MiB of items with fields that this program doesn't know, and may have moved one: finish the deployment, or read fewer", maxRemembered>>20)
	}
	return k.err
}

func (k *keeper) checkFate(n *node) {
	switch {
	case n.mayBeChance && n.fate != gone: // a copy can't be told from an equal new value
		k.refuse(n.carried)
	case len(n.unknown) == 0:
	case n.isTaken && (n.fate == edited || n.fate == emptied): // copied and then edited, or moved and then replaced
		k.refuse(n.unknown[0].carried)
	case !n.isTaken && (n.fate == gone || n.fate == emptied) && slices.ContainsFunc(k.fresh, n.shape.isRelatedTo): // removed, or edited
		k.refuse(n.unknown[0].carried)
	}
}
