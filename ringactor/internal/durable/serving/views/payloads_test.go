package views

import (
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// panicking is a type whose messages can't be made.
type panicking struct{ protoreflect.MessageType }

func (panicking) New() protoreflect.Message { panic("no") }

var durationType = (&durationpb.Duration{}).ProtoReflect().Type()

func TestPayloadsHaveTheirEncodingWhereJSONLosesSomething(t *testing.T) {
	for name, c := range map[string]struct {
		of      protoreflect.MessageType
		encoded string
		json    string
		binary  bool
	}{
		"plain":         {durationType, "\x08\x02", `"2s"`, false},
		"unknown field": {durationType, "\x08\x02\x78\x01", `"2s"`, true},
		"damaged":       {durationType, "\x08", "", true},
		"unknown type":  {nil, "", "", true},
		"panic":         {panicking{durationType}, "\x08\x02", "", true},
	} {
		p := show(&protocol.Payload{}, c.of, []byte(c.encoded))
		if string(p.Json) != c.json || (p.Binary != nil) != c.binary || c.binary && string(p.Binary) != c.encoded {
			t.Errorf("%s: %v", name, p)
		}
	}
}
