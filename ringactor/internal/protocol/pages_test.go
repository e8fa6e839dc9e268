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
		got, err := consensus.Unpack(packed)
		if err != nil || !proto.Equal(got, want) {
			t.Fatalf("got %v and %v, want %v", got, err, want)
		}
		clear(packed.GetValue())
		for _, k := range got.(*KeyPage).GetKeys() {
			if k.GetState()[0] != 0 {
				t.Errorf("the state of %s is a copy", k.GetKey())
			}
		}
	}
}

func TestIndexPagesAreDecodedInPlace(t *testing.T) {
	packed := consensus.Pack(&IndexPage{Hits: []*IndexHit{{Position: []byte{1}, State: []byte{2}}}, Count: 3})
	got, err := consensus.Unpack(packed)
	clear(packed.GetValue())
	if want := (&IndexPage{Hits: []*IndexHit{{Position: []byte{1}, State: []byte{0}}}, Count: 3}); !proto.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}

func importOf(text string) *ImportKeys {
	return &ImportKeys{Check: true, Records: []*KeyRecord{
		{Key: "a", State: &Payload{Type: "t", Json: []byte(text)}}, {Key: "b", State: &Payload{Binary: []byte{}}}, {Key: "b", Continues: true},
	}}
}

func TestImportsAreDecodedInPlace(t *testing.T) {
	packed := consensus.Pack(importOf("1"))
	got, err := consensus.Unpack(packed)
	clear(packed.GetValue())
	if want := importOf("\x00"); !proto.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}

func FuzzUnpackPage(f *testing.F) {
	f.Add(consensus.Pack(importOf("{}")).GetValue())
	for _, page := range keyPages {
		encoded := consensus.Pack(page).GetValue()
		f.Add(encoded)
		f.Add(encoded[:len(encoded)/2])
		f.Add(append(encoded, 0x18, 1)) // a field of a newer version
	}
	f.Add([]byte("\x0a\x06\x0a\x01\xff\x12\x01a"))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		for _, want := range []proto.Message{&KeyPage{}, &IndexPage{}, &ImportKeys{}} {
			got, err := consensus.Unpack(&anypb.Any{TypeUrl: consensus.Pack(want).GetTypeUrl(), Value: encoded})
			wantErr := proto.Unmarshal(encoded, want)
			if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(got, want) {
				t.Errorf("got %v and %v, want %v and %v", got, err, want, wantErr)
			}
		}
	})
}
