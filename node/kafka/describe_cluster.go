package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A client says which sort of endpoint it believes to have reached.
const brokerEndpoint, controllerEndpoint = 1, 2

func (h *discoveryHandlers) describeCluster(c *call, r *kmsg.DescribeClusterRequest, out *kmsg.DescribeClusterResponse) {
	var err error
	switch {
	case c.principal.Role == "":
		err = c.forbid(kerr.ClusterAuthorizationFailed, "")
	case r.EndpointType == controllerEndpoint:
		err = refuse(kerr.MismatchedEndpointType, "this is a broker, and the cluster has no endpoints for controllers")
	case r.EndpointType != brokerEndpoint:
		err = refuse(kerr.UnsupportedEndpointType, "the type of endpoint %d is unknown", r.EndpointType)
	}
	if err != nil {
		out.ErrorCode, out.ErrorMessage = codeOf(err, nil), messageOf(err)
		return
	}
	view := h.brokers.forListener(c.listenerIndex())
	out.ClusterID, out.ControllerID = h.Node.ClusterID(), view.controller()
	if r.IncludeClusterAuthorizedOperations {
		out.ClusterAuthorizedOperations = c.clusterOperations()
	}
	for _, b := range view.list {
		out.Brokers = append(out.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: b.NodeID, Host: b.Host, Port: b.Port, Rack: b.Rack})
	}
}
