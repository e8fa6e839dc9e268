package metadata

import (
	"slices"

	"google.golang.org/protobuf/proto"
)

// Registration returns the command that registers a node.
func Registration(n *Node) *RegisterNode {
	return &RegisterNode{Node: n, ManyKinds: len(n.GetKinds()) > MaxNodeKinds}
}

func (s *transition) registerNode(c *RegisterNode) (proto.Message, error) {
	if c.Node == nil {
		return nil, refuse(ReasonInvalid, "the node is missing")
	}
	n := proto.CloneOf(c.Node)
	n.State, n.Drain, n.Revision = NodeAlive, false, s.index
	if err := checkNode(n, c.ManyKinds); err != nil {
		return nil, err
	}
	if old := s.Node(n.NodeId); old != nil {
		if n.Generation < old.Generation {
			return nil, refuse(ReasonStaleGeneration, "node %d is registered with generation %d, which is newer than %d", n.NodeId, old.Generation, n.Generation)
		}
		if n.Generation == old.Generation && n.Replica != old.Replica {
			return nil, refuse(ReasonStaleGeneration, "node %d with generation %d has replica id %d, not %d", n.NodeId, n.Generation, old.Replica, n.Replica)
		}
		if n.Client && !old.Client {
			return nil, refuse(ReasonNodeInUse, "node %d is registered, and may have replicas: remove it before a client takes its id", n.NodeId)
		}
		n.Drain = old.Drain
	} else if treeOf(s.nodes).Len() >= MaxNodes {
		return nil, refuse(ReasonLimit, "%d nodes are registered, which is the limit: deregister one that left", treeOf(s.nodes).Len())
	}
	s.putNode(n)
	return &NodeChanged{Node: n}, nil
}

func checkNode(n *Node, manyKinds bool) error {
	switch {
	case n.NodeId == 0 || n.Replica == 0 || n.Generation == 0:
		return refuse(ReasonInvalid, "node %d has replica id %d and generation %d, none may be 0", n.NodeId, n.Replica, n.Generation)
	case n.Weight > maxNodeWeight:
		return refuse(ReasonInvalid, "node %d has weight %d, want 0 to %d", n.NodeId, n.Weight, maxNodeWeight)
	case n.Client && (n.Weight > 0 || len(n.Kinds)+len(n.TopicPatterns) > 0):
		return refuse(ReasonInvalid, "node %d is a client, which has no weight, kinds or topics", n.NodeId)
	case n.FeatureLevel == 0:
		return refuse(ReasonInvalid, "node %d has no feature level", n.NodeId)
	case n.State < NodeAlive || n.State > NodeLeft:
		return refuse(ReasonInvalid, "node %d can't have state %d", n.NodeId, n.State)
	}
	for _, field := range []struct {
		what, text string
		required   bool
	}{{"node name", n.Name, false}, {"node address", n.Address, true}, {"gossip address", n.GossipAddress, false}, {"zone", n.Zone, false}, {"rack", n.Rack, false}} {
		if err := checkText(field.what, field.text, field.required); err != nil {
			return err
		}
	}
	most := MaxNodeKinds
	if manyKinds {
		most = MaxAllKinds
	}
	if len(n.Kinds) > most {
		return refuse(ReasonInvalid, "node %d runs %d kinds, want at most %d", n.NodeId, len(n.Kinds), most)
	}
	for i, kind := range n.Kinds {
		if err := ValidKindName(kind); err != nil {
			return err
		}
		if i > 0 && kind <= n.Kinds[i-1] {
			return refuse(ReasonInvalid, "node %d runs kinds %q and %q, want them in ascending order", n.NodeId, n.Kinds[i-1], kind)
		}
	}
	return checkDeclarations(n)
}

// currentNode returns a node if it has the generation that the command is for.
func (s *transition) currentNode(id, generation uint64) (*Node, error) {
	n := s.Node(id)
	if n == nil {
		return nil, refuse(ReasonNotFound, "node %d is not registered", id)
	}
	if n.Generation != generation {
		return nil, refuse(ReasonStaleGeneration, "node %d has generation %d, the command is for %d", id, n.Generation, generation)
	}
	return n, nil
}

func (s *transition) updateNode(c *UpdateNode) (proto.Message, error) {
	old, err := s.currentNode(c.NodeId, c.Generation)
	if err != nil {
		return nil, err
	}
	n := proto.CloneOf(old)
	n.Revision = s.index
	setIfGiven(&n.State, c.State)
	setIfGiven(&n.Drain, c.Drain)
	setIfGiven(&n.Weight, c.Weight)
	setIfGiven(&n.Name, c.Name)
	setIfGiven(&n.Address, c.Address)
	setIfGiven(&n.GossipAddress, c.GossipAddress)
	setIfGiven(&n.Zone, c.Zone)
	setIfGiven(&n.FeatureLevel, c.FeatureLevel)
	if c.Kinds != nil {
		n.Kinds = slices.Clone(c.Kinds.Names)
	}
	if err := checkNode(n, c.Kinds == nil); err != nil {
		return nil, err
	}
	s.putNode(n)
	return &NodeChanged{Node: n}, nil
}

func setIfGiven[T any](field *T, value *T) {
	if value != nil {
		*field = *value
	}
}

func (s *transition) deregisterNode(c *DeregisterNode) (proto.Message, error) {
	n, err := s.currentNode(c.NodeId, c.Generation)
	if err != nil {
		return nil, err
	}
	for _, p := range treeOf(s.partitions).All() {
		if slices.Contains(p.Replicas, c.NodeId) || slices.Contains(p.Move.GetTarget(), c.NodeId) || p.CopyOn(c.NodeId) != nil {
			return nil, refuse(ReasonNodeInUse, "node %d has a replica of %s/%d: move its replicas first", c.NodeId, p.Topic, p.Partition)
		}
	}
	for p := range s.KindPartitions() {
		if replicaOn(p.Replicas, c.NodeId) != nil {
			return nil, refuse(ReasonNodeInUse, "node %d has a replica of %s/%d: move its replicas first", c.NodeId, p.Kind, p.Partition)
		}
	}
	s.removeNode(c.NodeId)
	s.forgetDrops(c.NodeId)
	return &NodeChanged{Node: n}, nil
}

// checkAlive refuses a node that is not alive in the generation that the command is for.
func (s *transition) checkAlive(g *NodeGeneration) error {
	n := s.Node(g.GetNodeId())
	switch {
	case n == nil:
		return refuse(ReasonNodeUnavailable, "node %d is not registered", g.GetNodeId())
	case n.Generation != g.GetGeneration():
		return refuse(ReasonStaleGeneration, "node %d has generation %d, the command is for %d", n.NodeId, n.Generation, g.GetGeneration())
	case n.State != NodeAlive:
		return refuse(ReasonNodeUnavailable, "node %d is not alive", n.NodeId)
	}
	return nil
}
