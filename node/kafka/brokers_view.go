package kafka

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

// controller names this node if it can, because any node takes the changes of topics.
func (v *brokerView) controller() int32 {
	if v.has(v.self.NodeID) {
		return v.self.NodeID
	}
	return v.list[0].NodeID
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
