package session

import (
	"fmt"
	"math"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/shorten"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

const magic = 0x52565652 // "RVVR"

// The longest name of a node and the longest cluster id, in bytes.
const (
	NameMax      = 255
	ClusterIDMax = 128
)

// Hello returns the Hello of this node.
func (c *Core) Hello() *wire.Hello {
	self := c.Self.Load()
	id := self.DirectoryID
	return &wire.Hello{
		Magic: magic, WireMin: wire.VersionMin, WireMax: wire.VersionMax,
		ClusterId: self.ClusterID, NodeId: self.NodeID, Name: self.Name, DirectoryId: id[:], Generation: self.Generation, PreviousGeneration: self.PreviousGeneration,
		Address: self.Address, GossipAddress: self.GossipAddress, TcpPort: c.TCPPort.Load(),
		Limits: &wire.FrameLimits{
			StreamFrameBytesMax: transport.StreamFrameMax, BulkFrameBytesMax: transport.BulkFrameMax, DatagramBytesMax: transport.DatagramMax,
			BulkMessageBytesMax: wire.BulkMessageMax,
		},
	}
}

// helloTo returns the Hello for the node that answers at an address.
func (c *Core) helloTo(address string) *wire.Hello {
	h := c.Hello()
	h.Dialed = address
	return h
}

// CheckHello returns the node that sent a Hello, or why this node refuses it. certified is the node id in its certificate.
func (c *Core) CheckHello(h *wire.Hello, certified uint64) (*actors.PeerInfo, *transport.CloseError) {
	if h == nil || h.Magic != magic {
		return nil, transport.ProtocolError("the connection message is no Hello of this protocol")
	}
	if h.WireMin > wire.VersionMax || h.WireMax < wire.VersionMin || h.WireMin > h.WireMax {
		return nil, &transport.CloseError{Code: transport.CodeVersion, Reason: fmt.Sprintf(
			"node %d speaks wire versions %d to %d, and this node %d to %d: upgrade the node with the older release",
			h.NodeId, h.WireMin, h.WireMax, wire.VersionMin, wire.VersionMax)}
	}
	directory, ok := actors.IDFromBytes(h.DirectoryId)
	switch {
	case !ok:
		return nil, transport.ProtocolError("the directory id has %d bytes", len(h.DirectoryId))
	case h.NodeId == 0 || h.Generation == 0:
		return nil, transport.ProtocolError("node id or generation is 0")
	case len(h.Name) > NameMax || len(h.ClusterId) > ClusterIDMax:
		return nil, transport.ProtocolError("the name has %d bytes and the cluster id %d: at most %d and %d", len(h.Name), len(h.ClusterId), NameMax, ClusterIDMax)
	case delivery.CheckAddress(h.Address) != nil:
		return nil, transport.ProtocolError("%v", delivery.CheckAddress(h.Address))
	case delivery.CheckAddress(h.GossipAddress) != nil:
		return nil, transport.ProtocolError("%v", delivery.CheckAddress(h.GossipAddress))
	case len(h.Dialed) > delivery.AddressMax:
		return nil, transport.ProtocolError("the dialed address has %d bytes", len(h.Dialed))
	case h.TcpPort > math.MaxUint16:
		return nil, transport.ProtocolError("the TCP port is %d", h.TcpPort)
	case h.NodeId != certified:
		return nil, &transport.CloseError{Code: transport.CodeIdentity, Reason: fmt.Sprintf("the Hello names node %d, and the certificate node %d", h.NodeId, certified)}
	}
	if refusal := c.BlockedError(h.NodeId); refusal != nil {
		return nil, refusal
	}
	self := c.Self.Load()
	if h.ClusterId != "" && self.ClusterID != "" && h.ClusterId != self.ClusterID {
		return nil, &transport.CloseError{Code: transport.CodeCluster, Reason: fmt.Sprintf("node %d belongs to cluster %s, and node %d to %s", h.NodeId, shorten.Quote(h.ClusterId), self.NodeID, shorten.Quote(self.ClusterID))}
	}
	if refusal := c.checkAddress(h); refusal != nil {
		return nil, refusal
	}
	if h.NodeId == self.NodeID && directory != self.DirectoryID {
		return nil, &transport.CloseError{Code: transport.CodeDuplicate, Reason: fmt.Sprintf("two nodes claim the id %d: directory %s at %s, and directory %s at %s", h.NodeId, directory, h.Address, self.DirectoryID, self.Address)}
	}
	info := &actors.PeerInfo{
		NodeID: h.NodeId, Name: h.Name, ClusterID: h.ClusterId, DirectoryID: directory, Generation: h.Generation, PreviousGeneration: h.PreviousGeneration,
		Address: h.Address, GossipAddress: h.GossipAddress, IsOlder: h.WireMax < wire.VersionMax,
	}
	if refusal := c.ReleaseError(info); refusal != nil {
		return nil, refusal
	}
	if c.CheckOutdated != nil {
		if err := c.CheckOutdated(info); err != nil {
			return nil, &transport.CloseError{Code: transport.CodeOutdated, Reason: err.Error()}
		}
	}
	return info, nil
}

// AgreeOnTCP tells a connection the TCP port in a Hello that was checked, if its transport can use TCP.
func AgreeOnTCP(conn transport.Conn, h *wire.Hello) {
	if conn, ok := conn.(interface{ AgreeOnTCP(port uint16) }); ok {
		conn.AgreeOnTCP(uint16(h.GetTcpPort())) //nolint:gosec // CheckHello has checked it
	}
}

// frameLimit returns the size of the largest frame of a class that both nodes accept.
func frameLimit(class actors.Class, limits *wire.FrameLimits) int {
	theirs := limits.GetStreamFrameBytesMax()
	switch class {
	case actors.Bulk:
		theirs = limits.GetBulkFrameBytesMax()
	case actors.Datagram:
		theirs = limits.GetDatagramBytesMax()
	}
	if own := transport.FrameLimit(class); theirs == 0 || int64(theirs) > int64(own) {
		return own
	}
	return int(theirs)
}

// checkAddress returns why a node may not use the address in its Hello, or nil. The address may belong to this node or to another member
// that is neither dead nor has left. A certificate proves a node's id, not its address.
func (c *Core) checkAddress(h *wire.Hello) *transport.CloseError {
	self := c.Self.Load()
	if h.NodeId != self.NodeID && h.Address == self.Address {
		return &transport.CloseError{Code: transport.CodeAddress, Reason: fmt.Sprintf("node %d claims the address %s, which is the one of node %d", h.NodeId, h.Address, self.NodeID)}
	}
	if member := c.MemberAddresses.nodeAt(h.Address); member != 0 && member != h.NodeId {
		return &transport.CloseError{Code: transport.CodeAddress, Reason: fmt.Sprintf(
			"node %d claims the address %s of the member %d: it can use the address once that member is dead or has left", h.NodeId, h.Address, member)}
	}
	return nil
}
