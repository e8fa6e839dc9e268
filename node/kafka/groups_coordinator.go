package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

func (h *groupsHandlers) findCoordinator(c *call, r *kmsg.FindCoordinatorRequest, out *kmsg.FindCoordinatorResponse) {
	for _, key := range r.CoordinatorKeys {
		out.Coordinators = append(out.Coordinators, h.coordinatorOf(c, key, r.CoordinatorType))
	}
	if r.Version < 4 {
		b := h.coordinatorOf(c, r.CoordinatorKey, r.CoordinatorType)
		out.ErrorCode, out.ErrorMessage = b.ErrorCode, b.ErrorMessage
		out.NodeID, out.Host, out.Port = b.NodeID, b.Host, b.Port
	}
}

func (h *groupsHandlers) coordinatorOf(c *call, key string, sort int8) kmsg.FindCoordinatorResponseCoordinator {
	err := errTransactions
	if sort == 0 {
		err = checkDescribeGroup(c, key)
	}
	if err != nil {
		return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, Port: -1, ErrorCode: codeOf(err, nil), ErrorMessage: messageOf(err)}
	}
	b := h.brokers.forListener(c.listenerIndex()).forKey(key)
	return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: b.NodeID, Host: b.Host, Port: b.Port}
}
