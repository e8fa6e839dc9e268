package groups

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

// FindCoordinator serves versions 0 to 4. Version 4 asks for several keys at once (KIP-699).
//
// Kafka names the broker that leads the group's partition of __consumer_offsets, and no other broker serves the group.
//
// Here any node serves any group, so we pick a live broker by a hash of the group's name. All nodes pick the same one,
// which ListGroups relies on. The same goes for transactional ids and ListTransactions. Any other type of key is refused.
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
	const groupKey, transactionKey = 0, 1
	var err error
	switch keyType {
	case groupKey:
		err = checkDescribeGroup(c, key)
	case transactionKey:
		err = c.CheckDescribeTransaction(key)
	default:
		err = errcode.Refuse(kerr.InvalidRequest, "only groups and transactions have coordinators")
	}
	if err != nil {
		return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, Port: -1, ErrorCode: errcode.Of(err, nil), ErrorMessage: errcode.Message(err)}
	}
	b := h.Brokers.ForListener(c.ListenerIndex()).ForKey(key)
	return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: b.NodeID, Host: b.Host, Port: b.Port}
}
