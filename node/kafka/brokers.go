package kafka

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/internal/process/nodeview"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkalink"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	brokersActor = actors.ReservedPrefix + "kafka"
	// sharedID is the id of the one broker as which all nodes pose behind a balancer. No node has it.
	sharedID = 0
	// topicsTag lists the patterns of the topics that a member stores. Package ringactor sets it.
	topicsTag = actors.ReservedPrefix + "topics"
)

// addressTags has a member's tag for each of its listeners. Other versions read them, so they are a format.
var addressTags = [...]string{kafkalink.AddressTag, kafkalink.AddressTag + "-second"}

// brokers announces this node's server in a tag, and follows the tags of the other members.
type brokers struct {
	// addresses has what each listener advertises, and view is that of the first.
	addresses []string
	view      atomic.Pointer[brokerView]

	// mu guards the rest, and orders the changes of the tag.
	mu          sync.Mutex
	self        uint64
	members     membership.View
	isIsolated  bool
	isWithdrawn bool
	// exited has the generations of nodes whose processes have ended, which the membership learns only seconds later.
	exited map[uint64]uint64
	// state is the node's copy of the metadata, and isOutOfTouch means that the node hears nothing from the majority.
	state        metadata.State
	isOutOfTouch bool
	// hasTwin means that another node has had the same address for a listener. It stays set while the others restart.
	hasTwin [len(addressTags)]bool
}

func newBrokers(addresses ...string) *brokers {
	b := &brokers{addresses: addresses, members: membership.View{}, exited: map[uint64]uint64{}}
	b.publish()
	return b
}

// current returns the view of the first listener. All that doesn't concern addresses is the same for the others.
func (b *brokers) current() *brokerView { return b.view.Load() }

// forListener returns the brokers as the clients of one listener can reach them.
func (b *brokers) forListener(index int) *brokerView { return b.current().byListener[index] }

// follow returns once the members and the metadata are known.
func (b *brokers) follow(ctx context.Context, node kafkalink.Node) error {
	known := make(chan struct{})
	markKnown := sync.OnceFunc(func() { close(known) })
	receive := func(c actor.Context) {
		switch c.Message().(type) {
		case *actor.Started:
			b.mu.Lock()
			defer b.mu.Unlock()
			b.announce(node)
			c.Request(node.Swim(), &membership.Subscribe{})
			c.Request(c.ActorSystem().NewLocalPID(actors.NameRemote), &actors.SubscribePeers{})
			return
		case *membership.Snapshot:
			defer markKnown()
		}
		b.observe(c.Message())
	}
	if _, err := lifetime.Of(node.System()).Spawn(brokersActor, func() actor.Actor { return actor.ReceiveFunc(receive) }); err != nil {
		return err
	}
	select {
	case <-known:
	case <-ctx.Done():
	}
	next := b.awaitMetadata(ctx, node.System(), &metadataRequest{})
	go func() {
		for ctx.Err() == nil {
			next = b.awaitMetadata(ctx, node.System(), next)
		}
	}()
	return ctx.Err()
}

// observe takes an actor's message from the membership or the remote, and publishes the views that follow from it.
func (b *brokers) observe(message any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch m := message.(type) {
	case *actors.PeerDown:
		if m.Exited && m.Peer != nil {
			b.exited[m.Peer.NodeID] = m.Peer.Generation
		}
	case *actors.PeerUp:
		delete(b.exited, m.Peer.NodeID)
	case *membership.Isolated:
		b.isIsolated = m.Isolated
	case *membership.Snapshot:
		b.self = m.Self
	}
	b.members.Apply(message)
	b.publish()
}

type metadataRequest = nodeview.AwaitTopics[metadata.State]

// awaitMetadata publishes the node's next copy of the metadata, and returns the request for the copy after that.
func (b *brokers) awaitMetadata(ctx context.Context, system *actor.ActorSystem, request *metadataRequest) *metadataRequest {
	for {
		res, _ := live.AskWithin(ctx, system, system.NewLocalPID(actors.NameRing), request, 2*nodeview.MaxTopicsWait)
		if answer, ok := res.(*nodeview.TopicsAnswer[metadata.State]); ok && answer.Err == nil && answer.State != nil {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.state = *answer.State
			b.isOutOfTouch = answer.MayBeStale
			b.publish()
			return &metadataRequest{Seen: answer.State, MayBeStale: answer.MayBeStale}
		}
		if !sleep(ctx, rewatchPause) {
			return request
		}
	}
}

// withdraw makes all nodes stop naming this one to their clients.
func (b *brokers) withdraw(node kafkalink.Node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isWithdrawn = true
	b.announce(node)
	b.publish()
}

func (b *brokers) announce(node kafkalink.Node) {
	change := &nodeview.ReplaceTags{Owns: func(tag string) bool { return slices.Contains(addressTags[:], tag) }}
	if !b.isWithdrawn {
		change.Tags = map[string]string{}
		for i, address := range b.addresses {
			change.Tags[addressTags[i]] = address
		}
	}
	node.System().Root.Send(node.Swim(), change)
}

func (b *brokers) publish() {
	views := make([]*brokerView, len(b.addresses))
	for i := range views {
		views[i] = b.viewFor(i)
		views[i].byListener = views
	}
	b.view.Store(views[0])
}

// viewFor names only the members that have a listener with this index.
func (b *brokers) viewFor(listener int) *brokerView {
	own := b.addresses[listener]
	v := &brokerView{state: b.state, isUp: map[uint64]bool{}}
	v.self, _ = brokerAt(brokerID(b.self), own)
	v.isUpgraded = b.state.NodeCount() > 0 && b.state.MinFeatureLevel() >= featurelevel.KafkaSettings
	areAllTwins := true
	for _, m := range b.members.Sorted() {
		address := m.Tags[addressTags[listener]]
		switch {
		case m.NodeId != b.self:
			b.hasTwin[listener] = b.hasTwin[listener] || address == own
		case b.isWithdrawn:
			address = ""
		default:
			address = own
		}
		generation, hasExited := b.exited[m.NodeId]
		v.isUp[m.NodeId] = m.Up() && (!hasExited || generation != m.Generation)
		if !v.isUp[m.NodeId] {
			continue
		}
		v.patterns = append(v.patterns, strings.Split(m.Tags[topicsTag], ",")...)
		if other, ok := brokerAt(brokerID(m.NodeId), address); ok {
			if rack := cmp.Or(m.Zone(), m.Tags[membership.TagRack]); rack != "" { // Kafka knows only the widest failure domain
				other.Rack = &rack
			}
			v.list = append(v.list, other)
			areAllTwins = areAllTwins && address == own
		}
	}
	slices.Sort(v.patterns)
	v.patterns = slices.Compact(v.patterns)
	// A node that only lacks the metadata's majority goes on, because the others may lack it too, and logs work without it.
	v.isCutOff = b.isIsolated || b.isOutOfTouch && !v.reachesMostNodes()
	v.isShared = b.hasTwin[listener] && areAllTwins
	if v.isShared {
		v.self.NodeID = sharedID
	}
	if v.isShared || len(v.list) == 0 {
		v.list = []broker{v.self}
	}
	return v
}
