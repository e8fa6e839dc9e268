package turn

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/split"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/views"
)

// serve answers the requests of the runtime that can be repeated freely, and so need no session.
// It returns nil for the others, which [Batch.operate] gets.
func (b *Batch) serve(r *Request) *protocol.Reply {
	reply := &protocol.Reply{Number: r.Number}
	request, err := consensus.Unpack(r.Message)
	if err != nil {
		reply.Failed = protocol.Failedf(partition.CodeInvalid, "the leader runs an older version: %v", err)
		return reply
	}
	if b.p.Settings.StandIn && !isForStandIn(request) {
		reply.Failed = b.unserved(protocol.ReasonUnserved)
		return reply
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
			answer = b.deliver(r, m)
		}
	case *protocol.Handover:
		b.takeHandover(m)
		answer = &emptypb.Empty{}
	case *split.Fill:
		answer, reply.Failed = b.takeFill(r, m)
	case *events.ReadEvents:
		answer, reply.Failed = b.readEvents(r, m)
	case *protocol.VerifyIndex:
		answer, reply.Failed = b.verifyIndex(r, m)
	case *protocol.QueryIndex:
		b.Derived.Queries++
		answer, reply.Failed = b.view().Answer(m)
	default:
		answer, reply.Failed = b.view().Answer(request)
	}
	switch {
	case reply.Failed != nil:
	case answer == nil:
		r.unpacked = request
		return nil
	default:
		reply.Message = consensus.Pack(answer)
	}
	return reply
}

// view shows the state before this batch.
func (b *Batch) view() *views.Partition {
	return &views.Partition{
		State: &b.base, Settings: &b.p.Settings, Directory: b.p.Directory(), Low: b.p.Low,
		TimeMs: b.Entry.TimeMs, ElapsedMs: b.nowMs(), ClockMs: b.clockMs(), Level: b.level, Leader: b.p.Runner,
	}
}

// operate runs a request of an operator that changes something. Like a turn it takes effect at most once.
func (b *Batch) operate(r *Request) (*anypb.Any, *partition.Failed) {
	if !b.fits(r) {
		return nil, wrongModulus
	}
	request := r.unpacked
	r.unpacked = nil // the request stays in memory until it is answered
	var answer proto.Message
	var err error
	switch m := request.(type) {
	case *protocol.Resolve:
		err = b.resolve(m)
	case *protocol.ResolvePending:
		answer, err = b.resolveSelected(r, m)
	case *protocol.ResolveReminder:
		err = b.resolveReminder(m.GetRef(), m.GetDrop())
	case *protocol.DropOpen:
		err = b.dropOpen(m.GetRef())
	case *protocol.SetPause:
		answer, err = b.setPause(m)
	case *protocol.Purge:
		answer, err = b.purge(r, m)
	case *protocol.RebuildIndex:
		err = b.rebuildIndex(m)
	case *protocol.DeleteKey:
		err = b.deleteKey(m.GetKey())
	case *protocol.Decide:
		err = b.decide(m)
	case *protocol.RetireUnique:
		err = b.retireUnique(m.GetIndex())
	case *protocol.ImportKeys:
		answer = b.importKeys(m)
	default:
		err = protocol.Invalid("%T is no request", request)
	}
	switch {
	case err != nil:
		return nil, protocol.FailedFrom(r.Key, err)
	case answer == nil:
		return nil, nil
	}
	return consensus.Pack(answer), nil
}
