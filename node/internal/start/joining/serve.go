package joining

import (
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// serve answers other nodes. What a message says about its sender must match the sender's certificate and Hello.
func (b *bootstrap) serve(ctx actor.Context, in *actors.Inbound) {
	switch m := in.Message.(type) {
	case *Report:
		b.serveReport(ctx, in.Peer, m)
	case *Join:
		if b.requireMember(ctx) && b.requireSender(ctx, in.Peer, m.GetCandidate()) {
			b.requireNewest(ctx, in.Peer, func() { b.serveJoin(ctx, in.Peer, m) })
		}
	case *ConfirmMember:
		b.memberList.serveConfirmMember(ctx, m)
	}
}

func (b *bootstrap) serveReport(ctx actor.Context, peer *actors.PeerInfo, r *Report) {
	if b.id.ClusterID != "" {
		ctx.Respond(&Initialised{ClusterId: b.id.ClusterID, Configuration: b.configuration})
		return
	}
	b.learnAddresses(ctx, peer, r)
	ctx.Respond(b.ownReport(ctx))
}

func (b *bootstrap) requireMember(ctx actor.Context) bool {
	if !b.ready {
		ctx.Respond(&JoinRefused{Message: "this node does not belong to a cluster yet", Temporary: true})
	}
	return b.ready
}

func (b *bootstrap) requireSender(ctx actor.Context, peer *actors.PeerInfo, c *Candidate) bool {
	err := c.check()
	if err == nil && (c.GetNodeId() != peer.NodeID || c.directory() != peer.DirectoryID || c.GetAddress() != peer.Address) {
		err = fmt.Errorf("candidate is node %d at %s, its connection is %s", c.GetNodeId(), c.GetAddress(), peer)
	}
	if err != nil {
		b.refuseJoin(ctx, peer, &JoinRefused{Message: err.Error()})
	}
	return err == nil
}

// serveJoin adds the candidate as a learner, or as an observer if there are enough replicas. If its replica is a member already, only the answer is sent again.
func (b *bootstrap) serveJoin(ctx actor.Context, peer *actors.PeerInfo, m *Join) {
	c := m.GetCandidate()
	b.askStatus(ctx, func(status *consensus.Status) {
		members := slices.Concat(status.GetVoters(), status.GetLearners())
		if m.GetClient() {
			b.addClient(ctx, peer, m, members)
			return
		}
		if hasReplica(members, c.peer().GetReplica()) {
			b.admit(ctx, c, members, status.GetCommit(), nil)
			return
		}
		old := predecessors(members, c)
		if len(old) == 0 && countNodes(members) >= b.cfg.MaxReplicas {
			b.addObserver(ctx, peer, m, members)
			return
		}
		b.unlessAnyAlive(ctx, old, func() { b.addLearner(ctx, peer, c) })
	})
}

func countNodes(replicas []*consensus.Peer) int {
	nodes := make(map[uint64]struct{}, len(replicas))
	for _, p := range replicas {
		nodes[p.GetNodeId()] = struct{}{}
	}
	return len(nodes)
}

// refuseJoin sends the reason to the candidate, which logs it, and logs it here at most once per logInterval.
func (b *bootstrap) refuseJoin(ctx actor.Context, peer *actors.PeerInfo, why *JoinRefused) {
	if count := b.refusalLog.Add(actors.EnvOf(ctx).Boot(), logInterval); count > 0 {
		b.log.Warn("join refused", zap.Stringer("peer", peer), zap.String("reason", why.GetMessage()))
	}
	ctx.Respond(why)
}

// admit tells the candidate that it is a member. This node accepts its messages immediately, even if the local replica has not applied
// the change yet.
func (b *bootstrap) admit(ctx actor.Context, c *Candidate, members []*consensus.Peer, index uint64, observed []string) {
	b.memberList.addConfirmed(ctx, c.GetNodeId(), index)
	b.saveMembers(members)
	joined := &Joined{ClusterId: b.id.ClusterID, Configuration: b.configuration, ObservedReplicas: observed}
	for _, p := range members {
		joined.Members = append(joined.Members, p.GetNodeId())
	}
	ctx.Respond(joined)
}

// predecessors returns the replicas of the candidate's node id that belong to other data directories.
func predecessors(members []*consensus.Peer, c *Candidate) []*consensus.Peer {
	var out []*consensus.Peer
	for _, p := range members {
		if p.GetNodeId() == c.GetNodeId() && p.GetReplica() != c.peer().GetReplica() {
			out = append(out, p)
		}
	}
	return out
}

// unlessAnyAlive calls then if none of the replicas answers. Two running nodes with one node id are a configuration error.
func (b *bootstrap) unlessAnyAlive(ctx actor.Context, old []*consensus.Peer, then func()) {
	if len(old) == 0 {
		then()
		return
	}
	p := old[0]
	actors.Ask(ctx, b.cfg.Remote, &actors.Resolve{Address: p.GetAddress()}, askTimeout, func(res any, err error) {
		resolved, _ := res.(*actors.Resolved)
		if err == nil && resolved != nil && resolved.Peer != nil && resolved.Peer.Replica() == p.GetReplica() {
			ctx.Respond(&JoinRefused{Message: fmt.Sprintf("node id %d is in use at %s by another data directory: stop that node, or choose another id", p.GetNodeId(), p.GetAddress()), Temporary: true})
			return
		}
		b.unlessAnyAlive(ctx, old[1:], then)
	})
}

func (b *bootstrap) askStatus(ctx actor.Context, then func(*consensus.Status)) {
	actors.Ask(ctx, b.cfg.Group, &consensus.GetStatus{}, askTimeout, func(res any, err error) {
		status, err := consensus.Reply[*consensus.Status](res, err)
		if err != nil {
			ctx.Respond(&JoinRefused{Message: "the metadata group does not answer here: " + err.Error(), Temporary: true})
			return
		}
		then(status)
	})
}

func (b *bootstrap) addLearner(ctx actor.Context, peer *actors.PeerInfo, c *Candidate) {
	add := &consensus.ChangeMembership{
		Changes: []*consensus.Change{{Kind: consensus.ChangeAddLearner, Peer: c.peer()}}, MaxNodes: uint32(b.cfg.MaxReplicas), //nolint:gosec // at most 64
	}
	actors.Ask(ctx, b.cfg.Group, add, joinTimeout-askTimeout, func(res any, err error) {
		changed, err := consensus.Reply[*consensus.MembershipChanged](res, err)
		if err != nil {
			b.refuseJoin(ctx, peer, &JoinRefused{Message: "membership change: " + err.Error(), Temporary: true})
			return
		}
		b.admit(ctx, c, slices.Concat(changed.GetVoters(), changed.GetLearners()), changed.GetIndex(), nil)
	})
}
