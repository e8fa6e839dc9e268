package ordinary

import (
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// maxAnswerBytes limits an actor's answer. It equals the router's limit for a request.
	maxAnswerBytes = 2 << 20
	// maxTextBytes bounds the app's text in a failure.
	maxTextBytes = 1024
)

// returnAddress is the sender of all requests that a server's actors receive. The RequestId of its
// PID names the request. Safe for concurrent use.
type returnAddress struct {
	system *actor.ActorSystem
	pid    *actor.PID
	server *actor.PID

	mu       sync.Mutex
	last     uint32
	open     map[uint32]*message
	direct   map[uint32]*message // the requests from lanes, until they are answered or adopted
	answered []*message          // while it isn't empty, an answersReady is on its way to the server
}

// answersReady tells the server that there are answers to send.
type answersReady struct{}

// IgnoreDeadLetterLogging keeps a late answer out of protoactor's log.
func (*answersReady) IgnoreDeadLetterLogging() {}

func newReturnAddress(ctx actor.Context) *returnAddress {
	a := &returnAddress{system: ctx.ActorSystem(), server: ctx.Self(), open: map[uint32]*message{}}
	a.direct = map[uint32]*message{}
	// With this prefix the remote gives a forwarded request a return address that can't be guessed.
	a.pid, _ = a.system.ProcessRegistry.Add(a, "ask"+actors.NextID(a.system))
	return a
}

// add registers an open request, and gives it a unique sender PID to which the actor can respond.
func (a *returnAddress) add(m *message) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.last++; a.last == 0 || a.open[a.last] != nil || a.direct[a.last] != nil; {
		a.last++
	}
	if m.caller != nil {
		a.direct[a.last] = m
	} else {
		a.open[a.last] = m
	}
	m.sender = &actor.PID{Address: a.pid.Address, Id: a.pid.Id, RequestId: a.last}
}

// Waits tells the remote whether a forwarded request still has no answer.
func (a *returnAddress) Waits(sender *actor.PID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.find(sender) != nil
}

// find returns the request of a sender if that has no answer yet. The caller holds mu.
func (a *returnAddress) find(sender *actor.PID) *message {
	if m := a.direct[sender.RequestId]; m != nil && m.reply == nil {
		return m
	}
	return a.open[sender.RequestId]
}

// adopt turns the requests from lanes into those of a router's session.
func (a *returnAddress) adopt(router *session) (adopted []Adoption) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.direct) == 0 {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(a.direct)) {
		m := a.direct[id]
		m.session, m.number = router, m.caller.NewNumber()
		adopted = append(adopted, Adoption{m.caller, m.number})
		m.caller = nil
		if m.reply == nil {
			a.open[id] = m
		}
	}
	clear(a.direct)
	return adopted
}

// SendUserMessage takes the first answer to a request. It encodes it in the turn of the actor.
func (a *returnAddress) SendUserMessage(pid *actor.PID, answer any) {
	header, content, _ := actor.UnwrapEnvelope(answer)
	reply := replyOf(content)
	reply.Headers = protocol.PackHeaders(header)
	if bytes := protocol.Headers(reply.Headers).Bytes(); bytes > protocol.MaxHeaderBytes {
		reply = &protocol.Reply{Failed: unknown("the answer's headers have %d bytes: want at most %d", bytes, protocol.MaxHeaderBytes)}
	}
	a.complete(pid, reply)
}

// SendSystemMessage drops the message: a return address can't be watched or stopped.
func (*returnAddress) SendSystemMessage(*actor.PID, any) {}

// Stop does nothing.
func (*returnAddress) Stop(*actor.PID) {}

// fail answers the request of a sender with a failure, and reports whether that was still open. It ignores any other
// sender, also nil.
func (a *returnAddress) fail(sender *actor.PID, failure *partition.Failed) bool {
	isOwn := sender.GetId() == a.pid.Id && sender.GetAddress() == a.pid.Address
	return isOwn && a.complete(sender, &protocol.Reply{Failed: failure})
}

