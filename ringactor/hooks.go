package ringactor

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/web/callctx"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// WithPrincipal returns a context whose requests and transactions tell Turn.Principal who has sent them, in up to 256
// bytes of UTF-8. Use it on a node, once your own server has authenticated a user, or in a test. It has no
// effect through [Via], where the principal is always the name of the client's token.
func WithPrincipal(ctx context.Context, name string) context.Context {
	return callctx.WithPrincipal(ctx, name)
}

// Input is what a hook learns about the message of a turn or an activity.
type Input struct {
	// Name is the name of the method, the activity or the protobuf message, without a package. The outcomes of work are
	// named Result or Failure. A signal or an update that also starts its run has "Start_" before its name.
	Name string
	// Message contains the value, which [Signature.Input] decodes.
	Message proto.Message
	// IsRequest is true for a request, and for the steps of a transaction that a request has begun. It is false for
	// the work of keys: their messages, transactions, reminders and activities, and the outcomes of those.
	IsRequest bool

	_ struct{} // more fields may follow
}

// AroundTurns gives a durable kind or a workflow a hook that runs in each of its turns, under the same rules as a handler.
// next calls the handler, and returns its error. If the hook returns an error, the turn fails with that and has no effect.
// A hook can't make a turn succeed whose handler has failed or wasn't called. A later hook runs around an earlier one.
func AroundTurns(hook func(t *Turn, in Input, next func() error) error) KindOption {
	return onlyDurable("AroundTurns", func(k *Kind) {
		handler, flow := k.handler, k.settings.Workflow
		k.handler = func(t *Turn, before []byte, message proto.Message) (after []byte, answer proto.Message, _ error) {
			in := Input{Name: nameForHook(flow, message), Message: message, IsRequest: turn.IsFromCaller(inner(t))}
			var next hookedCall
			err := hook(t, in, func() error {
				return next.once(func() (err error) {
					after, answer, err = handler(t, before, message)
					return err
				})
			})
			return after, answer, next.outcome(err)
		}
	})
}

// AroundActivities gives a durable kind or a workflow a hook that runs in each attempt of its activities. next calls the
// activity's function with a context that you derive from ctx. [ActivityOf] describes the attempt. Errors and
// further hooks work as in [AroundTurns]. The hook is called concurrently.
func AroundActivities(hook func(ctx context.Context, in Input, next func(context.Context) error) error) KindOption {
	wrap := func(run settings.Run) settings.Run {
		return func(ctx context.Context, id string, message proto.Message) (result proto.Message, _ error) {
			var next hookedCall
			err := hook(ctx, Input{Name: string(proto.MessageName(message).Name()), Message: message}, func(ctx context.Context) error {
				return next.once(func() (err error) {
					result, err = run(ctx, id, message)
					return err
				})
			})
			return result, next.outcome(err)
		}
	}
	return onlyDurable("AroundActivities", func(k *Kind) { k.settings.ActivityHooks = append(slices.Clip(k.settings.ActivityHooks), wrap) })
}

// nameForHook gives the forms in which one request can reach a workflow the same name.
func nameForHook(flow settings.Workflow, message proto.Message) string {
	switch name := proto.MessageName(message); {
	case !flow.Is():
		return string(name.Name())
	case name == flow.Await:
		return "Result"
	default:
		carried := strings.TrimPrefix(strings.TrimPrefix(string(name.Name()), settings.ForRun), settings.Planned)
		return strings.TrimPrefix(carried, "_")
	}
}

// hookedCall is the call that a hook surrounds. It happens at most once, because a second call would repeat its effects.
type hookedCall struct {
	began, returned bool
	err             error
}

func (c *hookedCall) once(call func() error) error {
	if !c.began {
		c.began = true
		c.err = call()
		c.returned = true
	}
	return c.err
}

func (c *hookedCall) outcome(ofHook error) error {
	switch {
	case ofHook != nil:
		return ofHook
	case !c.returned:
		return protocol.Invalid("a hook has returned no error, although next was not called or has panicked")
	}
	return c.err
}
