package consensus

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Earlier versions use the library: they must pack the same results, and decode the commands of this version.
func TestPackAgreesWithTheLibrary(t *testing.T) {
	dynamic := func(m proto.Message) proto.Message { return dynamicpb.NewMessage(m.ProtoReflect().Descriptor()) }
	for _, m := range []proto.Message{wrapperspb.String("a"), wrapperspb.String("b"), &Peer{NodeId: 1}, dynamic(&Peer{}), dynamic(&Status{})} {
		want, err := anypb.New(m)
		if got := Pack(m); err != nil || !proto.Equal(got, want) {
			t.Errorf("packed %v, want %v, error %v", got, want, err)
		}
		command := NewPropose(m).GetCommand()
		for _, unpack := range []func(*anypb.Any) (proto.Message, error){Unpack, (*anypb.Any).UnmarshalNew} {
			if got, err := unpack(command); err != nil || !proto.Equal(got, m) || proto.Size(command) >= proto.Size(want) {
				t.Errorf("command %v is %v, want %v, error %v", command, got, m, err)
			}
		}
	}
}

func TestUnusualURLsAreNotCached(t *testing.T) {
	before := len(typesByURL.load())
	for i := range 10 {
		if _, err := Unpack(&anypb.Any{TypeUrl: fmt.Sprintf("host%d/google.protobuf.StringValue", i)}); err != nil {
			t.Fatal(err)
		}
	}
	if after := len(typesByURL.load()); after != before {
		t.Errorf("the cache grew from %d to %d entries", before, after)
	}
}
