// Package registry lets the actor of package joining read and write the list of nodes in the metadata. It is a
// package of its own so that a program without the metadata doesn't link it.
package registry

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Metadata implements [joining.Registry].
type Metadata struct{}

// FeatureLevel implements [joining.Registry].
func (Metadata) FeatureLevel() uint32 { return metadata.FeatureLevel }

// ListNodes implements [joining.Registry].
func (Metadata) ListNodes() proto.Message { return &metadata.ListNodes{} }

// Nodes implements [joining.Registry].
func (Metadata) Nodes(res any, err error) (nodes []joining.RegisteredNode, _ error) {
	list, err := consensus.Reply[*metadata.NodeList](res, err)
	for _, n := range list.GetNodes() {
		nodes = append(nodes, n)
	}
	return nodes, err
}

// ListKeys implements [joining.Registry].
func (Metadata) ListKeys(prefix, after string) proto.Message {
	return &metadata.ListConfig{Prefix: prefix, After: after}
}

// Keys implements [joining.Registry].
func (Metadata) Keys(res any, err error) (keys []string, more bool, _ error) {
	list, err := consensus.Reply[*metadata.ConfigList](res, err)
	for _, e := range list.GetEntries() {
		keys = append(keys, e.GetKey())
	}
	return keys, list.GetMore(), err
}

// Registration implements [joining.Registry].
func (Metadata) Registration(earlier joining.RegisteredNode, replica *consensus.Peer, process *actors.PeerInfo, request *joining.Join) proto.Message {
	n := &metadata.Node{}
	if record, ok := earlier.(*metadata.Node); ok {
		n = proto.CloneOf(record) // with its kinds, so that their replicas stay
	}
	n.NodeId, n.Replica, n.Address = replica.GetNodeId(), replica.GetReplica(), replica.GetAddress()
	n.Generation, n.Name, n.FeatureLevel = process.Generation, process.Name, request.GetFeatureLevel()
	n.Client = request.GetClient()
	return metadata.Registration(n)
}
