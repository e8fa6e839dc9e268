package coordinator

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// grantNotices tells the node of a waiter that its claim is granted. That node's own replica would
// tell it later, because a busy leader defers appends and commit indexes until the next entry, for
// which the whole queue of the lock would then wait. A notice that is lost costs only that time.
type grantNotices struct {
	*coordinator
	// wanted has the addresses of nodes by ticket, for claims that wait in this node's state.
	wanted map[uint64]string
}

// request asks the leader for a notice.
func (g *grantNotices) request(ctx actor.Context, lock string, ticket uint64) {
	if address := g.leader.GetAddress(); address != "" && !g.leads() {
		actors.Send(actors.Default, ctx, actor.NewPID(address, Name), &AwaitGrant{Lock: lock, Ticket: ticket})
	}
}

func (g *grantNotices) onRequest(ctx actor.Context, from *actors.PeerInfo, m *AwaitGrant) {
	if claim := g.state.Claim(m.GetLock(), m.GetTicket()); claim != nil && g.leads() {
		g.wanted[claim.GetTicket()] = from.Address
		if claim.GetToken() != 0 {
			g.send(ctx, claim)
		}
	}
}

func (g *grantNotices) send(ctx actor.Context, claim *metadata.Claim) {
	if address, ok := g.wanted[claim.GetTicket()]; ok {
		delete(g.wanted, claim.GetTicket())
		actors.Send(actors.Default, ctx, actor.NewPID(address, Name), &Granted{Ticket: claim.GetTicket(), Token: claim.GetToken()})
	}
}

func (g *grantNotices) onApplied(ctx actor.Context, changes metadata.Changes) {
	for _, claim := range changes.Removed {
		delete(g.wanted, claim.GetTicket())
	}
	for _, claim := range changes.Granted {
		g.send(ctx, claim)
	}
}

func (g *grantNotices) onNotice(ctx actor.Context, from *actors.PeerInfo, m *Granted) {
	if from.NodeID == g.leader.GetNodeId() {
		g.locks.granted(ctx, m.GetTicket(), m.GetToken())
	}
}
