package plain

import (
	"bytes"
	"reflect"
)

// Edit is a decoded stored value that a turn may change. It remembers the stored text, so that encoding it again keeps
// the fields that this program doesn't know.
type Edit[T any] struct {
	Value T

	codec *Codec[T]
	// stored is the text that was read. before is the same value as this program encodes it, without the unknown fields.
	stored, before []byte
	memory         *Memory
}

// Open decodes a stored value.
func (c *Codec[T]) Open(stored []byte) (*Edit[T], error) { return c.OpenIn(&Memory{}, stored) }

// OpenIn decodes a turn's stored state, and remembers in m the fields that the type doesn't have.
func (c *Codec[T]) OpenIn(m *Memory, stored []byte) (*Edit[T], error) {
	e := &Edit[T]{codec: c, stored: stored, memory: m}
	isExact := c.decodeOwn(stored, &e.Value, true)
	if isExact {
		e.before = stored
		return e, nil
	}
	var err error
	if e.Value, err = c.decode(stored, false); err == nil {
		e.before, err = c.encode(&e.Value, encoder{expected: len(stored)})
	}
	if err == nil && c.shape != nil && len(stored) > 0 && !bytes.Equal(stored, e.before) {
		m.keeper().remember(Place{}, c.treeOf(m.keeper(), &e.Value, e.before, stored))
	}
	return e, err
}

func (c *Codec[T]) treeOf(k *keeper, value *T, text, stored []byte) *tree {
	t := k.newTree(c.shape, reflect.ValueOf(value).Elem(), text)
	t.stored = stored
	return t
}

// Encode returns the text to store at the end of a turn. It keeps the stored fields that the type doesn't have, unless
// their paths are in removed. It returns the stored text itself if Value has not changed.
func (e *Edit[T]) Encode(removed []string) (text []byte, changed bool, err error) {
	c, k := e.codec, e.memory.k
	if text, err = c.encode(&e.Value, encoder{verifies: true, expected: len(e.before)}); err != nil { // a value that an earlier version has let through can still be read
		if text, _ = c.encode(&e.Value, encoder{}); !bytes.Equal(text, e.before) {
			return nil, false, err
		}
	}
	changed = !bytes.Equal(text, e.before)
	if k != nil && c.shape != nil {
		c.rememberReplaced(k, Place{}, e.before)
		text, changed = k.write(Place{}, c.treeOf(k, &e.Value, text, nil), removed)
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
func (c *Codec[T]) rememberReplaced(k *keeper, at Place, stored []byte) {
	if k.places[at.Collection][at.Name] == nil && stored != nil {
		if value, err := c.Decode(stored); err == nil {
			if text, err := c.encode(&value, encoder{}); err == nil {
				k.remember(at, c.treeOf(k, &value, text, stored))
			}
		}
	}
}

// unknownIn returns the tree of a value that was just decoded, and nil if its text has no unknown fields.
func (c *Codec[T]) unknownIn(m *Memory, value T, stored []byte) *tree {
	text, err := c.encode(&value, encoder{})
	if err != nil || bytes.Equal(text, stored) {
		return nil
	}
	return c.treeOf(m.keeper(), &value, text, stored)
}

func (c *Codec[T]) mayHaveUnknown(stored []byte) bool {
	return c.shape != nil && bytes.IndexByte(stored, '{') >= 0 && surveyOf(c.shape, stored).mayHaveUnknown
}

// NoteMessage remembers the unknown fields of a turn's decoded message. Its unknown fields are stored if the handler
// stores the struct that has them.
func (c *Codec[T]) NoteMessage(m *Memory, value T, text []byte) {
	if !c.mayHaveUnknown(text) {
		return
	}
	if t := c.unknownIn(m, value, text); t != nil {
		t.setFate(given)
		m.keeper().read = append(m.keeper().read, t)
	}
}

// NoteItem remembers the unknown fields of an item that a turn has decoded. It calls at only if there are any.
func (c *Codec[T]) NoteItem(m *Memory, at func() Place, value T, stored []byte) {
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
func (c *Codec[T]) Replace(m *Memory, at Place, stored []byte, value *T, removed []string) ([]byte, error) {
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
func (c *Codec[T]) isKnown(m *Memory, stored []byte) bool {
	if stored == nil || c.decodeOwn(stored, new(T), true) {
		return true
	}
	value, err := c.decode(stored, false)
	return err != nil || c.unknownIn(m, value, stored) == nil
}
