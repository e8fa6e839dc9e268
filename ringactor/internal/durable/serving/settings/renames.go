package settings

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Rename says that a proto package or a message has a new name.
type Rename struct {
	Old protoreflect.FullName
	New protoreflect.FullName
}

// Renames translates the names of types in stored messages.
type Renames []Rename

// Current returns a message under the name that its type has in this program. That is message
// itself unless the type was renamed.
func (rs Renames) Current(message *anypb.Any) *anypb.Any {
	for _, r := range rs {
		if name, ok := replaceName(message.MessageName(), r.Old, r.New); ok && isKnown(name) {
			return protocol.Written(protocol.WriterOf(message), name, message.GetValue())
		}
	}
	return message
}

// Former returns a message under each name that its type may have had.
func (rs Renames) Former(message *anypb.Any) []*anypb.Any {
	var former []*anypb.Any
	for _, r := range rs {
		if name, ok := replaceName(message.MessageName(), r.New, r.Old); ok {
			former = append(former, protocol.Written(protocol.WriterOf(message), name, message.GetValue()))
		}
	}
	return former
}

// AnswerTo returns an answer under the name that the sender of a request knows: a program that
// sends an old name gets old names back.
func (rs Renames) AnswerTo(request, answer *anypb.Any) *anypb.Any {
	answer = rs.Current(answer)
	for i := range rs {
		if used := rs[i : i+1]; used.Current(request) != request {
			if former := used.Former(answer); len(former) > 0 {
				return former[0]
			}
		}
	}
	return answer
}

// replaceName replaces the name of a type, or of the package or message that contains it.
func replaceName(name, from, to protoreflect.FullName) (protoreflect.FullName, bool) {
	rest, ok := strings.CutPrefix(string(name), string(from))
	return to + protoreflect.FullName(rest), ok && (rest == "" || rest[0] == '.')
}

func isKnown(name protoreflect.FullName) bool {
	_, err := protoregistry.GlobalTypes.FindMessageByName(name)
	return err == nil
}

// Named returns an encoded message with the name of its type.
func Named(name protoreflect.FullName, value []byte) *anypb.Any {
	return protocol.Written("", name, value)
}

// CurrentName is like Current for the full name of a type.
func (rs Renames) CurrentName(name string) protoreflect.FullName {
	return rs.Current(Named(protoreflect.FullName(name), nil)).MessageName()
}
