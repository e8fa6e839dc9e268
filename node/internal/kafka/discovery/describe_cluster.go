package discovery

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

// A client says which sort of endpoint it believes to have reached.
const brokerEndpoint, controllerEndpoint = 1, 2

// DescribeCluster serves versions 0 to 2 (KIP-700).
//
// Kafka returns the cluster's id, its brokers and one of them as the controller. From version 1 on, a client can ask a controller
// for the controllers instead (KIP-919).
//
// We have no endpoints for controllers. Each node names itself as the controller, because any node takes changes of topics.
func (h *Handlers) DescribeCluster(c *wire.Call, r *kmsg.DescribeClusterRequest, out *kmsg.DescribeClusterResponse) {
	var err error
	switch {
	case c.Principal.Role == "":
		err = c.Forbid(kerr.ClusterAuthorizationFailed, "")
	case r.EndpointType == controllerEndpoint:
		err = errcode.Refuse(kerr.MismatchedEndpointType, "this is a broker, and the cluster has no endpoints for controllers")
	case r.EndpointType != brokerEndpoint:
		err = errcode.Refuse(kerr.UnsupportedEndpointType, "the type of endpoint %d is unknown", r.EndpointType)
	}
	if err != nil {
		out.ErrorCode, out.ErrorMessage = errcode.Of(err, nil), errcode.Message(err)
		return
	}
	view := h.Brokers.ForListener(c.ListenerIndex())
	out.ClusterID, out.ControllerID = h.Node.ClusterID(), view.Controller()
	if r.IncludeClusterAuthorizedOperations {
		out.ClusterAuthorizedOperations = c.ClusterOperations()
	}
	for _, b := range view.List {
		out.Brokers = append(out.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: b.NodeID, Host: b.Host, Port: b.Port, Rack: b.Rack})
	}
}
