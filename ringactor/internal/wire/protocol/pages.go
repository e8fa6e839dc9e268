package protocol

import "google.golang.org/protobuf/encoding/protowire"

// The states in a page are decoded and then dropped, so consensus.Unpack doesn't copy them. An entry is
// different: a replica keeps its states, and each would keep the whole entry in memory.

// The protobuf field numbers of a row and of its state, which are the same in KeyPage and IndexPage.
const (
	rowsField  = 1
	stateField = 2
)

// UnmarshalShared is UnmarshalVT, except that the states point into encoded.
func (x *KeyPage) UnmarshalShared(encoded []byte) error {
	return splitFields(encoded, rowsField, x.UnmarshalVT, func(row []byte) error {
		k := &KeyState{}
		x.Keys = append(x.Keys, k)
		return splitFields(row, stateField, k.UnmarshalVT, func(state []byte) error { k.State = state; return nil })
	})
}

// UnmarshalShared is UnmarshalVT, except that the states point into encoded.
func (x *IndexPage) UnmarshalShared(encoded []byte) error {
	return splitFields(encoded, rowsField, x.UnmarshalVT, func(row []byte) error {
		h := &IndexHit{}
		x.Hits = append(x.Hits, h)
		return splitFields(row, stateField, h.UnmarshalVT, func(state []byte) error { h.State = state; return nil })
	})
}

// splitFields passes the content of the fields with one number to take, and all other fields whole to merge.
func splitFields(encoded []byte, wanted protowire.Number, merge, take func([]byte) error) (err error) {
	for len(encoded) > 0 && err == nil {
		number, wire, size := protowire.ConsumeField(encoded)
		switch {
		case size < 0:
			return protowire.ParseError(size)
		case number == wanted && wire == protowire.BytesType:
			_, _, tag := protowire.ConsumeTag(encoded)
			content, _ := protowire.ConsumeBytes(encoded[tag:size:size])
			err = take(content)
		default:
			err = merge(encoded[:size])
		}
		encoded = encoded[size:]
	}
	return err
}
