// Package deadletters publishes the messages to keys and subjects that the runtime has dropped, if no sender waits for
// an answer. Routers, brokers and the servers of ordinary actors use it.
package deadletters

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Publish puts two events on the system's event stream: protoactor's own, which existing subscribers know, and a
// [partition.DeadLetter] with the reason. Subscribers run in the caller's turn, so their panics are only logged.
func Publish(system *actor.ActorSystem, kind, key string, message any, why *partition.Failed) {
	letter := &partition.DeadLetter{Kind: kind, Key: key, Message: message, Err: why.AsError()}
	if test := boundary.TestOf(system); test.Listens() {
		line := boundary.Line{Actor: boundary.Actor{Kind: kind, Key: key}, IsRoutine: true, MayLose: true}
		test.Tell(line, "a send becomes a dead letter: %s", why.GetMessage())
	}
	publish(system, actor.NewPID(actors.KindAddressPrefix+kind, key), letter)
}

func publish(system *actor.ActorSystem, to *actor.PID, letter *partition.DeadLetter) {
	defer func() {
		reason := recover()
		if sys, ok := actors.From(system); ok && reason != nil {
			sys.Log().Named("ordinary").Error("a subscriber of dead letters panicked", zap.String("reason", fmt.Sprint(reason)))
		}
	}()
	if _, isSystem := letter.Message.(actor.SystemMessage); !isSystem { // protoactor would answer a watch with Terminated
		system.DeadLetter.SendUserMessage(to, letter.Message)
	}
	system.EventStream.Publish(letter)
}

// PublishPacked is [Publish] for an encoded message. One that this program can't decode is published as it is.
func PublishPacked(system *actor.ActorSystem, kind, key string, packed *anypb.Any, why *partition.Failed) {
	Publish(system, kind, key, unpack(packed), why)
}

// PublishOfSubject is [PublishPacked] for a published message. The subscriber is nil unless it alone misses the message.
func PublishOfSubject(
	system *actor.ActorSystem, subject string, subscriber *actor.PID, packed *anypb.Any, why *partition.Failed,
) {
	if subscriber == nil {
		subscriber = system.NewLocalPID("subject/" + subject)
	}
	publish(system, subscriber, &partition.DeadLetter{Subject: subject, Message: unpack(packed), Err: why.AsError()})
}

func unpack(packed *anypb.Any) any {
	if message, err := protocol.Unpack(packed); err == nil {
		return message
	}
	return packed
}
