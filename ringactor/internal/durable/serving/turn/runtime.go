package turn

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/split"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
)

// serve answers the requests of the runtime that can be repeated freely, and so need no client session. For any other
// request it returns the decoded message instead of a reply.
func (b *Batch) serve(r *Request) (*protocol.Reply, proto.Message) {
	reply := &protocol.Reply{Number: r.Number}
	if overloadreport.Is(r.Refusal) { // of the runtime's requests, only queries are refused for overload
		reply.Failed = r.Refusal
		return reply, nil
	}
	request, err := consensus.Unpack(r.Message)
	if err != nil {
		reply.Failed = protocol.NewFailed(partition.CodeInvalid, protocol.ReasonUnknownRequest, "the leader runs an older version: "+err.Error())
		return reply, nil
	}
	if b.p.Settings.StandIn && !isForStandIn(request) {
		reply.Failed = b.Gate().Refusal(gate.Unserved, b.p.Group, "")
		return reply, nil
	}
	var answer proto.Message
	switch m := request.(type) {
	case *messages.Deliver:
		switch {
		case r.Refusal == TimeRanOut:
			reply.Failed = r.Refusal
		case !isDeliverable(m):
			reply.Failed = protocol.Failedf(partition.CodeInvalid, "the delivery from kind %.100q is malformed", m.GetKind())
		default:
			answer = b.Inbox.Deliver(r, m)
		}
	case *protocol.Handover:
		b.Work.takeHandover(m)
		answer = &emptypb.Empty{}
	case *split.Fill:
		answer, reply.Failed = b.Split.takeFill(r, m)
	case *events.ReadEvents:
		answer, reply.Failed = b.Events.readEvents(r, m)
	case *protocol.VerifyIndex:
		reply.Failed = r.Refusal
		if r.Refusal == nil {
			answer, reply.Failed = b.indexes.Verify(m, b.newIndexStep(r).goesOn)
		}
	case *protocol.QueryIndex:
		b.queries++
		answer, reply.Failed = b.view().Answer(m)
	default:
		answer, reply.Failed = b.view().Answer(request)
	}
	switch {
	case reply.Failed != nil:
	case answer == nil:
		return nil, request
	default:
		reply.Message = consensus.Pack(answer)
	}
	return reply, nil
}

// view returns a read-only view of the partition as it was before this batch, for answering queries.
func (b *builder) view() *views.Partition {
	return &views.Partition{
		State: &b.base, Settings: &b.p.Settings, Directory: b.p.Directory(), Low: b.p.Low,
		TimeMs: b.Entry.TimeMs, ElapsedMs: b.nowMs(), ClockMs: b.clockMs(), Leader: b.p.Runner,
	}
}
