package plain

import (
	"bytes"
	"reflect"
)

// Edit is a decoded stored value that a turn may change. It remembers the stored text, so that encoding it again keeps
// the fields that this program doesn't know.
type Edit struct {
	Value any // points to a value of the codec's type

	codec *Codec
	// stored is the text that was read. before is the same value as this program encodes it, without the unknown fields.
	stored, before []byte
	memory         *Memory
}

// Open decodes a stored value.
func (c *Codec) Open(stored []byte) (Edit, error) { return c.OpenIn(&Memory{}, stored) }

// OpenIn decodes a turn's stored state, and remembers in m the fields that the type doesn't have.
func (c *Codec) OpenIn(m *Memory, stored []byte) (Edit, error) {
	e := Edit{Value: c.New(), codec: c, stored: stored, memory: m}
	isExact := c.decodeOwn(stored, e.Value, true)
	if isExact {
		e.before = stored
		return e, nil
	}
	var err error
	if err = c.decode(stored, e.Value, false); err == nil {
		e.before, err = c.encode(e.Value, encoder{expected: len(stored)})
	}
	if err == nil && c.shape != nil && len(stored) > 0 && !bytes.Equal(stored, e.before) {
		m.keeper().remember(Place{}, c.treeOf(m.keeper(), e.Value, e.before, stored))
	}
	return e, err
}

func (c *Codec) treeOf(k *keeper, value any, text, stored []byte) *tree {
	t := k.newTree(c.shape, reflect.ValueOf(value).Elem(), text)
	t.stored = stored
	return t
}

// Encode returns the text to store at the end of a turn. It keeps the stored fields that the type doesn't have, unless
// their paths are in removed. It returns the stored text itself if Value has not changed.
func (e *Edit) Encode(removed []string) (text []byte, changed bool, err error) {
	c, k := e.codec, e.memory.k
	if text, err = c.encode(e.Value, encoder{verifies: true, expected: len(e.before)}); err != nil { // a value that an earlier version has let through can still be read
		if text, _ = c.encode(e.Value, encoder{}); !bytes.Equal(text, e.before) {
			return nil, false, err
		}
	}
	changed = !bytes.Equal(text, e.before)
	if k != nil && c.shape != nil {
		c.rememberReplaced(k, Place{}, e.before)
		text, changed = k.write(Place{}, c.treeOf(k, e.Value, text, nil), removed)
		if err := k.check(); err != nil {
			return nil, false, err
		}
	}
	if !changed {
		return e.stored, false, nil
	}
	return text, true, nil
}

// rememberReplaced tells the keeper the stored value that a write replaces, in case the turn hasn't read it.
func (c *Codec) rememberReplaced(k *keeper, at Place, stored []byte) {
	if k.places[at.Collection][at.Name] == nil && stored != nil {
		if value := c.New(); c.DecodeInto(stored, value) == nil {
			if text, err := c.encode(value, encoder{}); err == nil {
				k.remember(at, c.treeOf(k, value, text, stored))
			}
		}
	}
}

// unknownIn returns the tree of a value that was just decoded, and nil if its text has no unknown fields.
func (c *Codec) unknownIn(m *Memory, value any, stored []byte) *tree {
	text, err := c.encode(value, encoder{})
	if err != nil || bytes.Equal(text, stored) {
		return nil
	}
	return c.treeOf(m.keeper(), value, text, stored)
}

func (c *Codec) mayHaveUnknown(stored []byte) bool {
	return c.shape != nil && bytes.IndexByte(stored, '{') >= 0 && surveyOf(c.shape, stored).mayHaveUnknown
}

// NoteMessage remembers the unknown fields of a turn's decoded message. Its unknown fields are stored if the handler
// stores the struct that has them. m keeps the pointer, so the handler must get a copy of the value.
func (c *Codec) NoteMessage(m *Memory, value any, text []byte) {
	if !c.mayHaveUnknown(text) {
		return
	}
	if t := c.unknownIn(m, value, text); t != nil {
		t.setFate(given)
		m.keeper().read = append(m.keeper().read, t)
	}
}

// NoteItem remembers the unknown fields of an item that a turn has decoded. It calls at only if there are any.
// As with [Codec.NoteMessage], the handler must get a copy of the value, because m keeps the pointer.
func (c *Codec) NoteItem(m *Memory, at func() Place, value any, stored []byte) {
	if m.k != nil && m.k.size > maxRemembered || !c.mayHaveUnknown(stored) {
		return
	}
	if t := c.unknownIn(m, value, stored); t != nil {
		m.keeper().remember(at(), t)
		m.k.size += len(stored)
	}
}

// Replace encodes an item's new value together with its unknown fields. stored is nil if the item is new. [Edit.Encode]
// may still fail the turn if it finds that an unknown field could be lost.
func (c *Codec) Replace(m *Memory, at Place, stored []byte, value any, removed []string) ([]byte, error) {
	text, err := c.Encode(value)
	if err != nil || c.shape == nil || m.k == nil && c.isKnown(m, stored) {
		return text, err
	}
	k := m.keeper()
	c.rememberReplaced(k, at, stored)
	whole, changed := k.write(at, c.treeOf(k, value, text, nil), removed)
	if !changed {
		whole = stored
	}
	if !bytes.Equal(whole, text) {
		k.remember(at, c.treeOf(k, value, text, whole))
	}
	return whole, k.err
}

// isKnown reports whether a stored text can be overwritten without carrying over any unknown fields.
func (c *Codec) isKnown(m *Memory, stored []byte) bool {
	if stored == nil || c.decodeOwn(stored, c.New(), true) {
		return true
	}
	value := c.New()
	err := c.decode(stored, value, false)
	return err != nil || c.unknownIn(m, value, stored) == nil
}
