package groups

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka/internal/errcode"
	"github.com/hupe1980/rivven-cluster/node/kafka/internal/wire"
)

// FindCoordinator serves versions 0 to 4. Version 4 asks for several keys at once (KIP-699).
//
// Kafka names the broker that leads the group's partition of __consumer_offsets, and no other broker serves the group.
//
// Here any node serves any group, so we pick a live broker by a hash of the group's name. All nodes pick the same one,
// which ListGroups relies on. Any other type of key, such as a transactional id, is refused.
func (h *Handlers) FindCoordinator(c *wire.Call, r *kmsg.FindCoordinatorRequest, out *kmsg.FindCoordinatorResponse) {
	for _, key := range r.CoordinatorKeys {
		out.Coordinators = append(out.Coordinators, h.coordinatorOf(c, key, r.CoordinatorType))
	}
	if r.Version < 4 {
		b := h.coordinatorOf(c, r.CoordinatorKey, r.CoordinatorType)
		out.ErrorCode, out.ErrorMessage = b.ErrorCode, b.ErrorMessage
		out.NodeID, out.Host, out.Port = b.NodeID, b.Host, b.Port
	}
}

func (h *Handlers) coordinatorOf(c *wire.Call, key string, keyType int8) kmsg.FindCoordinatorResponseCoordinator {
	const groupKey = 0
	err := errcode.ErrTransactions
	if keyType == groupKey {
		err = checkDescribeGroup(c, key)
	}
	if err != nil {
		return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, Port: -1, ErrorCode: errcode.Of(err, nil), ErrorMessage: errcode.Message(err)}
	}
	b := h.Brokers.ForListener(c.ListenerIndex()).ForKey(key)
	return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: b.NodeID, Host: b.Host, Port: b.Port}
}
