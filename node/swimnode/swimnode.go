// Package swimnode runs the SWIM membership and the QUIC remote of a node, for apps that only need to know which of
// their nodes are alive. It links neither Raft nor durable actors, writes no file, and opens no admin port.
//
// An actor system runs one node. For the membership beside a Raft group, use only package raftnode, and set its Config.Membership.
package swimnode

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/internal/start/part"
	"github.com/hupe1980/rivven-cluster/node/internal/start/swimwiring"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
	"github.com/hupe1980/rivven-cluster/swimactor"
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

// Config describes a member.
type Config struct {
	// Address is the host:port at which other nodes reach this one, over UDP. Required.
	Address string
	// Bind is the host:port to listen on. Default: Address, but all interfaces if its host is a name other than localhost.
	Bind string
	// TLS supplies the CA and the node's certificate, which contains the node's id and the cluster's name. Required.
	TLS certs.Source
	// Peers are the addresses of up to 64 members, through which this one joins. They may include Address.
	Peers []string
	// Tags are names and values that all members see, at most 2 KiB together.
	Tags map[string]string
	// Protocol contains the times of failure detection, which should be the same on all members. Default [swim.DefaultLAN].
	// If you set ProtocolPeriod or SuspectTimeout, the fields that you leave out take their defaults, and ProbeTimeout is
	// half of the period. Without either time, the other fields are ignored with a warning. To set a field to zero, start
	// from a profile, because a Protocol that is valid is used as it is.
	Protocol swim.Config
}

// Node is a running member. Its methods are safe for concurrent use.
type Node struct {
	node *part.Node
	ring *swimwiring.Ring
}

// Start starts a member and returns once it listens. It then keeps trying to reach its peers.
//
// Peers tell a member's starts apart by its clock, which must not go back beyond its previous start.
//
// The node logs to the actor system's logger. For another logger or for metrics, pass [actors.WithLogger] or
// [actors.WithMetrics] to live.Install first. No actor may send messages while the first node of a system starts,
// because protoactor reads the system's address without a lock.
func Start(ctx context.Context, system *actor.ActorSystem, cfg Config) (*Node, error) {
	settings := wiring.Settings{Advertise: cfg.Address, Bind: cfg.Bind, Peers: cfg.Peers, ProbePeriod: swimwiring.ProbePeriod(cfg.Protocol)}
	m := &member{cfg: cfg, hasRing: make(chan struct{})}
	n, err := part.Start(ctx, system, settings, cfg.TLS, m)
	if err != nil {
		return nil, err
	}
	select {
	case <-m.hasRing:
	case <-n.Done():
	case <-ctx.Done():
	}
	return &Node{n, m.Ring}, nil
}

// Swim returns the PID of the membership actor, which takes the messages of package [membership].
func (n *Node) Swim() *actor.PID { return n.node.System.NewLocalPID(actors.NameSwim) }

// Members returns the members that this node knows, including itself and those that have recently died or left. It
// blocks, so actors send [membership.GetMembers] or [membership.Subscribe] instead.
func (n *Node) Members(ctx context.Context) ([]*membership.Member, error) {
	return swimwiring.Members(ctx, n.node.System.ActorSystem)
}

// HashRing returns the consistent-hash ring over the members that are alive or suspect at this moment. Its nodes are
// named by their ids in decimal. Two nodes may see different rings while the membership changes. The snapshot doesn't
// change, so call HashRing again for the next lookup.
func (n *Node) HashRing() *ring.Snapshot { return n.ring.Snapshot() }

// KeyOwner returns the member that [Node.HashRing] assigns a key to. An actor called name on that member has the PID
// actor.NewPID(owner.GetAddress(), name). The error is [ring.ErrEmptyRing] if no member is up.
func (n *Node) KeyOwner(key string) (*membership.Member, error) { return n.ring.KeyOwner(key) }

// Shutdown tells the other members that this one leaves, and stops it. If ctx ends first, it stops the node at once
// and returns an error.
func (n *Node) Shutdown(ctx context.Context) error { return n.node.Shutdown(ctx) }

// Address returns the node's main address, which the PIDs of its actors contain.
func (n *Node) Address() string { return n.node.System.Address() }

// Done returns a channel that is closed when the node has stopped. A new node may then start on the same actor system.
func (n *Node) Done() <-chan struct{} { return n.node.Done() }

// Err returns why the node has stopped. It is nil while the node runs, and after a Shutdown that has met no error.
func (n *Node) Err() error { return n.node.Err() }

// member is the part that the node runs.
type member struct {
	swimwiring.Member
	cfg     Config
	hasRing chan struct{} // closed once the ring contains this node
}

func (m *member) Open(ctx actor.Context, n *part.Node) error {
	m.Member.Open(n.System)
	env := n.System.Env()
	self, err := n.Listen(map[string][]proto.Message{actors.NameSwim: swimactor.WireTypes()}, remote.WithIdentity(remote.Identity{
		NodeID: n.Config.ID, Name: n.Config.NodeName, ClusterID: n.Config.Name, DirectoryID: env.NewID(), Generation: uint64(max(env.Now().UnixMilli(), 1)),
	}))
	if err != nil {
		return err
	}
	cfg := swimwiring.Swim(n.Config, m.cfg.Protocol, *self, n.Certificates, env)
	cfg.Tags = m.cfg.Tags
	return m.Spawn(ctx, cfg)
}

func (m *member) Receive(ctx actor.Context) error {
	m.Member.Receive(ctx)
	if _, ok := ctx.Message().(*membership.Snapshot); ok {
		select {
		case <-m.hasRing:
		default:
			close(m.hasRing)
		}
	}
	return nil
}

func (*member) Close() error { return nil }
