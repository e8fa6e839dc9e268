package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kmsg"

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

type broker = kmsg.MetadataResponseBroker

// brokerView is what a node knows about the servers of the cluster. It never changes.
type brokerView struct {
	// byListener has the views for all listeners, which differ only in list, self and isShared.
	byListener []*brokerView
	// list has the servers that take clients, and is never empty.
	list []broker
	// self is this node's entry, even while the list lacks it.
	self broker
	// isShared means that all nodes advertise the same address.
	isShared bool
	// isCutOff means that clients are better off with another node.
	isCutOff bool
	// state is the node's copy of the metadata.
	state metadata.State
	// isUpgraded means that all nodes serve our versions of the requests, and can store the owner and the cluster of a group.
	isUpgraded bool
	// isUp says for each known member whether its process runs.
	isUp map[uint64]bool
	// patterns match the names of the topics that the running nodes store.
	patterns []string
}

// forKey returns the broker for a key, such as a group. Any broker could serve it, but all nodes should name the same one,
// and a key should move only if its broker comes or goes.
func (v *brokerView) forKey(key string) broker {
	hash := xxhash.Sum64String(key)
	weight := func(b broker) uint64 { return mix(hash, uint64(b.NodeID)) }
	return slices.MaxFunc(v.list, func(a, b broker) int { return cmp.Compare(weight(a), weight(b)) })
}

func (v *brokerView) has(id int32) bool {
	return slices.ContainsFunc(v.list, func(b broker) bool { return b.NodeID == id })
}

// isRunning goes by the metadata for a node that the membership doesn't know yet, or has forgotten.
func (v *brokerView) isRunning(node uint64) bool {
	if isUp, isKnown := v.isUp[node]; isKnown {
		return isUp
	}
	return v.state.Node(node).GetState() == metadata.NodeAlive
}

// reachesMostNodes reports whether most of the nodes that the metadata has last seen alive are still up.
func (v *brokerView) reachesMostNodes() bool {
	surplus := 0
	for n := range v.state.Nodes() {
		if v.isUp[n.NodeId] {
			surplus++
		} else if n.State == metadata.NodeAlive {
			surplus--
		}
	}
	return surplus > 0
}

// stores reports whether a new topic with this name would get replicas.
func (v *brokerView) stores(topic string) bool {
	return slices.ContainsFunc(v.patterns, func(pattern string) bool { return metadata.MatchTopic(pattern, topic) })
}

// mix hashes two numbers. Writers in stored logs depend on it, so it must never change.
func mix(a, b uint64) uint64 {
	var both [16]byte
	binary.BigEndian.PutUint64(both[:8], a)
	binary.BigEndian.PutUint64(both[8:], b)
	return xxhash.Sum64(both[:])
}

// brokerID is the node's id if that fits into Kafka's 31 bits.
func brokerID(node uint64) int32 {
	if node <= math.MaxInt32 {
		return int32(node)
	}
	return int32(mix(node, 0)%math.MaxInt32) + 1
}

func brokerAt(id int32, address string) (broker, bool) {
	host, portText, _ := net.SplitHostPort(address)
	port, err := strconv.ParseUint(portText, 10, 16)
	return broker{NodeID: id, Host: host, Port: int32(port)}, err == nil
}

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

// follow returns once the members and the metadata are known.
func (b *brokers) follow(ctx context.Context, node kafkalink.Node) error {
	known := make(chan struct{})
	markKnown := sync.OnceFunc(func() { close(known) })
	receive := func(c actor.Context) {
		b.mu.Lock()
		defer b.mu.Unlock()
		switch m := c.Message().(type) {
		case *actor.Started:
			b.announce(node)
			c.Request(node.Swim(), &membership.Subscribe{})
			c.Request(c.ActorSystem().NewLocalPID(actors.NameRemote), &actors.SubscribePeers{})
			return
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
			defer markKnown()
		}
		b.members.Apply(c.Message())
		b.publish()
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
			other.Rack = orNull(cmp.Or(m.Zone(), m.Tags[membership.TagRack])) // Kafka knows only the widest failure domain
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
