package consensus

import (
	"reflect"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/protoshape"
)

// generatedCodec has the methods that protoc-gen-go-vtproto generates.
type generatedCodec interface {
	SizeVT() int
	MarshalVT() ([]byte, error)
	UnmarshalVT(encoded []byte) error
}

// sharingCodec is a message that is only passed on to its reader, and can therefore point into its encoding.
type sharingCodec interface{ UnmarshalShared(encoded []byte) error }

// shapesByType has nil for the types that are left to the protobuf library.
var shapesByType cache[reflect.Type, *protoshape.Shape]

// codecOf returns a shape only for the runtime's own messages. Their bytes are stored and hashed, and only for
// them does a test show that the generated methods write the same bytes as the library.
func codecOf(m proto.Message) (generatedCodec, *protoshape.Shape) {
	codec, ok := m.(generatedCodec)
	if !ok {
		return nil, nil
	}
	shape, ok := shapesByType.load()[reflect.TypeOf(m)]
	if !ok {
		d := m.ProtoReflect().Descriptor()
		if strings.HasPrefix(string(d.FullName()), "rivven.") && isGenerated(m) && protoshape.Of(d).Vt {
			shape = protoshape.Of(d)
		}
		shapesByType.add(reflect.TypeOf(m), shape)
	}
	return codec, shape
}

func marshal(m proto.Message) ([]byte, error) {
	if codec, shape := codecOf(m); shape != nil {
		encoded, err := codec.MarshalVT()
		if err == nil && shape.Check(encoded) == nil {
			return encoded, nil
		}
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

// unmarshal fills a new message. The library has the last word on anything unusual, so that all versions
// accept the same commands.
func unmarshal(encoded []byte, m proto.Message) error {
	if codec, shape := codecOf(m); shape != nil && shape.CheckStrictly(encoded) == nil {
		var err error
		if sharing, ok := m.(sharingCodec); ok {
			err = sharing.UnmarshalShared(encoded)
		} else {
			err = codec.UnmarshalVT(encoded)
		}
		if err == nil && codec.SizeVT() == len(encoded) { // they drop unknown fields within an Any
			return nil
		}
		proto.Reset(m)
	}
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(encoded, m) // a new message need not be reset
}
