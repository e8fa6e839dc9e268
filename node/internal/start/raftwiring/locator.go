package raftwiring

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/raftactor"
)

// LocatorName is the id of the actor of [Group.Locator].
const LocatorName = actors.ReservedPrefix + "locator"

const (
	checkInterval = time.Second
	askTimeout    = 2 * time.Second
	// searchInterval is the time between two searches while there is a leader. They never end, because a learner doesn't
	// notice that its leader has lost its address. Without a leader, the time is askTimeout.
	searchInterval = 10 * time.Second
	// addressesMax limits the addresses that one search dials, and the connected nodes that are remembered.
	addressesMax = 512
)

// locator does for a group what the membership does on a full node. The log only has the address at which each replica
// was added, so without the locator, replicas that have moved would never find each other.
//
// It dials the configured peers and the members, asks them where the others are, and dials those too. The replica gets
// an address only from a connection, and only if the certificate names the node that the group has for that replica.
// All its questions are ones that every version answers. Their answers also show whether the replica was removed.
type locator struct {
	group, remote *actor.PID
	self          *actors.PeerInfo
	configured    []string
	remembered    []string // where the members were before this start
	fault         *Fault

	connected map[uint64]*actors.PeerInfo // the latest connection of each node
	status    *consensus.Status           // of the local replica
	newest    report
	searched  time.Duration // when the last search began
}

// report is what another node has said about the group. A replica that was away needs it, because its log may name
// none of today's members, and doesn't say whether the replica is still one.
type report struct {
	index    uint64 // that it had applied
	replicas []*consensus.Peer
}

// search has the addresses that one search has dialed, and whether each counted as a configured one.
type search map[string]bool

type check struct{}

// Locator returns the actor that a node without a membership runs beside its replica. Call it when the replica
// starts, before the known members are replaced with those of its log.
func (g *Group) Locator(fault *Fault) *actor.Props {
	id := g.Store.Identity()
	initial := locator{
		group: g.PID(), remote: g.System.NewLocalPID(actors.NameRemote),
		self:       &actors.PeerInfo{NodeID: id.NodeID, DirectoryID: id.DirectoryID, ClusterID: id.ClusterID, Address: g.System.Address()},
		configured: slices.Concat(g.Config.Peers, g.Config.KnownPeers),
		remembered: joining.KnownAddresses(g.KnownMembers),
		fault:      fault,
	}
	return actor.PropsFromProducer(func() actor.Actor { return new(initial) }, actors.Named(LocatorName))
}

func (l *locator) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		l.connected = map[uint64]*actors.PeerInfo{l.self.NodeID: l.self}
		l.searched = actors.EnvOf(ctx).Boot() - searchInterval
		ctx.Request(l.remote, &actors.SubscribePeers{})
		l.check(ctx)
	case *check:
		l.check(ctx)
	case *actors.PeerUp:
		l.noteConnection(ctx, m.Peer)
	}
}

// check reads the replica's status, and begins a search if one is due.
func (l *locator) check(ctx actor.Context) {
	env := actors.EnvOf(ctx)
	actors.Ask(ctx, l.group, &consensus.GetStatus{}, askTimeout, func(res any, _ error) {
		env.After(checkInterval, ctx.Self(), &check{})
		status, ok := res.(*consensus.Status)
		if !ok {
			return
		}
		l.status = status
		if l.newest.index < status.GetApplied() {
			l.newest = report{}
		}
		l.tellReplica(ctx)
		l.fault.update(status, l.removedAt() != 0, env.Boot())
		interval := searchInterval
		if status.GetLeader() == nil && l.removedAt() == 0 {
			interval = askTimeout
		}
		if env.Boot()-l.searched >= interval {
			l.searched = env.Boot()
			l.search(ctx)
		}
	})
}

func (l *locator) isOtherNodeOfCluster(peer *actors.PeerInfo) bool {
	return peer != nil && peer.ClusterID == l.self.ClusterID && peer.NodeID != l.self.NodeID
}

func (l *locator) noteConnection(ctx actor.Context, peer *actors.PeerInfo) {
	if !l.isOtherNodeOfCluster(peer) {
		return
	}
	if len(l.connected) >= addressesMax {
		maps.DeleteFunc(l.connected, func(_ uint64, p *actors.PeerInfo) bool { return p != l.self && !l.isMember(p) })
	}
	l.connected[peer.NodeID] = peer
	l.tellReplica(ctx)
}

// tellReplica sends all that the locator knows each time, because the replica's actor may have restarted.
func (l *locator) tellReplica(ctx actor.Context) {
	addresses := &membership.Snapshot{}
	for _, node := range slices.Sorted(maps.Keys(l.connected)) {
		if p := l.connected[node]; p == l.self || l.isMember(p) {
			addresses.Members = append(addresses.Members, &membership.Member{NodeId: node, DirectoryId: p.DirectoryID[:], Address: p.Address})
		}
	}
	ctx.Send(l.group, addresses)
	ctx.Send(l.group, &handover.Removed{Index: l.removedAt()})
	if l.newest.index > l.status.GetApplied() {
		ctx.Send(l.group, &raftactor.ConfirmMembers{Peers: l.newest.replicas})
	}
}

