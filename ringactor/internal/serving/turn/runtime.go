package turn

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/split"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/overload"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// serve answers the requests of the runtime that can be repeated freely, and so need no session.
// For the others it returns no reply, but their message.
func (b *Batch) serve(r *Request) (*protocol.Reply, proto.Message) {
	reply := &protocol.Reply{Number: r.Number}
	if overload.Is(r.Refusal) { // it is a query
		reply.Failed = r.Refusal
		return reply, nil
	}
	request, err := consensus.Unpack(r.Message)
	if err != nil {
		reply.Failed = protocol.Failedf(partition.CodeInvalid, "the leader runs an older version: %v", err)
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

// view shows the state before this batch.
func (b *builder) view() *views.Partition {
	return &views.Partition{
		State: &b.base, Settings: &b.p.Settings, Directory: b.p.Directory(), Low: b.p.Low,
		TimeMs: b.Entry.TimeMs, ElapsedMs: b.nowMs(), ClockMs: b.clockMs(), Level: b.level, Leader: b.p.Runner,
	}
}
