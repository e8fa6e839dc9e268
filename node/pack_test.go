package node_test

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// drawMessage sets about half of the fields of a message.
func drawMessage(r *rand.Rand, m protoreflect.Message, depth int) {
	for i, fields := 0, m.Descriptor().Fields(); i < fields.Len() && depth > 0; i++ {
		switch f := fields.Get(i); {
		case f.IsMap() || r.IntN(2) == 0:
		case f.IsList():
			for list := m.Mutable(f).List(); list.Len() < 2; {
				list.Append(drawValue(r, list.NewElement(), depth))
			}
		default:
			m.Set(f, drawValue(r, m.NewField(f), depth))
		}
	}
}

func drawValue(r *rand.Rand, zero protoreflect.Value, depth int) protoreflect.Value {
	n := []int64{0, 1, -1, 300, 1 << 40}[r.IntN(5)]
	switch v := zero.Interface().(type) {
	case protoreflect.Message:
		drawMessage(r, v, depth-1)
	case string:
		if r.IntN(50) == 0 {
			return protoreflect.ValueOf("\xff")
		}
		return protoreflect.ValueOf(strings.Repeat("é", r.IntN(3)))
	case []byte:
		return protoreflect.ValueOf(bytes.Repeat([]byte{0xff}, r.IntN(3)))
	case bool:
		return protoreflect.ValueOf(n > 0)
	case protoreflect.EnumNumber:
		return protoreflect.ValueOf(protoreflect.EnumNumber(n))
	case int32:
		return protoreflect.ValueOf(int32(n))
	case uint32:
		return protoreflect.ValueOf(uint32(n))
	case int64:
		return protoreflect.ValueOf(n)
	case uint64:
		return protoreflect.ValueOf(uint64(n))
	}
	return zero
}

// The test is in this package because a node links all messages of the runtime.
func TestPackAgreesWithTheProtobufLibrary(t *testing.T) {
	types := 0
	for of := range protoregistry.GlobalTypes.RangeMessages {
		if strings.HasPrefix(string(of.Descriptor().FullName()), "rivven.") {
			types++
			for seed := range await.ScaleLong[uint64](10, 300) {
				checkPack(t, rand.New(rand.NewPCG(seed, 0)), of)
			}
		}
	}
	if types < 200 {
		t.Errorf("only %d types were tried", types)
	}
}

func checkPack(t *testing.T, r *rand.Rand, of protoreflect.MessageType) {
	t.Helper()
	m := of.New().Interface()
	drawMessage(r, m.ProtoReflect(), 4)
	want, wantErr := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	packed, err := consensus.TryPack(m)
	if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(packed.GetValue(), want) {
		t.Fatalf("%T is packed as %x, %v, and by the library as %x, %v", m, packed.GetValue(), err, want, wantErr)
	}
	for damaged := 0; damaged < 4 && len(packed.GetValue()) > 0; damaged++ {
		got, err := consensus.Unpack(packed)
		wantErr = proto.Unmarshal(packed.GetValue(), m)
		if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(got, m) {
			t.Fatalf("%x is unpacked as %T %v, %v, and by the library as %v, %v", packed.GetValue(), m, got, err, m, wantErr)
		}
		packed.Value[r.IntN(len(want))] ^= 1 << r.IntN(8)
	}
}
