package grains

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/grains/internal/private"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	// retryPause is multiplied by the square of the number of attempts, unless the caller has its own RetryAction.
	retryPause = 50 * time.Millisecond
	// answerMargin is how much longer than its timeout a caller waits, because the router's answer says more than a timeout.
	answerMargin = time.Second
)

// calls implements cluster.Context. F is protoactor's future, which is a pointer in some versions and an interface in others.
type calls[F any] struct {
	*member
	newFuture func(*actor.ActorSystem, time.Duration) F
}

func newCalls[F any](m *member, newFuture func(*actor.ActorSystem, time.Duration) F) cluster.Context {
	c, _ := any(calls[F]{m, newFuture}).(cluster.Context)
	return c
}

// RequestFuture makes one attempt, as protoactor's does. The future fails with the errors of [ringactor.Request].
func (c calls[F]) RequestFuture(identity, kind string, message any, options ...cluster.GrainCallOption) (F, error) {
	config := c.configOf(options)
	request, err := c.encode(identity, kind, message)
	if err != nil {
		var none F
		return none, err
	}
	future := c.newFuture(c.system, -1) // the router answers by the timeout
	withPID, _ := any(future).(interface{ PID() *actor.PID })
	var sender *actor.PID
	sender, _ = c.system.ProcessRegistry.Add(receiver(func(answer any, _ *actor.PID) {
		c.system.ProcessRegistry.Remove(sender)
		answer, err := resultOf(answer)
		c.complete(withPID.PID(), answer, err)
	}), "ask"+actors.NextID(c.system))
	send(config, pidOf(kind, identity), request, config.Timeout, sender)
	return future, nil
}

// Request repeats only an attempt that has had no effect. protoactor's also repeats after a timeout, so that a grain may
// get a request twice.
func (m *member) Request(identity, kind string, message any, options ...cluster.GrainCallOption) (any, error) {
	if _, isInit := message.(*cluster.Initialize); isInit && kind == cluster.TopicActorKind {
		return &cluster.Acknowledge{}, nil
	}
	config := m.configOf(options)
	request, err := m.encode(identity, kind, message)
	if err != nil {
		return nil, err
	}
	env := actors.EnvOf(m.system.Root)
	deadline := env.Boot() + config.Timeout
	for attempts, left := 0, config.Timeout; ; {
		answer, err := m.ask(config, pidOf(kind, identity), request, left)
		hadNoEffect := errors.Is(err, ringactor.ErrUnavailable) || errors.Is(err, ringactor.ErrBusy)
		if !hadNoEffect || attempts+1 >= config.RetryCount || env.Boot() >= deadline {
			return answer, err
		}
		attempts = config.RetryAction(attempts)
		left = deadline - env.Boot()
		if left <= 0 {
			return nil, err
		}
	}
}

func (m *member) configOf(options []cluster.GrainCallOption) *cluster.GrainCallConfig {
	config := cluster.NewGrainCallOptions(m.cluster)
	config.RetryAction = func(attempts int) int {
		attempts++
		_ = live.Sleep(context.Background(), m.system, time.Duration(attempts*attempts)*retryPause)
		return attempts
	}
	for _, option := range options {
		option(config)
	}
	return config
}

// encode returns the message that travels.
func (m *member) encode(identity, kind string, message any) (proto.Message, error) {
	if kind == cluster.TopicActorKind {
		return m.toTopic(identity, message)
	}
	if request, ok := message.(proto.Message); ok {
		return request, nil
	}
	return nil, fmt.Errorf("%w: a request to grain %s/%s has type %T: want a protobuf message",
		ringactor.ErrInvalid, kind, identity, message)
}

// attemptsName is the id of a process that runs each attempt that it gets. live.Ask can also wait in the test kit's virtual
// time, but it asks a PID, whereas a call must be sent through the caller's context.
const attemptsName = "grains-attempts"

// attempt sends a request whose answer goes to waiter.
type attempt func(waiter *actor.PID)

func runAttempt(message any, waiter *actor.PID) {
	if begin, ok := message.(attempt); ok {
		begin(waiter)
	}
}

// ask makes one attempt, and waits for its answer.
func (m *member) ask(config *cluster.GrainCallConfig, to *actor.PID, request proto.Message, timeout time.Duration) (any, error) {
	begin := attempt(func(waiter *actor.PID) { send(config, to, request, timeout, waiter) })
	answer, err := live.AskWithin(context.Background(), m.system, m.system.NewLocalPID(attemptsName), begin, timeout+answerMargin)
	switch {
	case errors.Is(err, actors.ErrDeadLetter):
		return resultOf(&actor.DeadLetterResponse{})
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ringactor.ErrUnknownOutcome, err)
	}
	return resultOf(answer)
}

func send(config *cluster.GrainCallConfig, to *actor.PID, request proto.Message, timeout time.Duration, sender *actor.PID) {
	config.Context.RequestWithCustomSender(to, &ringactor.Call{Message: request, Timeout: timeout}, sender)
}

func resultOf(answer any) (any, error) {
	switch m := answer.(type) {
	case *ringactor.Failed:
		return nil, m.AsError()
	case *actor.DeadLetterResponse:
		return nil, fmt.Errorf("%w: the request had no effect, because this node is starting or stopping", ringactor.ErrUnavailable)
	}
	return answer, nil
}

// complete gives a future its result or its error. protoactor has no method for the latter.
func (m *member) complete(future *actor.PID, result any, err error) {
	process, waits := m.system.ProcessRegistry.GetLocal(future.GetId())
	if !waits {
		return
	}
	if err != nil && private.Set(process, "err", err) != nil {
		result = err
	}
	process.SendUserMessage(future, result)
}

// receiver is a process that calls a function for each message, on the sender's goroutine.
type receiver func(message any, sender *actor.PID)

func (r receiver) SendUserMessage(_ *actor.PID, envelope any) {
	_, message, sender := actor.UnwrapEnvelope(envelope)
	r(message, sender)
}

func (r receiver) SendSystemMessage(_ *actor.PID, message any) { r(message, nil) }

func (receiver) Stop(*actor.PID) {}
