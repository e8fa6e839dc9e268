package raftactor

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/outbox"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/peers"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// network sends Raft messages to other replicas.
type network struct {
	*groupState
	reads      *reads
	leadership *leadership
	quiescence *quiescence
	programs   *programs

	replicas map[uint64]*actor.PID // the group's actors on other nodes, as they were addressed last
	coalesce bool                  // heartbeats go through the timer, which coalesces those of all groups
}

// withInstances addresses messages to the current instances of their receivers. Responses may have to wait for the disk, and another instance must not get
// them.
func (n *network) withInstances(messages []*raftpb.Message) []outbox.Message {
	if len(messages) == 0 {
		return nil
	}
	out := make([]outbox.Message, 0, len(messages))
	for _, m := range messages {
		out = append(out, outbox.Message{Message: m, Instance: n.peers.Instance(m.GetTo())})
	}
	return out
}

// send combines the messages to each replica and class into as few Steps as possible.
func (n *network) send(ctx actor.Context, out []outbox.Message) {
	outbox.Pack(n.cfg.Replica, out, func(to, instance uint64, class actors.Class, messages []*raftpb.Message) {
		step := &wire.Step{Instance: n.instance, ToInstance: instance, Messages: messages}
		for _, m := range messages {
			n.noteSent(m)
		}
		if class == actors.Control {
			if index, digest, ok := n.digests.Due(to, n.env.Boot()); ok {
				step.State = &wire.StateDigest{Index: index, Digest: digest}
			}
		}
		if n.coalesce && !slices.ContainsFunc(step.Messages, func(m *raftpb.Message) bool { return !idleTraffic(m) }) {
			n.sendHeartbeat(ctx, to, step)
			return
		}
		n.sendStep(ctx, to, class, step)
	})
}

// noteSent remembers what the guard, elections and the answers to clients need to know about sent messages.
func (n *network) noteSent(m *raftpb.Message) {
	switch {
	case m.GetType() == raftpb.MsgHeartbeat:
		n.view.ReadsSent = max(n.view.ReadsSent, readPosition(m))
	case m.GetType() == raftpb.MsgPreVoteResp && m.GetReject():
		n.neededUntil = n.ticks + uint64(neededTimeouts*n.cfg.electionTicks())
	case m.GetType() == raftpb.MsgReadIndexResp:
		n.reads.peerReadAnswered()
	case m.GetType() == raftpb.MsgTimeoutNow:
		n.transferTerm = m.GetTerm() + 1
		if n.leadership.transfer != nil {
			n.leadership.transfer.sent = true
		}
	}
}

func (n *network) sendStep(ctx actor.Context, to uint64, class actors.Class, step *wire.Step) {
	if len(step.Messages) == 0 && !step.Unquiesce && step.Quiesce == nil && step.Survey == nil && step.Committed == nil && step.Programs == nil {
		return
	}
	pid := n.replica(to)
	if pid == nil {
		n.meter.NoRoute.Add(uint64(len(step.Messages)))
		return
	}
	n.budget.announce(step, to)
	n.programs.announce(step, to)
	actors.SendEnvelope(class, ctx, pid, n.traces.Envelope(step))
}

// replica returns the group's actor on a replica's node, nil if its address is unknown.
func (n *network) replica(id uint64) *actor.PID {
	if pid := n.replicas[id]; pid != nil && pid.GetAddress() == n.peers.Address(id) {
		return pid
	}
	pid := n.pid(id, actors.RaftName(n.cfg.Group))
	if n.replicas == nil || len(n.replicas) == peers.Max {
		n.replicas = make(map[uint64]*actor.PID)
	}
	n.replicas[id] = pid
	return pid
}

// sendHeartbeat sends a heartbeat, its response, or the message that quiesces a follower. If several groups of this node are active, it goes together
// with theirs.
func (n *network) sendHeartbeat(ctx actor.Context, to uint64, step *wire.Step) {
	address := n.peers.Address(to)
	if !n.coalesce || address == "" {
		n.sendStep(ctx, to, actors.Control, step)
		return
	}
	if len(step.Messages) > 0 || step.Quiesce != nil {
		n.budget.announce(step, to)
		n.programs.announce(step, to)
		ctx.Send(n.cfg.Ticks, &ticker.Heartbeat{To: address, Step: &wire.GroupStep{Group: n.cfg.Group, Step: step}})
	}
}

// silence returns how long ago a replica was last heard, negative if it never was.
func (n *network) silence(replica uint64) time.Duration {
	at, ok := n.peers.LastHeard(replica)
	switch {
	case replica == n.cfg.Replica || n.quiescence.quiesced:
		return 0
	case !ok:
		return -time.Millisecond
	}
	return n.env.Boot() - at
}
