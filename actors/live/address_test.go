package live_test

import (
	"context"
	"errors"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// TestLateAnswersReachNoOtherRequest lets an actor answer a request twice, and one that was given up.
func TestLateAnswersReachNoOtherRequest(t *testing.T) {
	sys := live.NewSystem()
	senders := make(chan *actor.PID, 1)
	pid := sys.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().(string); ok {
			if m != "silence" {
				c.Respond(m)
			}
			senders <- c.Sender()
		}
	}))
	ask := func(ctx context.Context, message string) *actor.PID {
		t.Helper()
		answer, err := live.Ask(ctx, sys.ActorSystem, pid, message)
		if ctx.Err() == nil && (err != nil || answer != message) {
			t.Fatalf("%v and %v instead of %q", answer, err, message)
		}
		return await.Value(t, senders)
	}
	first := ask(context.Background(), "one")
	sys.Root.Send(first, "again")
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	givenUp := ask(ctx, "silence")
	if first.Id != givenUp.Id {
		t.Fatalf("the return addresses are %v and %v, want the same with other numbers", first, givenUp)
	}
	waiting := make(chan error, 1)
	go func() {
		answer, err := live.Ask(context.Background(), sys.ActorSystem, pid, "silence")
		if answer != "right" {
			err = errors.Join(err, errors.New("wrong answer"))
		}
		waiting <- err
	}()
	last := await.Value(t, senders)
	sys.Root.Send(first, "wrong")
	sys.Root.Send(givenUp, "wrong")
	sys.Root.Send(actor.NewPID(last.Address, last.Id), "wrong")
	sys.Root.Send(last, "right")
	if err := await.Value(t, waiting); err != nil {
		t.Error(err)
	}
}
