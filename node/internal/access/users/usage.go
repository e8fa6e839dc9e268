package users

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// usageInterval is the least time between two reports. A node sends none while its users with rates are idle.
	usageInterval = 100 * time.Millisecond
	flowsPerUsage = 1000
)

// WireTypes returns the messages that a follower accepts from other nodes.
func WireTypes() []proto.Message { return []proto.Message{&Usage{}} }

type (
	usageBegun struct{}
	usageDue   struct{}
)

// IgnoreDeadLetterLogging keeps protoactor quiet while a node starts or stops.
func (*usageBegun) IgnoreDeadLetterLogging() {}
func (*usageDue) IgnoreDeadLetterLogging()   {}

// IgnoreDeadLetterLogging keeps protoactor quiet while the receiving node starts or stops.
func (*Usage) IgnoreDeadLetterLogging() {}

// reportUsage needs no check of the feature level, because nobody has a rate below it.
func (f *follower) reportUsage(ctx actor.Context) {
	taken := f.cfg.Tokens.TakeUsage()
	var flows []*FlowUsage
	for _, flow := range slices.SortedFunc(maps.Keys(taken), compareFlows) {
		flows = append(flows, &FlowUsage{User: flow.User, Consumes: flow.Consumes, Bytes: taken[flow]})
	}
	for n := range f.state.Nodes() {
		if n.GetNodeId() == f.cfg.NodeID || n.GetState() != metadata.NodeState_NODE_STATE_ALIVE {
			continue
		}
		for some := range slices.Chunk(flows, flowsPerUsage) {
			actors.Send(actors.Default, ctx, actor.NewPID(n.GetAddress(), Name), &Usage{Flows: some})
		}
	}
}

func compareFlows(a, b access.Flow) int {
	if a.User != b.User || a.Consumes == b.Consumes {
		return cmp.Compare(a.User, b.User)
	}
	if a.Consumes {
		return 1
	}
	return -1
}

func (f *follower) onUsage(m *Usage) {
	for _, flow := range m.GetFlows() {
		f.cfg.Tokens.ChargeReported(access.Flow{User: flow.GetUser(), Consumes: flow.GetConsumes()}, flow.GetBytes())
	}
}
