package metadata

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

// recordOverhead is the memory of a record beside its data: its message and its node in a tree.
const recordOverhead = 224

// clusterKeys is the prefix of the configuration keys that the cluster itself writes.
const clusterKeys = "cluster$"

var (
	_ consensus.Sizer  = (*Machine)(nil)
	_ consensus.Grower = State{}
)

func memoryOf(r record) int64 { return recordOverhead + records.HeapBytes(r.SizeVT()) }

// StateBytes estimates the memory of the state.
func (m *Machine) StateBytes() uint64 { return uint64(m.state.memory) }

// Grows reports whether a command adds data of users: a topic, a key or a longer value. Commands
// that operate the cluster or complete a topic never count, so that they work at a node's budget.
func (s State) Grows(command proto.Message) bool {
	switch c := command.(type) {
	case *CreateTopic:
		return s.topicRecord(c.GetName()) == nil
	case *SetConfig:
		if c.GetDelete() || strings.HasPrefix(c.GetKey(), clusterKeys) {
			return false
		}
		old := s.Config(c.GetKey())
		return old == nil || len(c.GetValue()) > len(old.GetValue())
	case *Batch:
		return slices.ContainsFunc(c.GetCommands(), func(packed *anypb.Any) bool {
			inner, err := consensus.Unpack(packed)
			_, nested := inner.(*Batch) // Apply refuses it
			return err == nil && !nested && s.Grows(inner)
		})
	}
	return false
}
