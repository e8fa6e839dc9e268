package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/node/internal/start/swimwiring"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
	"github.com/hupe1980/rivven-cluster/swimactor"
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

// seedsMax is the number of addresses through which the membership can join.
const seedsMax = 64

var errNoMembership = errors.New("the node runs no membership: set raftnode.Config.Membership")

// Membership configures the SWIM membership that a node runs beside its group. The zero value is a good default.
//
// The membership begins once the node has formed or joined the group, and needs no leader after that. It contains only
// nodes of the group that run it too, so a removed node counts as dead. It has no say in who votes or leads.
type Membership struct {
	// Tags are names and values that all members see, at most 2 KiB together.
	Tags map[string]string
	// Protocol contains the times of failure detection, which should be the same on all members. Its defaults are
	// those of swimnode.Config.Protocol.
	Protocol swim.Config
}

// Swim returns the PID of the membership actor, which takes the messages of package [membership]. They wait until the node
// is ready, as those to [Node.Group] do. There is no such actor without [Config.Membership].
func (n *Node) Swim() *actor.PID { return n.replica.early.PID(actors.NameSwim) }

// SwimMembers returns the nodes that the membership knows, including this one and those that have recently died or
// left. It first waits until the node is ready, and fails without [Config.Membership].
func (n *Node) SwimMembers(ctx context.Context) ([]*membership.Member, error) {
	if n.replica.cfg.Membership == nil {
		return nil, errNoMembership
	}
	if err := n.WaitReady(ctx); err != nil {
		return nil, err
	}
	return swimwiring.Members(ctx, n.node.System.ActorSystem)
}

// HashRing returns the consistent-hash ring over the members that are alive or suspect at this moment. Its nodes are
// named by their ids in decimal. Two nodes may see different rings while the membership changes.
//
// The snapshot doesn't change, so call HashRing again for the next lookup. It is empty until the node is ready, and
// without [Config.Membership].
func (n *Node) HashRing() *ring.Snapshot { return n.replica.member.Ring.Snapshot() }

// KeyOwner returns the member that [Node.HashRing] assigns a key to. An actor called name on that member has the PID
// actor.NewPID(owner.GetAddress(), name). The error is [ring.ErrEmptyRing] while the ring is empty.
func (n *Node) KeyOwner(key string) (*membership.Member, error) {
	if n.replica.cfg.Membership == nil {
		return nil, fmt.Errorf("%w: %w", ring.ErrEmptyRing, errNoMembership)
	}
	return n.replica.member.Ring.KeyOwner(key)
}

// swimConfig reads the node's identity again, because forming or joining the group changes it.
func (r *replica) swimConfig() swimactor.Config {
	g, self := &r.group, *r.self
	id := g.Store.Identity()
	self.Generation, self.ClusterID = id.Generation, id.ClusterID
	cfg := swimwiring.Swim(g.Config, r.cfg.Membership.Protocol, self, r.certificates, g.System.Env())
	cfg.Tags = r.cfg.Membership.Tags
	// The group also finds its members where they were before this start, even if all of Peers are gone.
	for _, address := range joining.KnownAddresses(g.KnownMembers) {
		if !slices.Contains(cfg.KnownPeers, address) {
			cfg.KnownPeers = append(cfg.KnownPeers, address)
		}
	}
	cfg.KnownPeers = cfg.KnownPeers[:min(len(cfg.KnownPeers), seedsMax)]
	return cfg
}

// checkMembership finds the faults of Config.Membership at the start, rather than once the group has formed.
func (r *replica) checkMembership() error {
	if r.cfg.Membership == nil {
		return nil
	}
	_, err := swimactor.Props(r.swimConfig())
	return err
}
