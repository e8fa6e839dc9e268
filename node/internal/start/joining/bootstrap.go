package joining

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// Store keeps the node's identity. The node's log store implements it.
type Store interface {
	Identity() logstore.Identity
	SetIdentity(id logstore.Identity, groups []logstore.GroupWrite) error
}

// Config configures the actor of one node.
type Config struct {
	ClusterName string
	// Address is the address at which other nodes reach this one.
	Address string
	// Peers are the configured addresses of other nodes, main or gossip addresses, at most 64. A name with several addresses stands
	// for all of them. A node without peers forms a cluster on its own.
	Peers []string
	// PollInterval is the time between two polls of the peers by a node that belongs to no cluster yet; default 250 ms, plus up to a
	// fifth at random.
	PollInterval time.Duration
	Store        Store
	Remote       *actor.PID // answers actors.Lookup, actors.Resolve and actors.SetClusterID
	Group        *actor.PID // the node's Raft group: the metadata, or an app's own; it starts after *Ready
	// Metadata answers queries for the registered and the blocked nodes; default Group.
	Metadata *actor.PID
	// Members is the set of nodes whose messages this node accepts. This actor updates it.
	Members *actors.Members
	// HoldsMetadata is set if the group holds the cluster's metadata. Nodes that are registered there are members as well, and nodes
	// that are blocked there are not. Otherwise the members are the nodes that have a replica in the group.
	HoldsMetadata bool
	// HasReplica is set if the node's log store has a replica of the group. A node of a cluster without one asks the members whether it gets one.
	HasReplica bool
	// IsClient says that the node forms no cluster, and joins one only as an observer. It needs HoldsMetadata.
	IsClient bool
	// MaxReplicas is the highest number of nodes with a replica of the group; default [MaxReplicas]. Further nodes become observers if the group holds the
	// metadata, and are refused otherwise.
	MaxReplicas int
	// InitialState returns the first state of the group for its first voters.
	InitialState func(voters []*consensus.Peer) []logstore.GroupWrite
	// Generations is the table of the peers' generations, which this actor writes to disk; nil if the node has none.
	Generations *Generations
	// KnownMembers is a file that outlasts a reset of the node; nil if the node has none. This actor
	// writes the addresses of members to it. A new node forms no cluster without those it finds there.
	KnownMembers GenerationsFile
	// FormAloneAfter is how long a new node without other peers waits before it forms a cluster on
	// its own. If a member of a cluster connects meanwhile, the node joins that one. 0: no wait.
	FormAloneAfter time.Duration
	// Report receives *Ready, and until then *Waiting each time the reasons to wait change. It receives *Ready again if the node has lost its replica while it
	// was away, and is an observer now.
	Report *actor.PID
}

// Ready reports that the node belongs to a cluster: its identity is durable, and the remote sends the cluster id to peers.
type Ready struct {
	ClusterID string
	// Joined is set if this node is not one of the cluster's first voters.
	Joined bool
	// ObservedReplicas is set if the node has no replica of the group. It has addresses of nodes that have one.
	ObservedReplicas []string
	// KnownMembers has addresses of members if no other node is configured as a peer.
	KnownMembers []string
}

// Waiting lists what prevents a node from forming or joining a cluster.
type Waiting struct{ For []string }

// WireTypes returns the messages that the actor "bootstrap" accepts from other nodes.
func WireTypes() []proto.Message {
	return []proto.Message{&Report{}, &Join{}, &ConfirmMember{}}
}

// Props returns the props of the actor [actors.NameBootstrap], or an error with every fault of the config.
// registry may be nil unless the group holds the metadata. An initial voter is then a member only while it has a replica.
func Props(cfg Config, registry Registry) (*actor.Props, error) {
	if cfg.PollInterval == 0 {
		cfg.PollInterval = 250 * time.Millisecond
	}
	if cfg.MaxReplicas == 0 {
		cfg.MaxReplicas = MaxReplicas
	}
	if cfg.Metadata == nil {
		cfg.Metadata = cfg.Group
	}
	var faults []error
	if cfg.Store == nil || cfg.Remote == nil || cfg.Group == nil || cfg.InitialState == nil || cfg.Report == nil {
		faults = append(faults, errors.New("bootstrap needs Store, Remote, Group, InitialState and Report"))
	}
	if cfg.Address == "" {
		faults = append(faults, errors.New("bootstrap needs the node's own address"))
	}
	if len(cfg.Peers) > maxPeers {
		faults = append(faults, fmt.Errorf("%d peer addresses: want at most %d", len(cfg.Peers), maxPeers))
	}
	if err := errors.Join(faults...); err != nil {
		return nil, err
	}
	return actor.PropsFromProducer(func() actor.Actor {
		b := &bootstrap{cfg: cfg, registry: registry}
		b.memberList.bootstrap = b
		return b
	}, actors.Named(actors.NameBootstrap)), nil
}

// logInterval is the least time between two log entries about the same condition.
const logInterval = 10 * time.Second

// pollTick is the message of the actor's timer.
type pollTick struct{}

// bootstrap is the actor. The node belongs to a cluster once ready is set.
type bootstrap struct {
	cfg             Config
	registry        Registry
	id              logstore.Identity
	configuration   *Configuration
	ready           bool
	readySent       bool
	view            *view
	log             *zap.Logger
	rand            *rand.Rand
	waitingSince    time.Duration
	waitingFor      []string // as last reported
	loggedFor       []string // as last logged
	loggedAt        time.Duration
	refusalLog      backoff.LogLimit // for refused joins
	joining         bool
	leaderlessSince time.Duration // since when the local replica has known no leader; 0 while it knows one
	memberList      memberList
	former          formerCluster
}

