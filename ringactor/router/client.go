package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/internal/web/callctx"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Option changes a request.
type Option func(*request)

// WithRequestID makes it safe to repeat a request, also from another node or after a restart: a request for a key with an id that the key has seen lately has no effect and gets the
// answer of the first one, or [partition.ErrRequestIDReused] if its input differs. An id has at most 64 bytes; choose it at random or derive it from what the request is about.
// An empty id is the same as none.
func WithRequestID(id string) Option {
	return func(q *request) { q.id = []byte(id) }
}

// Request sends a message to a key from outside of an actor, and waits for the answer: the message that the handler returned, or an [emptypb.Empty] where it returned none. It waits until ctx
// ends, and at most [DefaultTimeout] if ctx has no deadline. No request waits for more than 30 minutes.
//
// Errors are those of package partition, for errors.Is. Only after [partition.ErrUnknownOutcome] the request may have taken effect.
func Request(ctx context.Context, as *actor.ActorSystem, kind, key string, msg proto.Message, opts ...Option) (proto.Message, error) {
	q, failure := newRequest(kind, key, msg, opts)
	if failure != nil {
		return nil, failure.AsError()
	}
	principal, err := callctx.PrincipalOf(ctx)
	if err != nil {
		return nil, protocol.Invalid("%v", err)
	}
	q.principal = principal
	return ask(ctx, as, q)
}

func newRequest(kind, key string, msg proto.Message, opts []Option) (*request, *partition.Failed) {
	q, failure := newMessage(kind, key, msg)
	if failure != nil {
		return nil, failure
	}
	for _, opt := range opts {
		opt(q)
	}
	if len(q.id) > maxIDBytes {
		return nil, failed(partition.CodeInvalid, "the id of a request to %s/%s has %d bytes: want at most %d", kind, key, len(q.id), maxIDBytes)
	}
	return q, nil
}

// Target names a partition of a replicated state machine.
type Target struct {
	Kind string
	// Key chooses the partition. Without it, Partition does.
	Key       string
	Partition uint32
}

// Propose applies a command to a replicated state machine from outside of an actor, and waits for the result. T is the type of the result, or *consensus.Proposed where the caller needs the index.
// The command is applied at most once, and exactly once if there is no error.
//
// Errors are those of [Request]. A refusal also wraps the [*consensus.Error] with the reason of the state machine.
func Propose[T proto.Message](ctx context.Context, as *actor.ActorSystem, to Target, command proto.Message) (T, error) {
	return operate[T](ctx, as, propose, to, command)
}

// Query reads from a replicated state machine, as [Propose] writes to it. It sees the effects of all proposals that were answered before it began.
func Query[T proto.Message](ctx context.Context, as *actor.ActorSystem, to Target, request proto.Message) (T, error) {
	return operate[T](ctx, as, query, to, request)
}

func operate[T proto.Message](ctx context.Context, as *actor.ActorSystem, op operation, to Target, content proto.Message) (T, error) {
	var none T
	packed, failure := encode(to.Kind, content)
	if failure != nil {
		return none, failure.AsError()
	}
	answer, err := ask(ctx, as, &request{operation: op, kind: to.Kind, key: to.Key, index: to.Partition, content: protocol.Bare(packed)})
	if err != nil {
		return none, err
	}
	result, err := consensus.Reply[T](answer, nil)
	if err != nil && op == query {
		return none, fmt.Errorf("%w: %s answered, but the answer can't be used: %w", partition.ErrInvalid, to.Kind, err)
	}
	if err != nil { // only the decoding can fail; its ErrInvalid would say "no effect"
		return none, fmt.Errorf("%w: the request to %s took effect, but its result can't be used: %s", partition.ErrUnknownOutcome, to.Kind, err.Error())
	}
	return result, nil
}

// ask is askRouter, under the faults of a simulation if there is one.
func ask(ctx context.Context, as *actor.ActorSystem, q *request) (proto.Message, error) {
	test := boundary.TestOf(as)
	if test == nil {
		return askRouter(ctx, as, q)
	}
	q.trace = q.trace.WithBaggage(callctx.BaggageOf(ctx)) // a simulated node has no tracer that would carry it
	return turn.TestedRequest{
		To: boundary.Actor{Kind: q.kind, Key: q.key}, Message: q.content, ID: q.id, IsQuery: q.operation == query,
		Send: func() (proto.Message, error) { return askRouter(ctx, as, q) },
	}.Run(ctx, test)
}

// askRouter waits for the router's answer.
func askRouter(ctx context.Context, as *actor.ActorSystem, q *request) (proto.Message, error) {
	q.timeout = live.Remaining(ctx, DefaultTimeout)
	q.defaultTimeout = live.Remaining(ctx, -1) == -1
	q.timeout -= min(q.timeout/10, 100*time.Millisecond) // the router's answer says more than the end of ctx
	if q.timeout <= 0 || ctx.Err() != nil {
		return nil, fmt.Errorf("%w: the request to %s/%s was not sent: %w", partition.ErrUnavailable, q.kind, q.key, cmp.Or(ctx.Err(), context.DeadlineExceeded))
	}
	to := lanesOf(as).entrance
	if to == nil {
		to = as.NewLocalPID(actors.NameRouter)
	}
	res, err := live.Ask(ctx, as, to, q)
	if errors.Is(err, context.Canceled) {
		as.Root.Send(as.NewLocalPID(actors.NameRouter), &cancelled{q})
	}
	switch {
	case errors.Is(err, actors.ErrDeadLetter):
		return nil, fmt.Errorf("%w: this node runs no router, or is stopping: %w", partition.ErrUnavailable, err)
	case err != nil && q.operation == query:
		return nil, fmt.Errorf("%w: the query to %s/%s was not answered: %w", partition.ErrUnavailable, q.kind, q.key, err)
	case err != nil:
		return nil, fmt.Errorf("%w: the request to %s/%s may have taken effect, check before retrying: %w", partition.ErrUnknownOutcome, q.kind, q.key, err)
	}
	switch m := res.(type) {
	case *partition.Failed:
		return nil, m.AsError()
	case *consensus.Failed:
		return nil, &groupError{m.AsError(), &partition.Error{Code: codeOf(m), Message: m.GetMessage(), Reason: m.GetReason()}}
	case proto.Message:
		return m, nil
	}
	return nil, fmt.Errorf("%w: the router answered with %T", partition.ErrUnknownOutcome, res)
}

// groupError is the failure that a group answered with. It also is the error of package partition with the same meaning.
type groupError struct {
	error
	as *partition.Error
}

func (e *groupError) Unwrap() []error { return []error{e.error, e.as} }

// codeOf returns the code for a failure that a group answered with.
func codeOf(f *consensus.Failed) partition.Code {
	switch f.GetCode() {
	case consensus.CodeRefused:
		return partition.CodeRefused
	case consensus.CodeUnknownOutcome:
		return partition.CodeUnknownOutcome
	case consensus.CodeBusy:
		return partition.CodeBusy
	case consensus.CodeTooLarge:
		return partition.CodeTooLarge
	case consensus.CodeInvalid:
		return partition.CodeInvalid
	}
	return partition.CodeUnavailable
}
