package store

import "fmt"

// Limits of a record, in bytes. All replicas must use the same values.
const (
	// MaxRecord limits an encoded record. It allows for a state or a message of 1 MiB, plus the record's other fields.
	MaxRecord = 1<<20 + 64<<10
	// MaxPosition limits the length of a record's position (its sort key) in a plain table and in the table's indexes.
	MaxPosition = 8 << 10
)

// PutOf returns the change that adds an encoded record to a plain table.
func (d *Declaration) PutOf(encoded []byte) *Change {
	return &Change{Table: uint32(d.id), Change: &Change_Put{Put: encoded}}
}

// DeleteOf returns the change that removes a record from a plain table.
func (d *Declaration) DeleteOf(at string) *Change {
	return &Change{Table: uint32(d.id), Change: &Change_Delete{Delete: []byte(at)}}
}

// table returns the declaration of the plain table that the change is for, or nil if this program doesn't
// know the table.
func (x *Change) table() *Declaration {
	if id := x.GetTable(); id >= FirstPlainID && int(id) < len(schema.byID) {
		return schema.byID[id]
	}
	return nil
}

// IsNewer reports whether the change has a table or a field that this version doesn't know, and so can't apply.
func (x *Change) IsNewer() bool { return x.table() == nil || len(x.unknownFields) > 0 }

// Level returns the feature level that a valid change needs.
func (x *Change) Level() uint32 { return x.table().level }

// Check returns an error if the change is malformed. The result doesn't depend on any state.
func (x *Change) Check() error {
	d := x.table()
	switch {
	case d == nil:
		return fmt.Errorf("there is no table %d", x.GetTable())
	case x.GetChange() == nil:
		return fmt.Errorf("a change of table %d is empty", d.id)
	case len(x.GetPut()) > MaxRecord:
		return fmt.Errorf("a record of table %d has %d bytes, allowed are %d", d.id, len(x.GetPut()), MaxRecord)
	}
	if put, ok := x.GetChange().(*Change_Put); ok {
		return d.check(put.Put)
	}
	return nil
}

func (t *Table[R]) checkEncoded(encoded []byte) error {
	r := t.empty()
	if err := r.UnmarshalVT(encoded); err != nil {
		return fmt.Errorf("a record of table %d can't be decoded: %w", t.id, err)
	}
	longest := len(t.key(r))
	for _, x := range t.indexes {
		at, _ := x.Key(r)
		longest = max(longest, len(at))
	}
	for _, x := range t.lists {
		for _, at := range x.Keys(r) {
			longest = max(longest, len(at))
		}
	}
	if longest > MaxPosition {
		return fmt.Errorf("a record of table %d has a key of %d bytes, allowed are %d", t.id, longest, MaxPosition)
	}
	return nil
}

// Apply puts or deletes the record that a change names. The change must have passed [Change.Check].
func (tx *Tx) Apply(c *Change) {
	switch change := c.GetChange().(type) {
	case *Change_Put:
		_, _ = c.table().load(tx, change.Put) // Check has decoded it
	case *Change_Delete:
		c.table().remove(tx, string(change.Delete))
	}
}
