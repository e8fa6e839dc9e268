package protocol

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

var keyPages = []*KeyPage{
	{},
	{More: true},
	{Keys: []*KeyState{{Key: "a", State: []byte{1}}}},
	{Keys: []*KeyState{{Key: "ä", State: []byte("\x10\x01")}, {Key: "b", State: bytes.Repeat([]byte{2}, 300)}}, More: true},
}

func TestKeyPagesAreDecodedInPlace(t *testing.T) {
	for _, want := range keyPages {
		packed := consensus.Pack(want)
		got, ok := UnpackKeyPage(packed)
		if !ok || !proto.Equal(got, want) {
			t.Fatalf("got %v and %v, want %v", got, ok, want)
		}
		clear(packed.GetValue())
		for _, k := range got.GetKeys() {
			if k.GetState()[0] != 0 {
				t.Errorf("the state of %s is a copy", k.GetKey())
			}
		}
	}
	if _, ok := UnpackKeyPage(consensus.Pack(&KeyList{})); ok {
		t.Error("another message was taken for a page")
	}
}

func FuzzUnpackKeyPage(f *testing.F) {
	for _, page := range keyPages {
		encoded := consensus.Pack(page).GetValue()
		f.Add(encoded)
		f.Add(encoded[:len(encoded)/2])
		f.Add(append(encoded, 0x18, 1)) // a field of a newer version
	}
	f.Add([]byte("\x0a\x06\x0a\x01\xff\x12\x01a"))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		got, ok := UnpackKeyPage(&anypb.Any{TypeUrl: keyPageURL, Value: encoded})
		want := &KeyPage{}
		if err := proto.Unmarshal(encoded, want); ok && (err != nil || !proto.Equal(got, want)) {
			t.Errorf("got %v, want %v and %v", got, want, err)
		}
	})
}
