package router

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// silenceMax is how long a leader may send no message, while it has requests, before the replicas are asked for another leader.
	silenceMax   = 200 * time.Millisecond
	searchRounds = 8
	probeTimeout = time.Second
)

// searchPauses are the pauses between two rounds of questions. They double every searchRounds rounds, so that an election is noticed soon and a partition without
// a majority costs little.
var searchPauses = backoff.Policy{Min: 50 * time.Millisecond, Max: 2 * time.Second}

// resendAfter is how long the oldest request waits for the answer of a server that is alive before all are sent again, in case a message was lost. It doubles each
// time, because the server may only be slow.
var resendAfter = backoff.Policy{Min: 500 * time.Millisecond, Max: 8 * time.Second}

// leaderSearch asks the servers of all replicas who leads. The one that is elected later reports it.
type leaderSearch struct {
	check  *leaderCheck // the timer, nil while none runs
	rounds int          // since a leader was found
	asked  []uint64     // nodes that have not answered yet
}

// leaderCheck is a timer that runs while a partition has requests.
type leaderCheck struct{ partition *partitionRoute }

func (p *partitionRoute) scheduleCheck(ctx actor.Context) {
	if p.search.check != nil {
		return
	}
	pause := silenceMax
	switch {
	case p.search.rounds > 0:
		pause = searchPauses.At(p.search.rounds / searchRounds)
	case p.next > 0:
		pause = max(silenceMax-p.silence(), searchPauses.Min)
	}
	pause += time.Duration(p.r.rand.Int64N(int64(pause) / 8))
	p.search.check = &leaderCheck{p}
	p.r.env.After(pause, ctx.Self(), p.search.check)
}

// onCheck looks whether the leader is alive, and sends the requests again if their answers are overdue.
func (p *partitionRoute) onCheck(ctx actor.Context, m *leaderCheck) {
	if m != p.search.check {
		return
	}
	p.search.check = nil
	if len(p.open) == 0 {
		p.search.rounds = 0
		return
	}
	if p.leader == nil || p.silence() >= silenceMax {
		p.findLeader(ctx)
	} else {
		p.resendOverdue(ctx)
	}
	p.scheduleCheck(ctx)
}

// silence returns for how long the leader has had requests and sent no message.
func (p *partitionRoute) silence() time.Duration {
	return p.r.env.Boot() - max(p.heard, p.open[0].sentAt)
}

// onLeaderAlive is called when the leader's server has answered anything.
func (p *partitionRoute) onLeaderAlive(ctx actor.Context) {
	p.heard = p.r.env.Boot()
	if p.search.rounds > 0 {
		p.search.rounds = 0
		p.r.scheduleSend(ctx, p)
	}
}

// resendOverdue begins a new stream if the leader is alive and has not answered the oldest request for long.
// It waits while the line moves, because a request whose answer is on its way would have to queue a second time.
func (p *partitionRoute) resendOverdue(ctx actor.Context) {
	now := p.r.env.Boot()
	if len(p.open) > 0 && p.next > 0 && now-p.open[0].sentAt >= p.resendAfter && now-p.moved >= silenceMax {
		p.resendAfter = resendAfter.After(p.resendAfter)
		p.connect(ctx, p.leader, p.term)
	}
}

// findLeader sends an empty message of term 0 to the server of each replica. Every server answers it with a Redirect.
func (p *partitionRoute) findLeader(ctx actor.Context) {
	p.search.rounds++
	for _, replica := range p.kind.replicas(p.index) {
		p.probe(ctx, replica.GetNodeId())
	}
}

func (p *partitionRoute) probe(ctx actor.Context, node uint64) {
	if slices.Contains(p.search.asked, node) {
		return
	}
	id := actors.DurablePrefix + p.group
	server := ctx.ActorSystem().NewLocalPID(id)
	if node != p.r.cfg.NodeID {
		address := p.r.table.Node(node).GetAddress()
		if address == "" {
			return
		}
		server = actor.NewPID(address, id)
	}
	p.search.asked = append(p.search.asked, node)
	actors.Ask(ctx, server, &protocol.Requests{Incarnation: p.r.cfg.Incarnation}, probeTimeout, func(res any, _ error) {
		p.search.asked = slices.DeleteFunc(p.search.asked, func(n uint64) bool { return n == node })
		if answer, ok := res.(*protocol.Redirect); ok && p.r.groups[p.group] == p {
			p.onProbed(ctx, node, answer.GetTerm(), answer.GetLeader())
		}
	})
}

// onProbed compares what a replica says with what is known. While the old leader is silent, the others name it until they have elected another one, so they are believed only
// about a higher term.
func (p *partitionRoute) onProbed(ctx actor.Context, node, term uint64, leader *consensus.Peer) {
	saysItself := leader.GetNodeId() == node
	switch {
	case leader == nil:
	case !saysItself && term > p.term:
		p.protocol.onHearsay(ctx, node, term, leader)
	case term > p.term, p.leader == nil && term == p.term && saysItself:
		p.connect(ctx, leader, term)
	case !saysItself && term == p.term:
		p.probeThrough(ctx, node, leader.GetNodeId())
	case term == p.term && p.relay.via != 0:
		p.relay.via = 0
		p.connect(ctx, leader, term)
	case term == p.term:
		p.onLeaderAlive(ctx)
		p.resendOverdue(ctx)
	}
}
