package cluster

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkalink"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	brokersActor = actors.ReservedPrefix + "kafka"
	// SharedID is the id of the one broker as which all nodes pose behind a balancer. No node has it.
	SharedID = 0
	// topicsTag lists the patterns of the topics that a member stores. Package ringactor sets it.
	topicsTag = actors.ReservedPrefix + "topics"
	// spreadTime is how long gossip is given to tell the other nodes a new address. Its rounds are 200 ms apart by default.
	spreadTime = 500 * time.Millisecond
)

// addressTags has a member's tag for each of its listeners. Other versions read them, so they are a format.
var addressTags = [...]string{kafkalink.AddressTag, kafkalink.AddressTag + "-second"}

// Brokers announces this node's addresses in its tags, and follows the tags of the other members. After each change it publishes
// new views, which requests read without a lock.
type Brokers struct {
	// addresses has what each listener advertises, and view is that of the first.
	addresses []string
	view      atomic.Pointer[View]

	// mu guards the rest, and orders the changes of the tag.
	mu          sync.Mutex
	self        uint64
	members     membership.View
	isIsolated  bool
	isWithdrawn bool
	// exited has the generations of nodes whose processes have ended, which the membership learns only seconds later.
	exited map[uint64]uint64
	// copy is the node's copy of the metadata, or nil at first.
	copy *metadataCopy
	// sharesAddress means that another node has had the same address for a listener. It stays set while the others restart.
	sharesAddress [len(addressTags)]bool
}

// NewBrokers takes the address that each listener advertises. Until Follow is called, the views name only this node.
func NewBrokers(addresses ...string) *Brokers {
	b := &Brokers{addresses: addresses, members: membership.View{}, exited: map[uint64]uint64{}}
	b.publish()
	return b
}

// Current returns the view of the first listener. All that doesn't concern addresses is the same for the others.
func (b *Brokers) Current() *View { return b.view.Load() }

// ForListener returns the brokers as the clients of one listener can reach them.
func (b *Brokers) ForListener(index int) *View { return b.Current().ByListener[index] }

// Follow returns once the members and the metadata are known.
func (b *Brokers) Follow(ctx context.Context, node kafkalink.Node) error {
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
		b.Observe(c.Message())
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

// AwaitSpread follows [Brokers.Follow], and returns when the other nodes should know this node's addresses.
//
// No client may be served before that. Say that one produces to this node, and then reads the brokers from a node that lacks
// it. franz-go then closes the connection in the middle of the request, and a producer that isn't idempotent writes twice.
func (b *Brokers) AwaitSpread(ctx context.Context) error {
	if len(b.Current().isUp) > 1 {
		realtime.Sleep(ctx, spreadTime)
	}
	return ctx.Err()
}

// Observe takes an actor's message from the membership or the remote, and publishes the views that follow from it.
func (b *Brokers) Observe(message any) {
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
func (b *Brokers) awaitMetadata(ctx context.Context, system *actor.ActorSystem, request *metadataRequest) *metadataRequest {
	for {
		res, _ := live.AskWithin(ctx, system, system.NewLocalPID(actors.NameRing), request, 2*nodeview.MaxTopicsWait)
		if answer, ok := res.(*metadataCopy); ok && answer.Err == nil && answer.State != nil {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.copy = answer
			b.publish()
			return &metadataRequest{Seen: answer.State, MayBeStale: answer.MayBeStale}
		}
		if !realtime.Sleep(ctx, rewatchPause) {
			return request
		}
	}
}

// Withdraw makes all nodes stop naming this one to their clients.
func (b *Brokers) Withdraw(node kafkalink.Node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isWithdrawn = true
	b.announce(node)
	b.publish()
}

func (b *Brokers) announce(node kafkalink.Node) {
	change := &nodeview.ReplaceTags{Owns: func(tag string) bool { return slices.Contains(addressTags[:], tag) }}
	if !b.isWithdrawn {
		change.Tags = map[string]string{}
		for i, address := range b.addresses {
			change.Tags[addressTags[i]] = address
		}
	}
	node.System().Root.Send(node.Swim(), change)
}

func (b *Brokers) publish() {
	views := make([]*View, len(b.addresses))
	for i := range views {
		views[i] = b.viewFor(i)
		views[i].ByListener = views
	}
	b.view.Store(views[0])
}

// viewFor names only the members that have a listener with this index.
func (b *Brokers) viewFor(listener int) *View {
	own := b.addresses[listener]
	v := &View{copy: b.copy, isUp: map[uint64]bool{}}
	if b.copy != nil {
		v.State = *b.copy.State
		v.StateIndex = b.copy.Index
	}
	v.Self, _ = brokerAt(BrokerID(b.self), own)
	allShareAddress := true
	for _, m := range b.members.Sorted() {
		address := m.Tags[addressTags[listener]]
		switch {
		case m.NodeId != b.self:
			b.sharesAddress[listener] = b.sharesAddress[listener] || address == own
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
		if other, ok := brokerAt(BrokerID(m.NodeId), address); ok {
			if rack := cmp.Or(m.Zone(), m.Tags[membership.TagRack]); rack != "" { // Kafka knows only the widest failure domain
				other.Rack = &rack
			}
			v.List = append(v.List, other)
			allShareAddress = allShareAddress && address == own
		}
	}
	slices.Sort(v.patterns)
	v.patterns = slices.Compact(v.patterns)
	// A node that only lacks the metadata's majority goes on, because the others may lack it too, and logs work without it.
	v.IsCutOff = b.isIsolated || b.copy != nil && b.copy.MayBeStale && !v.reachesMostNodes()
	v.IsShared = b.sharesAddress[listener] && allShareAddress
	if v.IsShared {
		v.Self.NodeID = SharedID
	}
	if v.IsShared || len(v.List) == 0 {
		v.List = []Broker{v.Self}
	}
	return v
}