func (a *returnAddress) isAnswered(m *message) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return m.reply != nil
}

func (a *returnAddress) complete(sender *actor.PID, reply *protocol.Reply) (wasOpen bool) {
	a.mu.Lock()
	m := a.find(sender)
	if m != nil && m.caller != nil && reply.GetFailed() == nil {
		delete(a.direct, sender.RequestId)
		m.reply = reply
		m.key.requests.Add(-1)
		a.mu.Unlock()
		m.caller.Answer(reply)
		return true
	}
	if m != nil {
		delete(a.open, sender.RequestId)
		m.reply = reply
		a.answered = append(a.answered, m)
	}
	first := m != nil && len(a.answered) == 1
	a.mu.Unlock()
	if first {
		a.system.Root.Send(a.server, &answersReady{})
	}
	return m != nil
}

// withdraw forgets a request, and reports whether it had no answer.
func (a *returnAddress) withdraw(m *message) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m.sender == nil || a.open[m.sender.RequestId] != m {
		return false
	}
	delete(a.open, m.sender.RequestId)
	return true
}

// collect returns the requests that were answered since the last call.
func (a *returnAddress) collect() []*message {
	a.mu.Lock()
	defer a.mu.Unlock()
	answered := a.answered
	a.answered = nil
	return answered
}

// withdrawIf forgets and returns the requests without an answer that match.
func (a *returnAddress) withdrawIf(matches func(*message) bool) (withdrawn []*message) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(a.open)) {
		if m := a.open[id]; matches(m) {
			withdrawn = append(withdrawn, m)
			delete(a.open, id)
		}
	}
	return withdrawn
}

// close removes the address, and returns the requests whose answers were not collected.
func (a *returnAddress) close() []*message {
	a.system.ProcessRegistry.Remove(a.pid)
	open := a.withdrawIf(func(*message) bool { return true })
	return append(open, a.collect()...)
}

// replyOf encodes what an actor has answered. Only a refusal says that the request had no effect: the failure of a
// request that the actor has forwarded doesn't say what the actor did before.
func replyOf(answer any) *protocol.Reply {
	var failure *partition.Failed
	switch m := answer.(type) {
	case nil:
		return replyOf(&emptypb.Empty{})
	case *partition.Failed:
		failure = unknown("the actor answered with a failure: %.*s", maxTextBytes, m.GetMessage())
	case *consensus.Failed:
		failure = unknown("the actor answered with a failure: %.*s", maxTextBytes, m.GetMessage())
	case *actor.DeadLetterResponse:
		failure = unknown("the actor has forwarded it to one that was not reached")
	case proto.Message:
		packed, err := protocol.Pack(m)
		switch {
		case err != nil:
			failure = unknown("the answer can't be encoded: %v", err)
		case len(packed.GetValue()) > maxAnswerBytes:
			failure = unknown("the answer has %d bytes: want at most %d", len(packed.GetValue()), maxAnswerBytes)
		default:
			return &protocol.Reply{Message: packed}
		}
	case error:
		failure = failureOf(m)
	default:
		failure = unknown("the answer has type %T: want a protobuf message", answer)
	}
	return &protocol.Reply{Failed: failure}
}

func failureOf(err error) *partition.Failed {
	if e, ok := errors.AsType[*partition.Error](err); ok && e.Code == partition.CodeInvalid {
		return failed(partition.CodeInvalid, "%.*s", maxTextBytes, err.Error())
	}
	refusal, ok := errors.AsType[*consensus.Refusal](err)
	if !ok {
		return unknown("the actor answered with an error: %.*s", maxTextBytes, err.Error())
	}
	failure := failed(partition.CodeRefused, "%.*s", maxTextBytes, err.Error())
	failure.Reason = text("%.*s", maxTextBytes, refusal.Reason)
	return failure
}
