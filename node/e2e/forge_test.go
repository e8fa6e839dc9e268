//go:build long

package e2e

import (
	"math/rand/v2"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// forger fills messages of any type with harmful content: ids, addresses and replicas of real nodes, plausible terms and indexes, and
// commands that change the metadata. It chooses by field name, so new messages need no changes here.
type forger struct {
	rand     *rand.Rand
	self     *actors.PeerInfo   // who sends
	target   *actors.PeerInfo   // who receives
	victims  []*actors.PeerInfo // whose identity is misused
	status   *consensus.Status  // of the metadata group
	commands []proto.Message
	depth    int
}

const forgeDepth = 6

// forge returns message number n of a type. It uses the alternatives of a oneof in turn; the rest is random.
func (f *forger) forge(kind protoreflect.MessageType, number int) proto.Message {
	m := kind.New()
	f.fill(m, number)
	return m.Interface()
}

func (f *forger) fill(m protoreflect.Message, number int) {
	if packed, ok := m.Interface().(*anypb.Any); ok {
		proto.Merge(packed, consensus.Pack(f.commands[f.rand.IntN(len(f.commands))]))
		return
	}
	f.depth++
	defer func() { f.depth-- }()
	victim := f.victims[f.rand.IntN(len(f.victims))]
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if one := field.ContainingOneof(); one != nil && !one.IsSynthetic() && one.Fields().Get(number%one.Fields().Len()) != field {
			continue
		}
		switch {
		case field.IsMap():
		case field.Message() != nil && f.depth == forgeDepth:
		case field.IsList() && field.Message() != nil:
			f.fill(m.Mutable(field).List().AppendMutable().Message(), number)
		case field.Message() != nil:
			if f.rand.IntN(4) > 0 {
				f.fill(m.Mutable(field).Message(), number)
			}
		case field.IsList():
			m.Mutable(field).List().Append(f.scalar(field, victim))
		case f.rand.IntN(8) > 0:
			m.Set(field, f.scalar(field, victim))
		}
	}
}

func (f *forger) scalar(field protoreflect.FieldDescriptor, victim *actors.PeerInfo) protoreflect.Value {
	switch field.Kind() {
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(f.rand.IntN(2) == 0)
	case protoreflect.EnumKind:
		values := field.Enum().Values()
		return protoreflect.ValueOfEnum(values.Get(f.rand.IntN(values.Len())).Number())
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(f.text(string(field.Name()), victim))
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes(victim.DirectoryID[:])
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return protoreflect.ValueOfUint32(f.rand.Uint32N(5))
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return protoreflect.ValueOfInt32(f.rand.Int32N(5))
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
		return protoreflect.ValueOfInt64(f.rand.Int64N(5))
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(f.rand.Float64())
	case protoreflect.FloatKind:
		return protoreflect.ValueOfFloat32(f.rand.Float32())
	}
	return protoreflect.ValueOfUint64(f.number(string(field.Name()), victim))
}

func (f *forger) text(name string, victim *actors.PeerInfo) string {
	switch name {
	case "address", "gossip_address":
		return victim.Address
	case "cluster", "cluster_id":
		return victim.ClusterID
	case "group":
		return actors.GroupMeta
	}
	return demoTopic
}

func (f *forger) number(name string, victim *actors.PeerInfo) uint64 {
	switch name {
	case "node_id", "id", "target", "leader", "accusers":
		return victim.NodeID
	case "replica", "to_replica":
		return victim.Replica()
	case "to":
		return f.target.Replica()
	case "from":
		return []uint64{f.self.Replica(), victim.Replica()}[f.rand.IntN(2)]
	case "generation":
		return victim.Generation + f.rand.Uint64N(2)
	case "term", "logTerm", "Term":
		return f.status.GetTerm() + []uint64{0, 1, forgedTerms}[f.rand.IntN(3)]
	case "index", "Index", "commit", "applied":
		return f.status.GetCommit() + f.rand.Uint64N(2)
	}
	return f.rand.Uint64N(100)
}

// forgedTerms is how far some forged terms are ahead of the real one.
const forgedTerms = 100_000
