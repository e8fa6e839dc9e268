package footprint

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// OfBinary estimates the bytes that decoding a message in the wire format allocates. It includes what an Any contains,
// because that is decoded when the message is shown as JSON.
func OfBinary(d protoreflect.MessageDescriptor, encoded []byte) int {
	m := meter{depth: protowire.DefaultRecursionLimit + 1}
	m.message(shapeOf(d), encoded)
	return m.total
}

// message adds the memory of the fields in b, up to the end of b or of the current protobuf group. It returns the
// unread bytes.
func (m *meter) message(of *shape, b []byte) []byte {
	m.enter(of)
	defer m.leave(of)
	if m.total += of.size; m.depth < 0 {
		m.total += Max + 1
	}
	var url, packed []byte
	for len(b) > 0 && !m.exceeded() {
		number, wire, n := protowire.ConsumeTag(b)
		if n < 0 {
			return nil
		}
		if b = b[n:]; wire == protowire.EndGroupType {
			break
		}
		m.total += valueCost
		f := of.numbered(number)
		if wire == protowire.StartGroupType && f != nil && f.Message() != nil {
			b = m.message(shapeOf(f.Message()), b)
			continue
		}
		if n = protowire.ConsumeFieldValue(number, wire, b); n < 0 {
			return nil
		}
		content := b[:n]
		if b = b[n:]; wire == protowire.BytesType {
			content, _ = protowire.ConsumeBytes(content)
		}
		switch {
		case f == nil || wire != protowire.BytesType:
			m.total += len(content)
		case f.Message() != nil:
			m.message(shapeOf(f.Message()), content)
		case f.Kind() != protoreflect.StringKind && f.Kind() != protoreflect.BytesKind:
			m.total += 8 * len(content) // packed: each byte may be a number
		case number == 1:
			m.total, url = m.total+len(content), content
		default:
			m.total, packed = m.total+len(content), content
		}
	}
	if of.form == asAny {
		if inner := packedShape(string(url)); inner != nil {
			m.message(inner, packed)
		}
	}
	return b
}

// numbered returns the field or extension with a number, or nil if it is unknown.
func (s *shape) numbered(number protowire.Number) protoreflect.FieldDescriptor {
	if f := s.descriptor.Fields().ByNumber(number); f != nil || !s.descriptor.ExtensionRanges().Has(number) {
		return f
	}
	extension, err := protoregistry.GlobalTypes.FindExtensionByNumber(s.descriptor.FullName(), number)
	if err != nil {
		return nil
	}
	return extension.TypeDescriptor()
}