// removedAt returns an index at which the group lacks this replica, or 0. An index below the replica's commit index proves
// nothing, since the replica may have been added after it. Neither does any index while it has no state yet.
func (l *locator) removedAt() uint64 {
	latest := l.newest
	if latest.index <= l.status.GetApplied() {
		latest = report{index: l.status.GetApplied(), replicas: replicasOf(l.status)}
	}
	if len(l.status.GetVoters()) == 0 || latest.index < l.status.GetCommit() || contains(latest.replicas, l.self) {
		return 0
	}
	return latest.index
}

func (l *locator) search(ctx actor.Context) {
	s := search{l.self.Address: true}
	for _, address := range l.configured {
		l.dialConfigured(ctx, s, address)
	}
	l.dialMembers(ctx, s, l.status)
	if l.status.GetLeader() == nil {
		for _, address := range l.remembered {
			l.dial(ctx, s, address, false)
		}
	}
}

// dialConfigured dials all addresses of a name, unless it stands for one node (id@host:port).
func (l *locator) dialConfigured(ctx actor.Context, s search, name string) {
	if strings.Contains(name, "@") {
		l.dial(ctx, s, name, true)
		return
	}
	actors.Ask(ctx, l.remote, &actors.Lookup{Address: name}, askTimeout, func(res any, _ error) {
		if found, ok := res.(*actors.LookedUp); ok {
			for _, address := range found.Addresses {
				l.dial(ctx, s, address, true)
			}
		}
	})
}

// dialMembers dials the members in a status. A learner with a leader leaves out the other learners, which it doesn't need.
func (l *locator) dialMembers(ctx actor.Context, s search, status *consensus.Status) {
	members := replicasOf(status)
	if l.status.GetRole() == consensus.RoleLearner && l.status.GetLeader() != nil {
		members = status.GetVoters()
	}
	for _, p := range members {
		if p.GetNodeId() != l.self.NodeID && p.GetAddress() != "" {
			l.dial(ctx, s, p.GetAddress(), false)
		}
	}
}

// dial connects to an address, which tells both sides where the other is. It asks the node there about the group only if
// that is a member, or if the operator has configured the address.
func (l *locator) dial(ctx actor.Context, s search, address string, configured bool) {
	if asConfigured, dialed := s[address]; asConfigured || dialed && !configured || len(s) >= addressesMax {
		return
	}
	s[address] = configured
	actors.Ask(ctx, l.remote, &actors.Resolve{Address: address}, askTimeout, func(res any, _ error) {
		found, ok := res.(*actors.Resolved)
		if ok && l.isOtherNodeOfCluster(found.Peer) && (configured || l.isMember(found.Peer)) {
			l.askAboutGroup(ctx, s, found.Peer)
		}
	})
}

// askAboutGroup first asks whether this node is a member, because a removed node gets no other answer.
func (l *locator) askAboutGroup(ctx actor.Context, s search, peer *actors.PeerInfo) {
	bootstrap := actor.NewPID(peer.Address, actors.NameBootstrap)
	actors.AskClass(actors.Control, ctx, bootstrap, &joining.ConfirmMember{NodeId: l.self.NodeID}, askTimeout, func(res any, _ error) {
		answer, ok := res.(*joining.MemberConfirmed)
		if !ok {
			return
		}
		if !answer.GetMember() {
			l.noteReport(report{index: answer.GetIndex()})
			return
		}
		actors.AskClass(actors.Control, ctx, actor.NewPID(peer.Address, l.group.GetId()), &consensus.GetStatus{}, askTimeout, func(res any, _ error) {
			if status, _ := res.(*consensus.Status); len(status.GetVoters()) > 0 {
				l.noteReport(report{index: status.GetApplied(), replicas: replicasOf(status)})
				l.dialMembers(ctx, s, status)
			}
		})
	})
}

// noteReport keeps the report with the highest index.
func (l *locator) noteReport(r report) {
	if r.index >= l.newest.index {
		l.newest = r
	}
}

func (l *locator) isMember(peer *actors.PeerInfo) bool {
	return contains(l.status.GetVoters(), peer) || contains(l.status.GetLearners(), peer) || contains(l.newest.replicas, peer)
}

func replicasOf(s *consensus.Status) []*consensus.Peer {
	return slices.Concat(s.GetVoters(), s.GetLearners())
}

func contains(replicas []*consensus.Peer, peer *actors.PeerInfo) bool {
	replica := peer.Replica()
	return slices.ContainsFunc(replicas, func(p *consensus.Peer) bool { return p.GetReplica() == replica && p.GetNodeId() == peer.NodeID })
}