func (b *bootstrap) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		b.start(ctx)
	case *pollTick:
		b.onPollTick(ctx)
	case *saveGenerations:
		b.saveGenerations(ctx)
	case *unknownSender:
		b.memberList.onUnknownSender(ctx, m.peer)
	case *consensus.MembershipChanged:
		b.memberList.refresh(ctx)
	case *forgetSender:
		b.cfg.Members.ClearReport(m.node)
	case *actors.PeerUp:
		b.onPeerUp(m.Peer)
	case *actors.Inbound:
		b.serve(ctx, m)
	}
}

func (b *bootstrap) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	b.log, b.rand = sys.Log().Named("bootstrap"), sys.Env().Rand("bootstrap")
	b.id = b.cfg.Store.Identity()
	b.waitingSince = sys.Env().Boot()
	b.loggedAt = b.waitingSince // nothing is logged if all peers answer at once
	b.cfg.Generations.notify(ctx)
	b.view = newView(b.id.NodeID, b.id.DirectoryID, b.cfg.Address, b.cfg.Peers)
	configuration, err := ParseConfiguration(b.id.InitialConfig)
	if err != nil {
		panic(actors.Fatal(err))
	}
	b.configuration = configuration
	b.former = loadFormerCluster(b.cfg.KnownMembers)
	switch {
	case b.id.ClusterID != "" && b.mayObserve(configuration):
		b.pollPeers(ctx)
	case b.id.ClusterID != "":
		b.becomeMember(ctx, configuration, nil)
	default:
		ctx.Request(b.cfg.Remote, &actors.SubscribePeers{})
		b.pollPeers(ctx)
	}
	b.schedule(ctx)
}

func (b *bootstrap) schedule(ctx actor.Context) {
	d := b.cfg.PollInterval
	if b.ready {
		d = memberListInterval
	}
	actors.EnvOf(ctx).After(d+time.Duration(b.rand.Int64N(int64(d)/5)), ctx.Self(), &pollTick{})
}

// onPollTick polls the peers until the node belongs to a cluster. After that it refreshes the list of members.
func (b *bootstrap) onPollTick(ctx actor.Context) {
	if b.ready {
		b.memberList.refresh(ctx)
		b.callFirstNode(ctx)
	} else {
		b.pollPeers(ctx)
	}
	b.schedule(ctx)
}

// adopt makes this node one of the first voters of a configuration.
func (b *bootstrap) adopt(ctx actor.Context, configuration *Configuration) {
	b.writeIdentity(configuration.clusterID(), configuration, b.cfg.InitialState(configuration.Peers()))
	b.log.Info("cluster formed", zap.String("cluster_id", b.id.ClusterID), zap.Int("voters", len(configuration.GetVoters())))
	b.becomeMember(ctx, configuration, nil)
}

func (b *bootstrap) writeIdentity(clusterID string, configuration *Configuration, groups []logstore.GroupWrite) {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(configuration)
	if err != nil {
		panic(actors.Fatal(fmt.Errorf("encode the initial configuration: %w", err)))
	}
	b.id.ClusterID, b.id.InitialConfig = clusterID, encoded
	if err := b.cfg.Store.SetIdentity(b.id, groups); err != nil {
		panic(actors.Fatal(fmt.Errorf("write the cluster's identity: %w", err)))
	}
}

// becomeMember sets the cluster id in the remote first, so that peers never take this node for a new one afterwards.
func (b *bootstrap) becomeMember(ctx actor.Context, configuration *Configuration, observed []string) {
	b.ready, b.configuration = true, configuration
	b.memberList.start(ctx)
	joined := !configuration.names(b.id.NodeID, b.id.DirectoryID)
	var known []string
	if len(b.view.configured) == 0 {
		known = slices.Sorted(maps.Values(b.former.addresses))
		known = known[:min(len(known), calledPeersMax)]
	}
	actors.Ask(ctx, b.cfg.Remote, &actors.SetClusterID{ClusterID: b.id.ClusterID}, time.Minute, func(_ any, err error) {
		if err != nil {
			panic(fmt.Errorf("announce the cluster id to the remote: %w", err))
		}
		b.contactPeers(ctx, func() {
			if !b.readySent {
				b.readySent = true
				ctx.Send(b.cfg.Report, &Ready{ClusterID: b.id.ClusterID, Joined: joined, ObservedReplicas: observed, KnownMembers: known})
			}
		})
	})
}

// changedLogInterval replaces logInterval if the reasons to wait have changed.
const changedLogInterval = time.Second

// reportWaiting reports and logs why the node is still waiting.
func (b *bootstrap) reportWaiting(ctx actor.Context, why []string) {
	slices.Sort(why)
	if !slices.Equal(why, b.waitingFor) {
		b.waitingFor = why
		ctx.Send(b.cfg.Report, &Waiting{For: why})
	}
	now, interval := actors.EnvOf(ctx).Boot(), logInterval
	if !slices.Equal(why, b.loggedFor) {
		interval = changedLogInterval
	}
	if now-b.loggedAt < interval {
		return
	}
	b.loggedFor, b.loggedAt = why, now
	b.log.Info("waiting to form or join a cluster", zap.Strings("for", why), zap.Duration("since", now-b.waitingSince))
}
