package turn

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
)

// TestedRequest is a request from outside of actors, in a harness or a simulation.
type TestedRequest struct {
	To      boundary.Actor
	Message *anypb.Any
	ID      []byte
	// IsQuery says that the request only reads a state machine, so no injected fault makes its outcome unknown.
	IsQuery bool
	// Send makes the request, and waits for its outcome.
	Send func() (proto.Message, error)
}

// Run makes the request with the faults that the test injects, and adds it to the test's transcript.
func (q TestedRequest) Run(ctx context.Context, test *boundary.Test) (proto.Message, error) {
	if ctx.Err() != nil || test.Faults == nil && !test.Listens() {
		return q.Send()
	}
	caller := boundary.CallerOf(ctx)
	line, faultLine := boundary.Line{Actor: q.To, Caller: caller}, boundary.Line{Actor: q.To, Caller: caller, IsFault: true}
	draw := func(verb string, sorts ...boundary.Sort) boundary.Fault {
		what := fmt.Sprintf("%s %s %s", caller, verb, nameOf(q.Message))
		return test.Faults.Draw(boundary.Occasion{Actor: q.To, What: what, Content: slices.Concat(q.Message.GetValue(), q.ID)}, sorts...)
	}
	pause := draw("is about to send", boundary.SlowCaller)
	if pause.Sort != "" {
		test.Tell(faultLine, "%s pauses for %v", caller, pause.Delay)
		_ = test.Sleep(ctx, pause.Delay) // Send reports a context that has ended
	}
	if len(q.ID) > 0 {
		test.Tell(line, "%s sends %v with the request id %q", caller, shown{q.Message}, q.ID)
	} else {
		test.Tell(line, "%s sends %v", caller, shown{q.Message})
	}
	sorts := []boundary.Sort{boundary.Unavailable}
	if !q.IsQuery {
		sorts = append(sorts, boundary.LostRequest, boundary.LostReply)
	}
	fault := draw("sends", sorts...)
	answer, err := q.sendWith(fault.Sort, func(code partition.Code, text string) error {
		test.Tell(faultLine, "%s", text)
		_ = test.Sleep(ctx, fault.Delay) // the request fails either way
		return &partition.Error{Code: code, Message: "a fault of the test"}
	})
	line.IsAnswer = true
	if err != nil {
		test.Tell(line, "%s gets the error: %v", caller, err)
	} else if test.Listens() {
		packed, _ := consensus.TryPack(answer) // can't fail, because the answer has just been decoded
		test.Tell(line, "%s gets %v", caller, shown{packed})
	}
	return answer, err
}

func (q TestedRequest) sendWith(fault boundary.Sort, fail func(code partition.Code, text string) error) (proto.Message, error) {
	switch fault {
	case boundary.Unavailable:
		return nil, fail(partition.CodeUnavailable, "the request finds no leader (ErrUnavailable)")
	case boundary.LostRequest:
		return nil, fail(partition.CodeUnknownOutcome, "the request is lost (ErrUnknownOutcome)")
	}
	answer, err := q.Send()
	isAnswered := err == nil || errors.Is(err, partition.ErrRefused) || errors.Is(err, partition.ErrRejected)
	if fault == boundary.LostReply && isAnswered {
		return nil, fail(partition.CodeUnknownOutcome, "the request was handled, but its reply is lost (ErrUnknownOutcome)")
	}
	return answer, err
}
