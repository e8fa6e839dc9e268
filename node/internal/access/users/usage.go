package users

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// usageInterval is the least time between two reports. A node sends none while its users are idle and its disks have room.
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

// reportSoon lets all that happens within usageInterval share one report.
func (f *follower) reportSoon(ctx actor.Context) {
	if !f.isReportDue {
		f.isReportDue = true
		f.env.After(usageInterval, ctx.Self(), &usageDue{})
	}
}

func (f *follower) reportUsage(ctx actor.Context) {
	f.isReportDue = false
	taken := f.cfg.Tokens.TakeUsage()
	var flows, stored []*FlowUsage
	for _, flow := range slices.SortedFunc(maps.Keys(taken.Moved), compareFlows) {
		flows = append(flows, &FlowUsage{User: flow.User, Consumes: flow.Consumes, Bytes: taken.Moved[flow]})
	}
	for _, user := range slices.Sorted(maps.Keys(taken.Stored)) {
		stored = append(stored, &FlowUsage{User: user, Bytes: taken.Stored[user]})
		f.reserve.uncounted[user] += taken.Stored[user]
	}
	var reports []*Usage
	for some := range slices.Chunk(flows, flowsPerUsage) {
		reports = append(reports, &Usage{Flows: some})
	}
	for some := range slices.Chunk(stored, flowsPerUsage) {
		reports = append(reports, &Usage{Stored: some})
	}
	peers := f.peers()
	if f.reviewReserve(ctx, len(peers)+1) {
		reports = append(reports, &Usage{HeldBack: &HeldBack{Users: f.reserve.lists[f.cfg.NodeID].users}})
	}
	if f.state.MinFeatureLevel() >= featurelevel.ClusterUsers {
		for _, peer := range peers {
			for _, report := range reports {
				actors.Send(actors.Default, ctx, peer, report)
			}
		}
	}
	if len(f.reserve.lists) > 0 { // a list must end by itself, because the users on it write nothing
		f.reportSoon(ctx)
	}
}

// peers returns the followers of the other nodes that are alive.
func (f *follower) peers() (all []*actor.PID) {
	for n := range f.state.Nodes() {
		if n.GetNodeId() != f.cfg.NodeID && n.GetState() == metadata.NodeState_NODE_STATE_ALIVE {
			all = append(all, actor.NewPID(n.GetAddress(), Name))
		}
	}
	return all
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

func (f *follower) onUsage(ctx actor.Context, from uint64, m *Usage) {
	for _, flow := range m.GetFlows() {
		f.cfg.Tokens.ChargeReported(access.Flow{User: flow.GetUser(), Consumes: flow.GetConsumes()}, flow.GetBytes())
	}
	for _, stored := range m.GetStored() {
		f.reserve.uncounted[stored.GetUser()] += stored.GetBytes()
	}
	if m.GetHeldBack() != nil {
		f.reserve.setList(from, m.GetHeldBack().GetUsers(), f.env.Boot())
		f.cfg.Tokens.SetHeldBack(f.reserve.current(f.env.Boot()))
	}
	f.reportSoon(ctx)
}
