package ringactor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// Failure is the message that a handler receives in place of the answer to Turn.Call or the result
// of Turn.Run. Its fields are those of [durable.Failure]:
//
//	Message proto.Message   what was given to Call or Run
//	Reason  string          that of [Refuse]; or one of the runtime, such as timeout, cancelled or attempts
//	Text    string          for people
type Failure = durable.Failure

// Activity gives a durable kind a function for work that blocks, such as a call of another service.
// A handler starts it with Turn.Run and a message of type In. The result comes back to the key as a
// message, exactly once.
//
//	func (p *payments) charge(ctx context.Context, id string, m *pb.Charge) (*pb.Charged, error)
//
//	kind := orders.With(ringactor.Activity(p.charge))
//
// The function runs at least once, and starts on the node that leads the key's partition. It goes on
// when the partition moves as planned. Two attempts may overlap when a fault changes the leader. The id
// is random, and the same in all attempts: give it to the other service as the idempotency key. ctx ends
// after a minute, when the activity is cancelled, and when the node loses its leadership by a fault.
// [ActivityOf] tells the function more, and lets it report progress. [NodeOf] returns its node.
//
// After an error or a panic it runs again, after its [Backoff]. An error of [Refuse] or with a [RefusalReason] ends the attempts, and the key receives a
// *[Failure]. So does a result that is larger than 1 MiB or can't be encoded.
//
// A later Activity for the same type In replaces an earlier one, so a test can give a kind a fake.
func Activity[In, Out proto.Message](run func(ctx context.Context, id string, message In) (Out, error), options ...ActivityOption) KindOption {
	var none In
	var a settings.Activity
	if proto.Message(none) != nil { // or In is an interface
		a.Message = typeOf[In]{}
	}
	if run != nil {
		a.Run = func(ctx context.Context, id string, message proto.Message) (proto.Message, error) {
			if failure, ok := message.(*turn.Failure); ok {
				message = (*Failure)(failure)
			}
			in, ok := message.(In)
			if !ok {
				return nil, fmt.Errorf("the activity takes %T, not %T", none, message)
			}
			out, err := run(ctx, id, in)
			if err != nil || proto.Message(out) == nil || !out.ProtoReflect().IsValid() {
				return nil, err
			}
			return out, nil
		}
	}
	return withActivity(a, options)
}

func withActivity(a settings.Activity, options []ActivityOption) KindOption {
	for _, option := range options {
		option.apply(&a)
	}
	return func(k *Kind) { k.settings.Activities = append(slices.Clip(k.settings.Activities), a) }
}

// ActivityOption configures an [Activity].
type ActivityOption struct{ apply func(*settings.Activity) }

// AttemptTimeout sets after how long the context of one attempt ends. The default is a minute.
func AttemptTimeout(d time.Duration) ActivityOption {
	return ActivityOption{func(a *settings.Activity) { a.Timeout = d }}
}

// ProgressTimeout ends the context of an attempt that has neither saved progress nor emitted an event for d. So an
// attempt that hangs fails long before its [AttemptTimeout], and is retried. The default, 0, means no such timeout.
func ProgressTimeout(d time.Duration) ActivityOption {
	return ActivityOption{func(a *settings.Activity) { a.ProgressTimeout = d }}
}

// Retry gives one start of an activity its own retry policy. It takes [MaxAttempts], [Backoff], [AttemptTimeout] and
// [ProgressTimeout], which replace those of the activity's function. Any other option fails the turn, or parks the run.
//
//	workflow.Do(w, poll, job, ringactor.Retry(ringactor.MaxAttempts(3), ringactor.Backoff(time.Minute, time.Hour)))
func Retry(options ...ActivityOption) WorkOption {
	return turn.Retry(settings.NewPolicy(func(a *settings.Activity) {
		for _, option := range options {
			option.apply(a)
		}
	}))
}

// MaxAttempts ends an activity after so many failed attempts, with a [Failure] whose reason is
// "attempts". They may have had effects. Those that a change of leader ends don't count. The default
// is no limit.
func MaxAttempts(n int) ActivityOption {
	return ActivityOption{func(a *settings.Activity) { a.Attempts = n }}
}

// Backoff sets the pause after a failed attempt. It begins with shortest and doubles up to longest, and
// each pause is cut by a random part of up to a half. The default is from a second to a minute.
func Backoff(shortest, longest time.Duration) ActivityOption {
	return ActivityOption{func(a *settings.Activity) { a.Backoff = backoff.Policy{Min: shortest, Max: longest} }}
}

// Concurrency sets how many calls of an activity run at the same time for each partition: up to
// 4,096, by default 16 unless it is [Under] a limit. A free place goes to the [Tenant] that has the fewest
// calls running, and there to the key that has the fewest. For a bound that doesn't grow when partitions
// split, use a [Limit].
//
// The last four of the default's 16 places are reserved for keys that have no call running, so a key whose
// calls hang doesn't hold up the others. If you set a number, a single key can use all of it.
func Concurrency(n int) ActivityOption {
	return ActivityOption{func(a *settings.Activity) { a.Concurrency = n }}
}

// OutboxLimit sets how many messages a partition of a durable kind may have on their way, and how
// many open activities: up to 1,000,000 each, by default 20,000. At the limit, a request that would
// add one fails with [ErrBusy], unless a few other keys have caused the backlog. One turn may add twice
// the limit. The turns of messages and reminders are never refused for it.
func OutboxLimit(n int) KindOption { return func(k *Kind) { k.settings.OutboxLimit = n } }
