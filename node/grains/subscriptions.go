package grains

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/node/grains/internal/topicpb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

const (
	// subscriptionKindName and forgetReminder are stored.
	subscriptionKindName = "prototopic-subscriptions"
	forgetReminder       = "forget"
	// forgetAfter is how long a topic without subscribers keeps its fencing token.
	forgetAfter = time.Hour
)

var (
	errFenced             = ringactor.Refuse("fenced", "the topic has moved to another node")
	errTooManySubscribers = ringactor.Refuse("too_many_subscribers", "the subscribers of a topic may have 1 MiB together")
)

func subscriptionKind() ringactor.Kind {
	return ringactor.Durable(subscriptionKindName, changeSubscriptions)
}

func changeSubscriptions(turn *ringactor.Turn, state *topicpb.Subscriptions, message proto.Message) (proto.Message, error) {
	change, ok := message.(*topicpb.Change)
	if !ok { // the reminder
		if len(state.GetSubscribers()) == 0 {
			turn.Delete()
		}
		return nil, nil
	}
	if change.GetToken() < state.GetToken() {
		return nil, errFenced
	}
	state.Token = change.GetToken()
	state.Subscribers = append(without(state.GetSubscribers(), slices.Concat(change.GetRemove(), change.GetAdd())), change.GetAdd()...)
	if proto.Size(state) > min(durable.MaxState, durable.MaxMessage) {
		return nil, errTooManySubscribers
	}
	if len(state.GetSubscribers()) == 0 {
		turn.Remind(forgetReminder, forgetAfter, &emptypb.Empty{})
	}
	return state, nil
}

// without returns a new list. A PID whose system is unknown stands for that PID on any system.
func without(all, removed []*topicpb.Subscriber) []*topicpb.Subscriber {
	type key struct {
		kind, identity, address, id string
		whileActive                 bool
	}
	keyOf := func(s *topicpb.Subscriber) key {
		return key{s.GetKind(), s.GetIdentity(), s.GetAddress(), s.GetId(), s.GetWhileActive()}
	}
	systems := make(map[key]string, len(removed))
	for _, s := range removed {
		systems[keyOf(s)] = s.GetSystem()
	}
	return slices.DeleteFunc(slices.Clone(all), func(s *topicpb.Subscriber) bool {
		system, isListed := systems[keyOf(s)]
		return isListed && (system == s.GetSystem() || system == "" || s.GetSystem() == "")
	})
}
