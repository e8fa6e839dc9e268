package protocol

import (
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// A message's writer (plain.Writer) describes the Go type with which the message was encoded. It takes the place of the
// host in the type URL, as in "~1F6HjoG6/go.cart.Add". So it follows the message through every queue and record, and
// programs that don't know of it read only the name. This encoding is stored, and must not change.
const (
	writerMark = "~"
	usualHost  = "type.googleapis.com/"
)

// Pack encodes an app's message as an Any. For a plain Go value, the type URL also describes the type (see plain.Writer).
func Pack(m proto.Message) (*anypb.Any, error) {
	w := plain.WriterOf(m)
	if w == "" {
		return consensus.TryPack(m)
	}
	value, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, err
	}
	return Written(w, plain.NameOf(m), value), nil
}

// PackInto is [Pack] for a message that isn't nil. It spares a protobuf message the allocation of an Any.
func PackInto(packed *anypb.Any, m proto.Message) error {
	if plain.WriterOf(m) == "" {
		return consensus.PackInto(packed, m)
	}
	written, err := Pack(m)
	packed.TypeUrl, packed.Value = written.GetTypeUrl(), written.GetValue()
	return err
}

// Unpack is the inverse of [Pack].
func Unpack(packed *anypb.Any) (proto.Message, error) {
	m, err := consensus.Unpack(packed)
	return plain.WrittenBy(WriterOf(packed), m), err
}

// Written wraps an encoded message in an Any, whose type URL contains the message's name and, unless it is empty, w.
func Written(w plain.Writer, name protoreflect.FullName, value []byte) *anypb.Any {
	if w == "" {
		return &anypb.Any{TypeUrl: usualHost + string(name), Value: value}
	}
	return &anypb.Any{TypeUrl: writerMark + string(w) + "/" + string(name), Value: value}
}

// WriterOf returns the plain.Writer in a message's type URL, or "" if there is none.
func WriterOf(packed *anypb.Any) plain.Writer {
	rest, isMarked := strings.CutPrefix(packed.GetTypeUrl(), writerMark)
	if !isMarked {
		return ""
	}
	w, _, _ := strings.Cut(rest, "/")
	return plain.Writer(w)
}

// Bare returns packed with an ordinary type URL, without the plain.Writer that describes its Go type. packed may be nil.
func Bare(packed *anypb.Any) *anypb.Any {
	if WriterOf(packed) == "" {
		return packed
	}
	return Written("", packed.MessageName(), packed.GetValue())
}

// BareSize returns the bytes that a message counts towards a size limit. A plain.Writer in its type URL doesn't count.
func BareSize(packed *anypb.Any) int {
	return len(usualHost) + len(packed.MessageName()) + len(packed.GetValue())
}
