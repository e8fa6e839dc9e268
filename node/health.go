package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

const (
	healthTimeout = 2 * time.Second
	catchUpTime   = 200 * time.Millisecond
	// hangsForGood is after how long a restart is the best cure for a partition's server that hangs.
	hangsForGood = 3 * vitals.Patience
)

// health answers the health checks of a node.
type health struct{ node *Node }

// checkLive asks each long-running actor for an answer. A lost quorum does not make it fail, because restarting the node would not
// help.
func (h health) checkLive() error {
	select {
	case <-h.node.done:
		return errors.New("the node has stopped: see its log") // the cause may quote a panic of the app
	default:
	}
	if h.node.state.Load().draining {
		return nil // the actors are stopping
	}
	ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
	defer cancel()
	for _, loop := range h.livenessChecks() {
		if _, err := live.Ask(ctx, h.node.system.ActorSystem, h.node.system.NewLocalPID(loop.name), loop.message); err != nil {
			return fmt.Errorf("actor %s does not answer: %w", loop.name, err)
		}
	}
	return h.checkServers(hangsForGood)
}

// checkServers fails if the server of a partition has been handling one message for a time.
func (h health) checkServers(limit time.Duration) error {
	system := h.node.system
	for _, group := range vitals.PulsesOf(system.ActorSystem).Hanging(limit, system.Env().Boot()) {
		if _, runs := system.ProcessRegistry.GetLocal(actors.RaftName(group)); runs { // otherwise the node has given the server up
			return fmt.Errorf("the server of group %s has been hanging for over %v", group, limit)
		}
	}
	return nil
}

type livenessCheck struct {
	name    string
	message any
}

func (h health) livenessChecks() []livenessCheck {
	loops := []livenessCheck{{actors.NameStore, &logstore.Open{Group: h.node.opts.group}}}
	select {
	case <-h.node.ready:
	default:
		return loops
	}
	if h.node.opts.components.raft {
		loops = append(loops, livenessCheck{actors.RaftName(h.node.opts.group), &consensus.GetStatus{}})
	}
	if h.node.opts.components.swim {
		loops = append(loops, livenessCheck{actors.NameSwim, &membership.GetMembers{}})
	}
	if h.node.opts.components.ring {
		loops = append(loops, livenessCheck{actors.NameRing, &nodeview.CountLed{}})
	}
	return loops
}

// readyConditions returns the conditions that the node must satisfy to receive traffic.
func (h health) readyConditions() []client.Condition {
	f := h.node.state.Load()
	conditions := []client.Condition{
		{Name: "draining", OK: !f.draining, Detail: detail(f.draining, "the node is about to stop")},
		{Name: "joined", OK: f.clusterID != "", Detail: detail(f.clusterID == "", f.waitReason())},
	}
	if f.clusterID == "" || !h.node.opts.components.raft {
		return conditions
	}
	ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
	defer cancel()
	status, err := h.ownStatus(ctx)
	if err != nil {
		return append(conditions, client.Condition{Name: "metadata", Detail: err.Error()})
	}
	leaderless, behind := "", "unknown without a leader"
	if status.GetLeader() == nil {
		leaderless = cmp.Or(h.lostQuorum(), "no leader is known")
	} else {
		behind = h.waitUntilCaughtUp(ctx, status)
	}
	conditions = append(conditions,
		client.Condition{Name: "leader", OK: leaderless == "", Detail: leaderless},
		client.Condition{Name: "caught_up", OK: behind == "", Detail: behind},
		client.Condition{Name: "healthy", OK: status.GetHalted() == "", Detail: survey.PublicReason(h.node.opts.group, status.GetHalted())})
	if !h.node.opts.components.ring || leaderless != "" || behind != "" || f.draining {
		return conditions
	}
	missing := h.missingReplicas(ctx)
	return append(conditions, client.Condition{Name: "replicas", OK: missing == "", Detail: missing})
}

// missingReplicas says why the node's replicas don't let it be ready, or returns "".
func (h health) missingReplicas(ctx context.Context) string {
	if err := h.checkServers(vitals.Patience); err != nil {
		return err.Error()
	}
	system := h.node.system
	res, err := live.Ask(ctx, system.ActorSystem, system.NewLocalPID(actors.NameHealth), &survey.GetReadiness{})
	if readiness, ok := res.(*survey.Readiness); ok {
		return readiness.Missing
	}
	return fmt.Sprintf("unknown, because not all replicas have answered yet: %v", err)
}

// localState returns what the diagnosis needs to know from the node itself.
func (h health) localState() admin.LocalState {
	f := h.node.state.Load()
	return admin.LocalState{Stopping: f.draining, Waits: f.waitingFor, Certificate: h.node.certificateWarning(h.node.system.Env().Now())}
}

func (h health) ownStatus(ctx context.Context) (*consensus.Status, error) {
	return consensus.Reply[*consensus.Status](live.Ask(ctx, h.node.system.ActorSystem, h.node.groupPID(), &consensus.GetStatus{}))
}

// waitUntilCaughtUp waits up to catchUpTime until this replica has applied what the leader has committed now. It returns "" then, and
// otherwise what is missing. Under load a follower is always a few entries behind.
func (h health) waitUntilCaughtUp(ctx context.Context, status *consensus.Status) string {
	commit := status.GetCommit()
	if status.GetRole() != consensus.RoleLeader {
		leader := status.GetLeader()
		theirs, err := consensus.Reply[*consensus.Status](
			live.Ask(ctx, h.node.system.ActorSystem, actor.NewPID(leader.GetAddress(), h.node.groupPID().GetId()), &consensus.GetStatus{}))
		switch {
		case err != nil:
			return fmt.Sprintf("unknown, because the leader, node %d at %s, does not answer: %v", leader.GetNodeId(), leader.GetAddress(), err)
		case theirs.GetRole() != consensus.RoleLeader:
			return fmt.Sprintf("unknown, because node %d no longer leads", leader.GetNodeId())
		}
		commit = theirs.GetCommit()
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	for status.GetApplied() < commit {
		if live.Sleep(ctx, nil, catchUpTime/20) != nil {
			return fmt.Sprintf("applied %d of %d entries that are committed", status.GetApplied(), commit)
		}
		if next, err := h.ownStatus(ctx); err == nil {
			status = next
		}
	}
	return ""
}

func detail(shown bool, text string) string {
	if !shown {
		return ""
	}
	return text
}
