package manager

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// requestRetryDelay is the pause before a request with an unknown outcome is sent again.
const requestRetryDelay = 100 * time.Millisecond

// topicRequests creates, grows and deletes topics. The node that a client asks accepts the request and sends it to the controller, which executes it. A controller may
// fail before it answers. The request is then sent again, in a form that takes effect once, until the outcome is known or RequestTimeout is over.
type topicRequests struct {
	m *manager
	// inFlight counts the requests that this node accepted and has not answered yet.
	inFlight int
}

// respond answers a request. It is called once for each request.
type respond func(ctx actor.Context, answer proto.Message)

// topicChange is a request to create, grow or delete a topic.
type topicChange interface {
	proto.Message
	GetName() string
	GetForwarded() bool
}

// topicRequest is a request that this node accepted.
type topicRequest struct {
	first proto.Message
	// retry is the request as it is sent after an attempt with an unknown outcome, nil where the controller could not tell the attempts apart.
	retry    proto.Message
	deadline time.Duration // on the boot clock
	// unknownOutcome is true once an attempt may have taken effect.
	unknownOutcome bool
	done           respond
}

// requestRetry is the timer after which a request is sent again.
type requestRetry struct{ request *topicRequest }

// accept serves a request of a client, or one that another node has accepted and forwards.
func (r *topicRequests) accept(ctx actor.Context, change topicChange, done respond) {
	if err := metadata.ValidTopicName(change.GetName()); err != nil {
		done(ctx, failed(partition.CodeInvalid, "%v", err))
		return
	}
	if c, ok := change.(*partition.CreateTopic); ok {
		if c.GetAdopt() && len(c.GetId()) != metadata.TopicIDSize {
			done(ctx, failed(partition.CodeInvalid, "adopting the data of topic %q needs its id, which has %d bytes", c.GetName(), metadata.TopicIDSize))
			return
		}
		if err := checkSettings(nil, settingsOf(r.withDefaults(c)), nil); err != nil {
			done(ctx, failed(partition.CodeInvalid, "topic %q: %v", c.GetName(), err))
			return
		}
	}
	if change.GetForwarded() {
		r.route(ctx, change, true, r.m.cfg.RequestTimeout, done)
		return
	}
	if failure := r.checkLevel(change); failure != nil {
		done(ctx, failure)
		return
	}
	if r.inFlight >= r.m.cfg.MaxPending {
		done(ctx, r.tooMany())
		return
	}
	r.inFlight++
	request := &topicRequest{first: change, deadline: r.m.env.Boot() + r.m.cfg.RequestTimeout, done: func(ctx actor.Context, answer proto.Message) {
		r.inFlight--
		r.m.view.onAnswer(ctx, change, answer, done)
	}}
	switch first := change.(type) {
	case *partition.CreateTopic:
		r.makeCreationRepeatable(request, first)
		r.send(ctx, request)
	case *partition.DeleteTopic:
		r.makeDeletionRepeatable(ctx, request, first)
	case *partition.GrowTopic:
		request.retry = first
		r.send(ctx, request)
	}
}

// checkLevel refuses a request while no node has registered. The feature level is unknown until then, and so is
// what the nodes declare. Only a topic that depends on neither can be created.
func (r *topicRequests) checkLevel(change topicChange) *partition.Failed {
	level := r.m.cache.state.MinFeatureLevel()
	switch c := change.(type) {
	case *partition.GrowTopic:
		if level == 0 {
			return r.m.notLoaded()
		}
	case *partition.CreateTopic:
		c, failure := r.settleForm(c)
		if failure != nil {
			return failure
		}
		hasOptions := len(c.GetSettings()) > 0 || c.GetMinIsr() != 0 || c.GetUncleanElection() || c.GetAdopt()
		if level == 0 && (hasOptions || r.m.monitor.isDeclared(c.GetName())) {
			return r.m.notLoaded()
		}
	}
	return nil
}

// makeCreationRepeatable prepares the request's second attempt. It carries the id of the new topic and the epoch floor, which rises with each deletion. So the
// controller recognises what an earlier attempt did.
func (r *topicRequests) makeCreationRepeatable(request *topicRequest, first *partition.CreateTopic) {
	if len(first.GetId()) == 0 {
		id := r.m.env.NewID()
		first = proto.CloneOf(first)
		first.Id = id[:]
		request.first = first
	}
	if cache := &r.m.cache; cache.loaded {
		retry := proto.CloneOf(first)
		retry.EpochFloor = new(cache.state.EpochFloor())
		request.retry = retry
	}
}

