package groups

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka/internal/errcode"
	"github.com/hupe1980/rivven-cluster/node/kafka/internal/wire"
)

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

func (h *Handlers) coordinatorOf(c *wire.Call, key string, sort int8) kmsg.FindCoordinatorResponseCoordinator {
	err := errcode.ErrTransactions
	if sort == 0 {
		err = checkDescribeGroup(c, key)
	}
	if err != nil {
		return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, Port: -1, ErrorCode: errcode.Of(err, nil), ErrorMessage: errcode.Message(err)}
	}
	b := h.Brokers.ForListener(c.ListenerIndex()).ForKey(key)
	return kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: b.NodeID, Host: b.Host, Port: b.Port}
}
