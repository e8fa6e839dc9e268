package consensus

import (
	"fmt"
	"maps"
	"reflect"
	"sync/atomic"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/runtime/protoimpl"
	"google.golang.org/protobuf/types/known/anypb"
)

const urlHost = "type.googleapis.com"

// These have at most two entries for each message type with generated code in the program. The protobuf library builds a URL or takes a lock for each message.
var (
	urlsByType cache[reflect.Type, string]
	typesByURL cache[string, reflect.Type] // of the struct
)

// cache is a map that is read without a lock. Of concurrent additions some may be lost.
type cache[K comparable, V any] struct{ entries atomic.Pointer[map[K]V] }

func (c *cache[K, V]) load() map[K]V {
	if entries := c.entries.Load(); entries != nil {
		return *entries
	}
	return nil
}

func (c *cache[K, V]) add(key K, value V) {
	entries := map[K]V{key: value}
	maps.Copy(entries, c.load())
	c.entries.Store(&entries)
}

// isGenerated reports whether the Go type of a message belongs to one message type. A dynamic message may have any.
func isGenerated(m proto.Message) bool {
	info, ok := m.ProtoReflect().Type().(*protoimpl.MessageInfo)
	return ok && info.GoReflectType == reflect.TypeOf(m)
}

func urlOf(m proto.Message) string {
	url, ok := urlsByType.load()[reflect.TypeOf(m)]
	if !ok {
		if url = urlHost + "/" + string(proto.MessageName(m)); isGenerated(m) {
			urlsByType.add(reflect.TypeOf(m), url)
		}
	}
	return url
}

// Pack wraps a message in an Any, and returns nil for nil. It panics if the message has a string with invalid UTF-8.
func Pack(m proto.Message) *anypb.Any {
	packed, err := TryPack(m)
	if err != nil {
		panic(fmt.Sprintf("consensus: can't marshal %T: %v", m, err))
	}
	return packed
}

// packCommand leaves out the host of the URL, which was a tenth of a log of small commands. Results keep it: their size decides when a client session forgets them, so it must
// be the same in all versions.
func packCommand(m proto.Message) *anypb.Any {
	packed := packRequest(m)
	if packed != nil {
		packed.TypeUrl = packed.TypeUrl[len(urlHost):]
	}
	return packed
}

// packRequest returns nil for a message that can't be encoded. A group refuses such a request with ErrInvalid.
func packRequest(m proto.Message) *anypb.Any {
	packed, err := TryPack(m)
	if err != nil {
		return nil
	}
	return packed
}

// TryPack is [Pack] with an error instead of a panic.
func TryPack(m proto.Message) (*anypb.Any, error) {
	if m == nil {
		return nil, nil
	}
	packed := &anypb.Any{}
	if err := PackInto(packed, m); err != nil {
		return nil, err
	}
	return packed, nil
}

// PackInto is [TryPack] for a message that isn't nil, and an Any that the caller may have on its stack.
func PackInto(packed *anypb.Any, m proto.Message) (err error) {
	packed.TypeUrl = urlOf(m)
	packed.Value, err = marshal(m)
	return err
}

// Unpack decodes the message in an Any. Errors wrap [ErrInvalid]; a type that is not linked into the program is one.
func Unpack(packed *anypb.Any) (proto.Message, error) {
	if packed == nil {
		return nil, fmt.Errorf("%w: the message is missing", errUndecodable)
	}
	m, err := newMessage(packed.GetTypeUrl())
	if err == nil {
		err = unmarshal(packed.GetValue(), m)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", errUndecodable, packed.GetTypeUrl(), err)
	}
	return m, nil
}

func newMessage(url string) (proto.Message, error) {
	if t, ok := typesByURL.load()[url]; ok {
		return reflect.New(t).Interface().(proto.Message), nil
	}
	t, err := protoregistry.GlobalTypes.FindMessageByURL(url)
	if err != nil {
		return nil, err
	}
	m := t.New().Interface()
	if isGenerated(m) && (url == urlOf(m) || urlHost+url == urlOf(m)) { // other nodes can send any number of URLs for one type
		typesByURL.add(url, reflect.TypeOf(m).Elem())
	}
	return m, nil
}

// HasUnknownFields reports whether a message, or one within it, has fields that this version doesn't know. A replica that ignored them would diverge from replicas of a newer
// version. The contents of an Any are not checked. If the message has a method HasUnknownFields() bool, that one answers.
func HasUnknownFields(m proto.Message) bool {
	if own, ok := m.(interface{ HasUnknownFields() bool }); ok {
		return own.HasUnknownFields()
	}
	return hasUnknown(m.ProtoReflect())
}

func hasUnknown(m protoreflect.Message) bool {
	if len(m.GetUnknown()) > 0 {
		return true
	}
	if !containsMessages(m.Descriptor()) {
		return false
	}
	found := false
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		found = found || fieldHasUnknown(f, v)
		return true
	})
	return found
}

// containsMessages reports whether a message of that type can contain another one.
func containsMessages(d protoreflect.MessageDescriptor) bool {
	fields := d.Fields()
	for i := range fields.Len() {
		if fields.Get(i).Message() != nil {
			return true
		}
	}
	return d.ExtensionRanges().Len() > 0
}

func fieldHasUnknown(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
	switch {
	case f.IsMap():
		found := false
		if f.MapValue().Message() != nil {
			v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
				found = found || hasUnknown(v.Message())
				return true
			})
		}
		return found
	case f.Message() == nil:
		return false
	case f.IsList():
		for i := range v.List().Len() {
			if hasUnknown(v.List().Get(i).Message()) {
				return true
			}
		}
		return false
	}
	return hasUnknown(v.Message())
}