// makeDeletionRepeatable prepares the request's second attempt, which carries the id of the topic to delete, and sends the first one. The id comes from the metadata
// group: this node's cache may still have a topic that was deleted before the request, and the second attempt would report that deletion as its own.
func (r *topicRequests) makeDeletionRepeatable(ctx actor.Context, request *topicRequest, first *partition.DeleteTopic) {
	if len(first.GetId()) > 0 { // the caller has said which topic it means
		request.retry = first
	}
	if request.retry != nil || r.m.cache.state.Topic(first.GetName()) == nil {
		r.send(ctx, request)
		return
	}
	query := consensus.NewQuery(&metadata.GetTopic{Name: first.GetName()})
	actors.Ask(ctx, r.m.cfg.Meta, query, r.m.cfg.RequestTimeout/2, func(res any, err error) {
		if view, err := consensus.Reply[*metadata.TopicView](res, err); err == nil {
			retry := proto.CloneOf(first)
			retry.Id = view.GetTopic().GetId()
			request.retry = retry
		}
		r.send(ctx, request)
	})
}

func (r *topicRequests) send(ctx actor.Context, request *topicRequest) {
	message := request.first
	if request.unknownOutcome {
		message = request.retry
	}
	r.route(ctx, message, false, request.deadline-r.m.env.Boot(), func(ctx actor.Context, answer proto.Message) { r.onAnswer(ctx, request, answer) })
}

// onAnswer passes the controller's answer to the client, or schedules a retry. Once an attempt has had an unknown
// outcome, a later failure isn't final, because that attempt may have taken effect. The exception is CodeAlreadyExists,
// which says that another request created the topic.
func (r *topicRequests) onAnswer(ctx actor.Context, request *topicRequest, answer proto.Message) {
	failure, isFailure := answer.(*partition.Failed)
	if isFailure && failure.GetCode() == partition.CodeUnknownOutcome {
		request.unknownOutcome = true
	}
	switch {
	case !isFailure || !request.unknownOutcome || failure.GetCode() == partition.CodeAlreadyExists:
		request.done(ctx, answer)
	case request.retry == nil || r.m.env.Boot()+requestRetryDelay >= request.deadline:
		request.done(ctx, failed(partition.CodeUnknownOutcome, "the request may have taken effect, check before retrying: %s", failure.GetMessage()))
	default:
		r.m.env.After(requestRetryDelay, ctx.Self(), &requestRetry{request})
	}
}

// route queues a request on the controller. Any other node forwards it, once.
func (r *topicRequests) route(ctx actor.Context, request proto.Message, forwarded bool, timeout time.Duration, done respond) {
	switch {
	case r.m.isController() && len(r.m.controller.queue) >= r.m.cfg.MaxPending:
		done(ctx, r.tooMany())
	case r.m.isController():
		r.m.controller.enqueue(ctx, request, done)
	case r.m.leader == nil || forwarded:
		done(ctx, r.m.notController())
	default:
		r.forward(ctx, request, timeout, done)
	}
}

func (r *topicRequests) forward(ctx actor.Context, request proto.Message, timeout time.Duration, done respond) {
	leader := r.m.leader.GetNodeId()
	switch change := request.(type) {
	case *partition.CreateTopic:
		change = proto.CloneOf(change)
		change.Forwarded = true
		request = change
	case *partition.DeleteTopic:
		change = proto.CloneOf(change)
		change.Forwarded = true
		request = change
	case *partition.GrowTopic:
		change = proto.CloneOf(change)
		change.Forwarded = true
		request = change
	}
	to, message := r.m.toController(request)
	actors.Ask(ctx, to, message, timeout, func(res any, err error) {
		switch answer := res.(type) {
		case *partition.TopicCreated:
			done(ctx, answer)
		case *partition.TopicDeleted:
			done(ctx, answer)
		case *partition.Topic:
			done(ctx, answer)
		case *partition.Failed:
			done(ctx, answer)
		default:
			// This includes dead letters: the request may have arrived before the connection was lost.
			done(ctx, failed(partition.CodeUnknownOutcome, "the leader, node %d, did not answer: %v", leader, err))
		}
	})
}

// toController returns where to send a message for the controller, and what to send there. The controller's membership record has its newest address.
func (m *manager) toController(message proto.Message) (*actor.PID, any) {
	address := m.leader.GetAddress()
	if member := m.monitor.view[m.leader.GetNodeId()]; member.GetAddress() != "" {
		address = member.GetAddress()
	}
	return m.route.To(actor.NewPID(address, actors.NameRing), message)
}

func (r *topicRequests) tooMany() *partition.Failed {
	return failed(partition.CodeBusy, "%d topic requests are waiting, this one had no effect: try again", r.m.cfg.MaxPending)
}

func failed(code partition.Code, format string, args ...any) *partition.Failed {
	return &partition.Failed{Code: code, Message: fmt.Sprintf(format, args...)}
}

// notController is the answer to a request that only the controller can execute.
func (m *manager) notController() *partition.Failed {
	f := failed(partition.CodeNoLeader, "node %d does not lead the metadata group, the request had no effect: try again", m.cfg.NodeID)
	f.Leader = m.leader.GetNodeId()
	return f
}
