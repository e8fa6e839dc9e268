package durable

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// outcome is how an attempt of an activity has ended.
type outcome struct {
	result *anypb.Any
	failed *partition.Failed
	final  bool   // the activity has refused
	stack  string // if it has panicked
}

// runActivity makes one attempt, and blocks for it. It runs all code of the application, and turns
// a panic into a failure.
func runActivity(ctx context.Context, settings *effects.Settings, it *effects.Item) (o outcome) {
	defer func() {
		if fault := recover(); fault != nil {
			o = outcome{failed: failedf(partition.CodePanicked, "the activity panicked: %v", fault), stack: zap.StackSkip("", 1).String}
		}
	}()
	activity := settings.Activity(it.GetMessage())
	if activity.Run == nil {
		return outcome{failed: failedf(partition.CodeInvalid, "the leader's program has no activity for %s: give the kind one with ringactor.Activity", it.GetMessage().MessageName())}
	}
	message, err := decode(settings.Renames, it.GetMessage())
	if err != nil {
		return outcome{failed: failure(it.GetKey(), err)}
	}
	result, err := activity.Run(ctx, it.GetId(), message)
	if err != nil {
		return outcome{failed: failure(it.GetKey(), err), final: isRefusal(err)}
	}
	if result != nil {
		if o.result, err = encodeMessage("the result", result); err != nil {
			o.failed = failure(it.GetKey(), err)
		}
	}
	return o
}

// isRefusal reports whether an error is that of ringactor.Refuse.
func isRefusal(err error) bool {
	var refusal *consensus.Refusal
	return errors.As(err, &refusal)
}

// conclude records the outcome of an attempt. The entry that removes the activity also has the
// turn for its result, so that takes effect once.
func (b *batch) conclude(r *request, attempted *effects.Item, o outcome) {
	it := b.effects.Item(attempted.GetNumber())
	if it.GetPlace() != effects.Activities || !b.base.share.Owns(it.GetKey()) {
		return // an earlier evaluation has taken effect, an operator has dropped it, or its key has moved
	}
	message := orEmpty(o.result)
	switch attempts := b.around.settings.Activity(it.GetMessage()).Attempts; {
	case o.failed == nil:
	case o.final:
		message = failureOf(it.GetMessage(), o.failed.GetReason(), o.failed.GetMessage())
	case it.GetFailures() != attempted.GetFailures():
		return // this failure is counted already
	case attempts > 0 && int(it.GetFailures())+1 >= attempts:
		message = failureOf(it.GetMessage(), reasonAttempts, fmt.Sprintf("the last of %d attempts failed: %s", attempts, o.failed.GetMessage()))
	default:
		b.change(effects.Put(b.afterFailure(it, o.failed.GetMessage(), b.around.runner.randomNumber())))
		return
	}
	b.change(effects.Remove(it.GetNumber()))
	b.allowance.pending -= it.Memory()
	b.receive(r, resultOf(it, message))
}

// resultOf returns the message with which an activity ends.
func resultOf(activity *effects.Item, message *anypb.Any) *effects.Item {
	it := activity.Moved(effects.Inbox)
	it.OtherKey, it.Message = activity.GetId(), message
	return it
}
