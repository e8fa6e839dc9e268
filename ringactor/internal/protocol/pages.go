package protocol

import "google.golang.org/protobuf/encoding/protowire"

// The states in a page of a scan, a query or an import are decoded and then dropped, so consensus.Unpack doesn't copy
// them. It does copy the states in a log entry: a replica keeps those, and each would keep the whole entry in
// memory.

// The protobuf field numbers of a row and of its state, which are the same in KeyPage, IndexPage and ImportKeys.
const (
	rowsField  = 1
	stateField = 2
	jsonField  = 2 // of a Payload
)

// UnmarshalShared is UnmarshalVT, except that the states point into encoded.
func (x *KeyPage) UnmarshalShared(encoded []byte) error {
	return SplitFields(encoded, rowsField, x.UnmarshalVT, func(row []byte) error {
		k := &KeyState{}
		x.Keys = append(x.Keys, k)
		return SplitFields(row, stateField, k.UnmarshalVT, func(state []byte) error { k.State = state; return nil })
	})
}

// UnmarshalShared is UnmarshalVT, except that the states point into encoded.
func (x *IndexPage) UnmarshalShared(encoded []byte) error {
	return SplitFields(encoded, rowsField, x.UnmarshalVT, func(row []byte) error {
		h := &IndexHit{}
		x.Hits = append(x.Hits, h)
		return SplitFields(row, stateField, h.UnmarshalVT, func(state []byte) error { h.State = state; return nil })
	})
}

// UnmarshalShared is UnmarshalVT, except that the JSON of the states points into encoded.
func (x *ImportKeys) UnmarshalShared(encoded []byte) error {
	return SplitFields(encoded, rowsField, x.UnmarshalVT, func(row []byte) error {
		r := &KeyRecord{}
		x.Records = append(x.Records, r)
		return SplitFields(row, stateField, r.UnmarshalVT, func(state []byte) error {
			if r.State == nil {
				r.State = &Payload{}
			}
			return SplitFields(state, jsonField, r.State.UnmarshalVT, func(text []byte) error { r.State.Json = text; return nil })
		})
	})
}

// SplitFields goes through an encoded protobuf message. It calls take with the content of each field whose number is
// wanted, and merge with each other field, including its tag.
func SplitFields(encoded []byte, wanted protowire.Number, merge, take func([]byte) error) (err error) {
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
