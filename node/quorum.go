package node

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
)

// lostQuorum describes a lost quorum of the node's group and the missing voters. It returns "" if enough voters are up, or if that is
// unknown.
func (h health) lostQuorum() string {
	if !h.node.opts.components.raft || !h.node.opts.components.swim {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
	defer cancel()
	status, err := h.ownStatus(ctx)
	if err != nil {
		return ""
	}
	res, err := live.Ask(ctx, h.node.system.ActorSystem, h.node.swimPID(), &membership.GetMembers{})
	known, ok := res.(*membership.Members)
	if err != nil || !ok {
		return ""
	}
	members := make(membership.View)
	members.Apply(&membership.Snapshot{Members: known.GetMembers()})
	if q := survey.QuorumOf(status.GetVoters(), members); q.Lost() {
		return q.String()
	}
	return ""
}

// quorumGrace is the delay between a membership change and the quorum check, because a starting node discovers the others one by one.
const quorumGrace = 3 * time.Second

// quorumCheck asks for a check of the quorum.
type quorumCheck struct{}

// quorumMonitor logs when the quorum is lost or regained.
type quorumMonitor struct {
	node      *Node
	log       *zap.Logger
	scheduled bool // a quorumCheck is on its way
	lost      bool // as last logged
}

func (m *quorumMonitor) schedule(ctx actor.Context) {
	if !m.scheduled && m.node.opts.components.raft {
		m.scheduled = true
		actors.EnvOf(ctx).After(quorumGrace, ctx.Self(), &quorumCheck{})
	}
}

func (m *quorumMonitor) check(ctx actor.Context, members membership.View) {
	actors.Ask(ctx, m.node.groupPID(), &consensus.GetStatus{}, healthTimeout, func(res any, err error) {
		status, err := consensus.Reply[*consensus.Status](res, err)
		if err != nil {
			return // the group logs its own failures
		}
		q := survey.QuorumOf(status.GetVoters(), members)
		switch {
		case q.Lost():
			m.log.Warn("quorum lost, writes are impossible", zap.String("group", m.node.opts.group),
				zap.Int("voters", q.Voters), zap.Int("up", q.Up()), zap.Strings("missing", q.Missing))
		case m.lost:
			m.log.Info("quorum regained", zap.String("group", m.node.opts.group), zap.Int("voters", q.Voters), zap.Int("up", q.Up()))
		}
		m.lost = q.Lost()
	})
}
