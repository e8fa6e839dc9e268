package node

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/checkup"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
)

// GetDiagnosis asks the root actor ([actors.NameNode]) what is wrong with the cluster, also on a
// node without an admin API. The answer is the *client.Diagnosis that "rivven-node status" shows,
// without the warning about the node's certificate. It may take some seconds if nodes are down.
// Its findings may quote keys and the errors of handlers, like those for an admin.
type GetDiagnosis struct{}

// GetRedundancy asks the root actor whether all groups and topics have the replicas that they should have, which is what
// "rivven-node wait" waits for. The answer is a *client.Redundancy.
type GetRedundancy struct{}

const diagnosisTimeout = time.Minute

// spawnSurvey starts the actor that observes all groups. It starts before those that report
// problems to it.
func (r *root) spawnSurvey(ctx actor.Context) error {
	n, store := r.node, r.storage.Store
	props := survey.Props(survey.Config{
		NodeID:   n.cfg.ID,
		Meta:     n.groupPID(),
		Metadata: n.metadata(),
		Swim:     n.swimPID(),
		Remote:   r.pid(actors.NameRemote),
		Groups:   store.Groups,
		Kinds:    n.opts.kinds,
		Logs:     r.budget.watchLogs(ctx, n, r.storage).Answer,
		Metrics:  n.opts.components.ring,
		WantsTCP: n.cfg.Remote.TCP,
		Tokens:   func() uint64 { return n.state.Load().tokens.Fingerprint() },

		RefusedFiles: r.refusedFiles,
		WrongTokens:  r.wrongTokens,
		Local: func() survey.Local {
			f := n.state.Load()
			return survey.Local{
				ClusterID: f.clusterID, Generation: store.Identity().Generation,
				Joined: f.clusterID != "", Stopping: f.draining, Waits: f.waitingFor, TargetVoters: f.targetVoters,
				EnoughReplicas: enoughReplicas(r.node.Config()),
			}
		},
	})
	return r.spawn(ctx, props.Configure(actors.Named(actors.NameHealth)), nil, actors.NameHealth)
}

// spawnCheckup starts the actor that notices when this node is slower than its peers.
func (r *root) spawnCheckup(ctx actor.Context) error {
	return r.spawn(ctx, checkup.Props(r.node.cfg.ID), nil, checkup.Name)
}

func (r *root) diagnose(ctx actor.Context) {
	actors.Ask(ctx, r.pid(actors.NameHealth), &survey.GetView{}, diagnosisTimeout, func(res any, err error) {
		diagnosis := survey.Unobserved(r.node.cfg.ID, err)
		if view, ok := res.(*survey.View); ok {
			diagnosis = view.Revealing(func(string) bool { return true }).Diagnosis("")
		}
		ctx.Respond(&diagnosis)
	})
}

func (r *root) reportRedundancy(ctx actor.Context) {
	actors.Ask(ctx, r.pid(actors.NameHealth), &survey.GetView{}, diagnosisTimeout, func(res any, err error) {
		if view, ok := res.(*survey.View); ok {
			ctx.Respond(view.Redundancy())
			return
		}
		unknown := survey.Unobserved(r.node.cfg.ID, err).Findings[0].Message
		ctx.Respond(&client.Redundancy{Missing: unknown, MissingOnRunningNodes: unknown})
	})
}
