package observer

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
)

func (o *observer) subscribe(ctx actor.Context, subscriber *actor.PID) {
	first := []any{&consensus.Subscribed{Applied: o.index, Self: o.self()}, o.leaderChanged()}
	if o.route != (Route{}) {
		first = append(first, o.route)
	}
	o.subscribers.add(ctx, subscriber, first...)
}

func (o *observer) shareState(ctx actor.Context) {
	if o.loaded {
		ctx.Respond(&nodeview.State{Index: o.index, View: o.state})
	}
}

func (o *observer) self() *consensus.Peer {
	return &consensus.Peer{NodeId: o.cfg.NodeID, Replica: o.cfg.Replica, Address: o.cfg.Address}
}

// serve answers a request of this node: from the copy, or with the answer of the group.
func (o *observer) serve(ctx actor.Context, request proto.Message) {
	if ctx.Sender() == nil {
		return
	}
	if answer := o.answerLocally(request); answer != nil {
		ctx.Respond(answer)
		return
	}
	switch request.(type) {
	case *consensus.Propose, *consensus.Query, *consensus.ReadIndex, *consensus.OpenSession, *consensus.TransferLeadership, *consensus.ChangeMembership, *consensus.TakeSnapshot:
		o.forwarder.forward(ctx, groupAt(o.nextHop()), request)
	}
}

// serveRemote answers a request of another node. It passes nothing on, so that no request goes around in circles. Messages of Raft arrive here before this node has noticed that it
// is a member; the leader sends them again.
func (o *observer) serveRemote(ctx actor.Context, request any) {
	m, ok := request.(proto.Message)
	if !ok || ctx.Sender() == nil {
		return
	}
	if answer := o.answerLocally(m); answer != nil {
		ctx.Respond(answer)
		return
	}
	ctx.Respond(consensus.NewFailed(consensus.CodeNotLeader, fmt.Sprintf("node %d has no replica of the metadata", o.cfg.NodeID), o.status.GetLeader()))
}

// answerLocally returns nil for a request that only the group can answer.
func (o *observer) answerLocally(request proto.Message) proto.Message {
	switch m := request.(type) {
	case *consensus.GetStatus:
		return o.describe()
	case *consensus.Query:
		if !m.GetStale() || !o.loaded {
			return nil
		}
		query, err := consensus.Unpack(m.GetRequest())
		if err != nil {
			return consensus.NewFailed(consensus.CodeInvalid, err.Error(), nil)
		}
		result, err := o.state.Query(query)
		if err != nil {
			return consensus.FailedFrom(err)
		}
		return &consensus.Answer{Index: o.index, Result: consensus.Pack(result)}
	}
	return nil
}

// describe returns the status of this node. It names no leader if no replica has answered for a while.
func (o *observer) describe() *consensus.Status {
	s := &consensus.Status{
		Group: actors.GroupMeta, Self: o.self(), Role: consensus.RoleObserver, Term: o.status.GetTerm(), Leader: o.status.GetLeader(),
		Commit: max(o.index, o.status.GetCommit()), Applied: o.index, Voters: o.status.GetVoters(), Learners: o.status.GetLearners(), Halted: o.halted, SnapshotAgeMs: -1,
	}
	if silent := o.env.Boot() - o.heardAt; silent > contactValidity {
		s.Leader = nil
		s.Problems = []string{fmt.Sprintf("no replica of the metadata has answered for %v", silent.Truncate(contactValidity))}
	}
	return s
}

// forwarder passes requests on to the group, and its answers back.
type forwarder struct {
	cfg     Config
	waiting map[uint64]*actor.PID // who waits, by the number of the request
	last    uint64
}

func (f *forwarder) forward(ctx actor.Context, to *actor.PID, request proto.Message) {
	from := ctx.Sender()
	if len(f.waiting) >= f.cfg.MaxPending {
		ctx.Respond(consensus.NewFailed(consensus.CodeBusy, fmt.Sprintf("%d requests wait for an answer of the metadata group", len(f.waiting)), nil))
		return
	}
	f.last++
	number := f.last
	f.waiting[number] = from
	actors.Ask(ctx, to, actors.WithTrace(actors.TraceOf(ctx), request), f.cfg.RequestTimeout, func(res any, err error) {
		if _, waits := f.waiting[number]; !waits { // answered when this actor stopped
			return
		}
		delete(f.waiting, number)
		answer, ok := res.(proto.Message)
		if err != nil || !ok {
			answer = f.unanswered(request, err)
		}
		if from != nil {
			ctx.Send(from, answer)
		}
	})
}

// unanswered returns the failure for a request that the group has not answered. Reads have no effect; any other request may have been executed.
func (f *forwarder) unanswered(request proto.Message, err error) *consensus.Failed {
	code := consensus.CodeUnknownOutcome
	switch request.(type) {
	case *consensus.Query, *consensus.ReadIndex:
		code = consensus.CodeTimeout
	}
	if errors.Is(err, actors.ErrTimeout) {
		return consensus.NewFailed(code, fmt.Sprintf("the metadata group did not answer within %v", f.cfg.RequestTimeout), nil)
	}
	return consensus.NewFailed(code, fmt.Sprintf("the connection to the metadata group was lost: %v", err), nil)
}

// abandon answers all requests that wait, in the order in which they came.
func (f *forwarder) abandon(ctx actor.Context) {
	for _, number := range slices.Sorted(maps.Keys(f.waiting)) {
		if from := f.waiting[number]; from != nil {
			ctx.Send(from, consensus.NewFailed(consensus.CodeUnknownOutcome, "this node stopped before the metadata group answered", nil))
		}
	}
	clear(f.waiting)
}
