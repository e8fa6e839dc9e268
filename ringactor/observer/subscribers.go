package observer

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

const (
	subscribersMax = 1_024
	// subscribeInterval is the time between two looks for the group's actor, which is missing while it is replaced.
	subscribeInterval = 50 * time.Millisecond
)

// subscribeTo subscribes to the group's actor and watches it. It returns false if that actor doesn't run. A
// subscription lasts until the actor stops, also across its restarts.
func subscribeTo(ctx actor.Context, group *actor.PID) bool {
	_, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(group.GetId())
	if runs {
		ctx.Watch(group)
		ctx.Request(group, &consensus.Subscribe{})
	}
	return runs
}

// subscribers receive events until they stop.
type subscribers []*actor.PID

// add adds a subscriber, or renews its subscription, and sends it the events with which one begins.
func (s *subscribers) add(ctx actor.Context, subscriber *actor.PID, first ...any) {
	if subscriber == nil {
		return
	}
	s.remove(subscriber)
	if len(*s) >= subscribersMax {
		ctx.Send(subscriber, consensus.NewFailed(consensus.CodeBusy, fmt.Sprintf("there are %d subscribers, which is the limit", subscribersMax), nil))
		return
	}
	*s = append(*s, subscriber)
	ctx.Watch(subscriber)
	for _, event := range first {
		ctx.Send(subscriber, event)
	}
}

func (s *subscribers) remove(subscriber *actor.PID) {
	*s = slices.DeleteFunc(*s, func(pid *actor.PID) bool { return pid.Id == subscriber.Id && pid.Address == subscriber.Address })
}

func (s *subscribers) publish(ctx actor.Context, event any) {
	for _, pid := range *s {
		ctx.Send(pid, event)
	}
}
