// Package deadletters publishes the messages to keys that the runtime has dropped, if no sender waits for an answer.
// Routers and the servers of ordinary actors both use it.
package deadletters

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/wire/protocol"
)

// Publish puts two events on the system's event stream: protoactor's own, which existing subscribers know, and a
// [partition.DeadLetter] with the reason. Subscribers run in the caller's turn, so their panics are only logged.
func Publish(system *actor.ActorSystem, kind, key string, message any, why *partition.Failed) {
	defer func() {
		reason := recover()
		if sys, ok := actors.From(system); ok && reason != nil {
			sys.Log().Named("ordinary").Error("a subscriber of dead letters panicked", zap.String("reason", fmt.Sprint(reason)))
		}
	}()
	if _, isSystem := message.(actor.SystemMessage); !isSystem { // protoactor would answer a watch with Terminated
		system.DeadLetter.SendUserMessage(actor.NewPID(actors.KindAddressPrefix+kind, key), message)
	}
	system.EventStream.Publish(&partition.DeadLetter{Kind: kind, Key: key, Message: message, Err: why.AsError()})
}

// PublishPacked is [Publish] for an encoded message. One that this program can't decode is published as it is.
func PublishPacked(system *actor.ActorSystem, kind, key string, packed *anypb.Any, why *partition.Failed) {
	message, err := protocol.Unpack(packed)
	if err != nil {
		message = packed
	}
	Publish(system, kind, key, message, why)
}
