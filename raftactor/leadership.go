package raftactor

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
)

// leadership transfers this replica's leadership to another voter.
type leadership struct {
	*groupState
	forwarder *forwarder

	transfer *pendingTransfer
	address  string // of the leader, as subscribers know it
}

// pendingTransfer waits until another leader is known.
type pendingTransfer struct {
	from     *actor.PID // nil: this replica decided it itself
	to       uint64
	deadline uint64 // in ticks
	sent     bool   // the other replica was told to campaign
}

// transferTo begins a transfer. If askFirst isn't nil, it leaves that to this actor: see [handover.Yield].
func (l *leadership) transferTo(ctx actor.Context, r request, m *consensus.TransferLeadership, askFirst *actor.PID) {
	if !l.isLeader() {
		l.forwarder.forward(ctx, r, m.GetForwarded(), &consensus.TransferLeadership{ToReplica: m.GetToReplica(), Forwarded: true}, nil)
		return
	}
	if l.transfer != nil {
		l.fail(ctx, r.from, consensus.CodeBusy, "leadership is being transferred to replica %d", l.transfer.to)
		return
	}
	to := m.GetToReplica()
	if to == 0 {
		to = l.mostCaughtUp()
	}
	if to == l.cfg.Replica {
		l.reply(ctx, r.from, &consensus.LeadershipTransferred{Leader: l.peer(to), Term: l.view.Term})
		return
	}
	if !l.config.Voter(to) {
		l.fail(ctx, r.from, consensus.CodeInvalid, "replica %d is not a voter, so it can't lead", to)
		return
	}
	if askFirst != nil {
		ctx.Send(askFirst, &handover.Yield{ToReplica: to, Caller: r.from})
		return
	}
	l.begin(r.from, to)
	l.scheduleFlush(ctx)
}

func (l *leadership) begin(from *actor.PID, to uint64) {
	l.transfer = &pendingTransfer{from: from, to: to, deadline: l.ticks + 2*uint64(l.cfg.electionTicks())}
	l.node.TransferLeader(to)
}

// mostCaughtUp returns the other voter with the longest log, and of equal ones that with the lowest id; 0 if there is no other voter. Voters that
// were heard since the last quorum check come first. Right after such a check there is none, because it forgets who was heard.
func (l *leadership) mostCaughtUp() uint64 {
	var best uint64
	var active bool
	var match uint64
	progress := l.node.Status().Progress
	for _, id := range l.config.Voters() {
		pr, ok := progress[id]
		if !ok || id == l.cfg.Replica {
			continue
		}
		if better := pr.RecentActive && !active || pr.RecentActive == active && pr.Match > match; best == 0 || better {
			best, active, match = id, pr.RecentActive, pr.Match
		}
	}
	return best
}

// completeTransfer answers the client once another replica leads.
func (l *leadership) completeTransfer(ctx actor.Context) {
	if l.transfer == nil || l.lead.leader == raft.None || l.lead.leader == l.cfg.Replica {
		return
	}
	l.reply(ctx, l.transfer.from, &consensus.LeadershipTransferred{Leader: l.leaderPeer(), Term: l.lead.term})
	l.transfer = nil
}

func (l *leadership) expireTransfer(ctx actor.Context) {
	if l.transfer == nil || l.ticks < l.transfer.deadline {
		return
	}
	if t := l.transfer; t.sent {
		l.fail(ctx, t.from, consensus.CodeUnknownOutcome, "replica %d was told to lead and did not take over in time, it may still do so", t.to)
	} else {
		l.fail(ctx, t.from, consensus.CodeDropped, "replica %d was not caught up in time to take over leadership", t.to)
	}
	l.transfer = nil
}

func (l *leadership) abandonTransfer(ctx actor.Context) {
	if l.transfer != nil {
		l.fail(ctx, l.transfer.from, consensus.CodeUnknownOutcome, "this replica stopped during the transfer")
		l.transfer = nil
	}
}

// publishNewAddress repeats the leader's event for those who follow the state, if the membership has announced another
// address for it after its election.
func (l *leadership) publishNewAddress(ctx actor.Context) {
	if len(l.events.ofState) == 0 || l.lead.leader == raft.None || l.lead.leader == l.cfg.Replica {
		return
	}
	if address := l.peers.Address(l.lead.leader); address != l.address {
		l.address = address
		l.events.publish(ctx, l.leaderChanged())
	}
}

// publishNoLeader tells subscribers that this replica knows no leader at the moment.
func (l *leadership) publishNoLeader(ctx actor.Context) {
	if l.lead.leader != raft.None {
		l.lead.leader = raft.None
		l.meter.Leader.Set(0)
		l.events.publishLeader(ctx, l.leaderChanged())
	}
}
