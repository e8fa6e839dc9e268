// Package cluster keeps this node's view of the brokers and the topics, so that the usual request asks no actor about them.
package cluster

import (
	"cmp"
	"encoding/binary"
	"math"
	"net"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// A Broker is a node as clients are told about it.
type Broker = kmsg.MetadataResponseBroker

// View is what a node knows about the servers of the cluster. It never changes.
type View struct {
	// ByListener has the views for all listeners, which differ only in list, self and IsShared.
	ByListener []*View
	// List has the servers that take clients, and is never empty.
	List []Broker
	// Self is this node's entry, even while the list lacks it.
	Self Broker
	// IsShared means that all nodes advertise the same address.
	IsShared bool
	// IsCutOff means that clients are better off with another node.
	IsCutOff bool
	// State is the node's copy of the metadata, which has all commands up to StateIndex.
	State      metadata.State
	StateIndex uint64
	// copy is where these two come from, or nil at first.
	copy *metadataCopy
	// isUp says for each known member whether its process runs.
	isUp map[uint64]bool
	// patterns match the names of the topics that the running nodes store.
	patterns []string
}

// ForKey returns the broker for a key, such as a group. Any broker could serve it, but all nodes should name the same one,
// and a key should move only if its broker comes or goes.
func (v *View) ForKey(key string) Broker {
	hash := xxhash.Sum64String(key)
	weight := func(b Broker) uint64 { return HashPair(hash, uint64(b.NodeID)) }
	return slices.MaxFunc(v.List, func(a, b Broker) int { return cmp.Compare(weight(a), weight(b)) })
}

// Has reports whether a broker takes clients.
func (v *View) Has(id int32) bool {
	return slices.ContainsFunc(v.List, func(b Broker) bool { return b.NodeID == id })
}

// IsRunning goes by the metadata for a node that the membership doesn't know yet, or has forgotten.
func (v *View) IsRunning(node uint64) bool {
	if isUp, isKnown := v.isUp[node]; isKnown {
		return isUp
	}
	return v.State.Node(node).GetState() == metadata.NodeAlive
}

// reachesMostNodes reports whether most of the nodes that the metadata has last seen alive are still up.
func (v *View) reachesMostNodes() bool {
	surplus := 0
	for n := range v.State.Nodes() {
		if v.isUp[n.NodeId] {
			surplus++
		} else if n.State == metadata.NodeAlive {
			surplus--
		}
	}
	return surplus > 0
}

// Stores reports whether a new topic with this name would get replicas.
func (v *View) Stores(topic string) bool {
	return slices.ContainsFunc(v.patterns, func(pattern string) bool { return metadata.MatchTopic(pattern, topic) })
}

// Controller names this node if it can, because any node takes the changes of topics.
func (v *View) Controller() int32 {
	if v.Has(v.Self.NodeID) {
		return v.Self.NodeID
	}
	return v.List[0].NodeID
}

// HashPair hashes two numbers. Writers in stored logs depend on it, so it must never change.
func HashPair(a, b uint64) uint64 {
	var both [16]byte
	binary.BigEndian.PutUint64(both[:8], a)
	binary.BigEndian.PutUint64(both[8:], b)
	return xxhash.Sum64(both[:])
}

// BrokerID is the node's id if that fits into Kafka's 31 bits.
func BrokerID(node uint64) int32 {
	if node <= math.MaxInt32 {
		return int32(node)
	}
	return int32(HashPair(node, 0)%math.MaxInt32) + 1
}

func brokerAt(id int32, address string) (Broker, bool) {
	host, portText, _ := net.SplitHostPort(address)
	port, err := strconv.ParseUint(portText, 10, 16)
	return Broker{NodeID: id, Host: host, Port: int32(port)}, err == nil
}
