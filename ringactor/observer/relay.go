package observer

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// relayedMax bounds the relayed messages that wait in a node. A further one is lost.
const relayedMax = 4_096

// ProxyWireTypes returns the messages that a proxy accepts from other nodes.
func ProxyWireTypes() []proto.Message { return []proto.Message{&ToLeader{}} }

// relay is the part of the proxy that handles [ToLeader] for other nodes, on both hops.
type relay struct {
	cfg              ProxyConfig
	relayed, refused actors.Counter
	waiting          int
}

func newRelay(cfg ProxyConfig, metrics actors.Metrics) relay {
	return relay{
		cfg:     cfg,
		relayed: metrics.Counter("rivven_ring_relayed_total", "Messages that this node passed on to the leader of the metadata for nodes that don't reach it."),
		refused: metrics.Counter("rivven_ring_relay_refused_total", "Messages for the leader of the metadata that this node did not pass on: it knew no leader, too many waited, or they were not allowed."),
	}
}

// serve takes a message one hop further. leader is the one that this node's own replica follows.
func (r *relay) serve(ctx actor.Context, peer *actors.PeerInfo, m *ToLeader, leader *consensus.Peer) {
	switch {
	case r.waiting >= relayedMax || leader.GetNodeId() == 0:
		r.refuse(ctx, ctx.Sender())
	case m.GetFrom() != 0:
		r.deliverFromReplica(ctx, peer, m)
	case leader.GetNodeId() == r.cfg.NodeID:
		r.deliver(ctx, ctx.Sender(), peer.NodeID, m)
	default:
		r.relayed.Add(1)
		r.send(ctx, ctx.Sender(), proxyAt(leader.GetAddress()), &ToLeader{Actor: m.GetActor(), Message: m.GetMessage(), From: peer.NodeID})
	}
}

// deliverFromReplica believes only a replica of the metadata who has sent a message. A replica could
// write the consequences of the message through Raft anyway.
func (r *relay) deliverFromReplica(ctx actor.Context, peer *actors.PeerInfo, m *ToLeader) {
	sender := ctx.Sender()
	r.waiting++
	actors.Ask(ctx, r.cfg.Group, &consensus.GetStatus{}, localAskTimeout, func(res any, _ error) {
		r.waiting--
		status, _ := res.(*consensus.Status)
		if !hasReplica(status, peer.Replica()) {
			r.refuse(ctx, sender)
			return
		}
		r.deliver(ctx, sender, m.GetFrom(), m)
	})
}

// deliver gives a message to its actor on this node, as the remote would have.
func (r *relay) deliver(ctx actor.Context, sender *actor.PID, from uint64, m *ToLeader) {
	allowed := slices.ContainsFunc(r.cfg.Relayed[m.GetActor()], m.GetMessage().MessageIs)
	if !allowed {
		r.refuse(ctx, sender)
		return
	}
	message, err := consensus.Unpack(m.GetMessage())
	if err != nil {
		r.refuse(ctx, sender)
		return
	}
	origin := &actors.PeerInfo{NodeID: from, ClusterID: r.cfg.ClusterID}
	r.send(ctx, sender, ctx.ActorSystem().NewLocalPID(m.GetActor()), &actors.Inbound{Peer: origin, Message: message})
}

// send passes the answer back if there is a sender.
func (r *relay) send(ctx actor.Context, sender, to *actor.PID, message any) {
	if sender == nil {
		ctx.Send(to, message)
		return
	}
	r.waiting++
	actors.Ask(ctx, to, message, localAskTimeout, func(res any, err error) {
		if r.waiting--; err != nil {
			res = &actor.DeadLetterResponse{}
		}
		ctx.Send(sender, res)
	})
}

// refuse makes a request fail as if its connection had been lost.
func (r *relay) refuse(ctx actor.Context, sender *actor.PID) {
	r.refused.Add(1)
	if sender != nil {
		ctx.Send(sender, &actor.DeadLetterResponse{})
	}
}
