package grains

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/grains/internal/topicpb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Each topic is an ordinary actor, so publishing writes nothing to disk. It keeps its subscribers in a durable actor, so they
// outlast its moves.
//
//	publisher -> topic -> the key of each grain that has subscribed
//	                   -> the relay on each node with other subscribers -> their mailboxes

const (
	// relayName is the id of the process on each node that passes published messages on to local actors.
	relayName = "grains-relay"
	// relayTimeout is how long a publisher waits for a relay. That slows it down to what the network takes.
	relayTimeout    = time.Second
	topicPartitions = 8
)

// toTopic translates a request of protoactor's publishers and subscribers.
func (m *member) toTopic(topic string, message any) (proto.Message, error) {
	switch message := message.(type) {
	case *cluster.PubSubBatch:
		publish := &topicpb.Publish{}
		for _, published := range message.Envelopes {
			packed, err := anypb.New(published)
			if err != nil {
				return nil, fmt.Errorf("%w: can't encode a message for topic %q: %w", ringactor.ErrInvalid, topic, err)
			}
			publish.Messages = append(publish.Messages, packed)
		}
		return publish, nil
	case *cluster.SubscribeRequest:
		return &topicpb.Change{Add: []*topicpb.Subscriber{m.subscriberOf(message.GetSubscriber(), topic, true)}}, nil
	case *cluster.UnsubscribeRequest:
		return &topicpb.Change{Remove: []*topicpb.Subscriber{m.subscriberOf(message.GetSubscriber(), topic, false)}}, nil
	}
	return nil, fmt.Errorf("%w: topic %q takes no %T", ringactor.ErrInvalid, topic, message)
}

func (m *member) subscriberOf(who *cluster.SubscriberIdentity, topic string, subscribes bool) *topicpb.Subscriber {
	pid := who.GetPid()
	if pid == nil {
		return &topicpb.Subscriber{Kind: who.GetClusterIdentity().GetKind(), Identity: who.GetClusterIdentity().GetIdentity()}
	}
	if kind, isKey := strings.CutPrefix(pid.GetAddress(), actors.KindAddressPrefix); isKey {
		return &topicpb.Subscriber{Kind: kind, Identity: pid.GetId()}
	}
	if g := m.noteTopic(pid, topic, subscribes); g != nil {
		return g.subscriber()
	}
	subscriber := &topicpb.Subscriber{Address: pid.GetAddress(), Id: pid.GetId()}
	if pid.GetAddress() == m.system.Address() {
		subscriber.System = m.id
	}
	return subscriber
}

func (a *App) topicKind() ringactor.Kind {
	props := actor.PropsFromProducer(func() actor.Actor { return &topic{app: a} })
	return ringactor.Actors(cluster.TopicActorKind, props, ringactor.Partitions(topicPartitions))
}

type topic struct {
	app         *App
	member      *member
	id          ringactor.Identity
	subscribers []*topicpb.Subscriber
}

func (t *topic) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		t.member = t.app.memberOf(ctx.ActorSystem())
		t.id = ringactor.IdentityOf(ctx)
		t.change(ctx, &topicpb.Change{})
	case *topicpb.Change:
		t.change(ctx, m)
	case *topicpb.Publish:
		t.publish(ctx, m.GetMessages())
	}
}

// change stores a change, and takes the subscribers from the answer. If it can't know them, it leaves its mailbox to the
// next actor, which loads them again.
func (t *topic) change(ctx actor.Context, change *topicpb.Change) {
	request := &topicpb.Change{Token: t.id.Token, Add: change.GetAdd(), Remove: change.GetRemove()}
	var stored *topicpb.Subscriptions
	ringactor.Await(ctx, func(c context.Context, n ringactor.Node) (err error) {
		stored, err = ringactor.Request[*topicpb.Subscriptions](c, n, ringactor.Kind{Name: subscriptionKindName}, t.id.Key, request)
		return err
	}, func(err error) {
		var answer any = &cluster.UnsubscribeResponse{}
		switch {
		case err != nil:
			ctx.Logger().Warn("a topic can't reach its subscriptions", "topic", t.id.Key, "error", err)
			answer = err
			if !errors.Is(err, errTooManySubscribers) {
				ctx.Stop(ctx.Self())
			}
		case len(change.GetAdd()) > 0:
			answer = &cluster.SubscribeResponse{}
		}
		if err == nil {
			t.subscribers = stored.GetSubscribers()
		}
		if ctx.Sender() != nil {
			ctx.Respond(answer)
		}
	})
}

// publish doesn't wait for grains, because the publisher may be one of them.
func (t *topic) publish(ctx actor.Context, messages []*anypb.Any) {
	byAddress := map[string][]*topicpb.Subscriber{}
	for _, s := range t.subscribers {
		if s.GetAddress() != "" {
			byAddress[s.GetAddress()] = append(byAddress[s.GetAddress()], s)
			continue
		}
		to, whileActive := pidOf(s.GetKind(), s.GetIdentity()), ""
		if s.GetWhileActive() {
			whileActive = t.id.Key
		}
		for _, message := range messages {
			ctx.Send(to, &topicpb.ToGrain{Message: message, WhileActive: whileActive})
		}
	}
	waiting := len(byAddress) + 1
	done := func() {
		waiting--
		if waiting == 0 && ctx.Sender() != nil {
			ctx.Respond(&cluster.PublishResponse{})
		}
	}
	for _, address := range slices.Sorted(maps.Keys(byAddress)) {
		request := &topicpb.ToActors{Messages: messages, Subscribers: byAddress[address]}
		actors.Ask(ctx, actor.NewPID(address, relayName), request, relayTimeout, func(answer any, err error) {
			gone, _ := answer.(*topicpb.Change)
			if err != nil && t.member.topology.isGone(address) {
				gone = &topicpb.Change{Remove: request.GetSubscribers()}
			}
			t.forget(ctx, gone.GetRemove())
			done()
		})
	}
	done()
}

// forget removes subscribers that have stopped. It leaves them out at once, so that each is removed only once.
func (t *topic) forget(ctx actor.Context, gone []*topicpb.Subscriber) {
	if left := without(t.subscribers, gone); len(left) < len(t.subscribers) {
		t.subscribers = left
		ctx.Send(ctx.Self(), &topicpb.Change{Remove: gone})
	}
}

// relay gives published messages to the subscribers on this node, and tells the topic which of them have stopped.
func (m *member) relay(message any, topic *actor.PID) {
	request, ok := message.(*topicpb.ToActors)
	if !ok || topic == nil {
		return
	}
	gone := &topicpb.Change{}
	var pids []*actor.PID
	for _, s := range request.GetSubscribers() {
		_, runs := m.system.ProcessRegistry.GetLocal(s.GetId())
		isOwn := s.GetSystem() == "" || s.GetSystem() == m.id
		if runs && isOwn && !actors.Reserved(s.GetId()) { // no message of another node may reach the runtime unchecked
			pids = append(pids, m.system.NewLocalPID(s.GetId()))
		} else {
			gone.Remove = append(gone.Remove, s)
		}
	}
	for _, packed := range request.GetMessages() {
		published, err := packed.UnmarshalNew()
		for _, pid := range pids {
			if err != nil {
				m.system.DeadLetter.SendUserMessage(pid, packed)
			} else {
				m.system.Root.Send(pid, published)
			}
		}
	}
	m.system.Root.Send(topic, gone)
}
