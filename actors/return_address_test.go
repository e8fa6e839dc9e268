package actors

import (
	"testing"

	"github.com/asynkron/protoactor-go/actor"
)

func TestReturnAddressAcceptsOneAnswer(t *testing.T) {
	system := actor.NewActorSystem()
	var answers []any
	sender := registerReturnAddress(system, func(answer any) { answers = append(answers, answer) })
	system.Root.Send(sender, "first")
	system.Root.Send(sender, "second")
	if len(answers) != 1 || answers[0] != "first" {
		t.Errorf("got %v, want only the first answer", answers)
	}
}
