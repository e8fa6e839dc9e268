package joining

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Registry makes the requests to the metadata, and reads the results of asking with them. This package doesn't import
// the metadata, because a program links every protobuf message of a package that it imports.
type Registry interface {
	FeatureLevel() uint32
	ListNodes() proto.Message
	Nodes(res any, err error) ([]RegisteredNode, error)
	ListKeys(prefix, after string) proto.Message
	Keys(res any, err error) (keys []string, more bool, _ error)
	// Registration returns the command that registers an observer. earlier is nil if its node id is new.
	Registration(earlier RegisteredNode, replica *consensus.Peer, process *actors.PeerInfo, request *Join) proto.Message
}

// RegisteredNode is a node's record in the metadata.
type RegisteredNode interface {
	GetNodeId() uint64
	GetReplica() uint64
	GetGeneration() uint64
	GetAddress() string
	GetFeatureLevel() uint32
}
