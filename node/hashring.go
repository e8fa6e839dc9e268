package node

import (
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
)

// HashRing returns the consistent-hash ring over the members that are alive or suspect at this moment, with
// partitioning.virtual_nodes points each. Its nodes are named by their node id in decimal. Use it to shard work that
// needs no consensus: two nodes may see different rings while the membership changes. The partitions of topics are
// placed by the metadata, not by this ring.
//
// The snapshot does not change: call HashRing again for the next lookup. It is empty until the node is ready. After an event
// of the membership it shows at least that change.
func (n *Node) HashRing() *ring.Snapshot { return n.ring.Snapshot() }

// KeyOwner returns the member that the hash ring assigns a key to. An actor called name on that member has the PID
// actor.NewPID(owner.GetAddress(), name). Errors: [ring.ErrEmptyRing] until the node is ready.
func (n *Node) KeyOwner(key string) (*membership.Member, error) { return n.ring.KeyOwner(key) }
