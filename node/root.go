package node

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localsecret"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkalink"
	"github.com/hupe1980/rivven-cluster/node/internal/repair"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/node/internal/start/swimwiring"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor/observer"
)

// root is the supervisor of all actors of a node. It starts and stops them in order.
type root struct {
	actor.SupervisorStrategy

	node             *Node
	log              *zap.Logger
	storage          Storage
	identity         logstore.Identity
	remote           *remote.Remote
	certificates     *certs.Source
	http             *httpServers
	leaveIssuers     func()               // nil without listeners for clients
	kafka            kafkalink.Server     // nil unless it is configured
	tokens           *access.Tokens       // nil without listeners for clients
	localSecrets     *localsecret.Secrets // nil with a token file
	withdrawSecret   func()               // nil unless one is published
	audit            *access.Audit        // may be nil
	history          *events.History      // for the admin API; nil without it
	members          membership.View
	generations      *joining.Generations // generations of the peers' data directories
	fixedLevel       atomic.Uint32        // the feature level below which the cluster can't go back, or 0
	refusals, loads  *eventstream.Subscription
	clusterMembers   *actors.Members // nodes whose messages are accepted; nil without a Raft group: then every node with a certificate is accepted
	drainingNodes    actors.Members  // as the metadata says
	observedReplicas []string        // addresses of replicas of the metadata if this node has none
	knownMembers     []string        // seeds of the membership if none are configured
	replacing        map[string]bool // actors that must stop before the replica replaces the observer, or the other way round
	quorum           quorumMonitor
	budget           budgetMonitor
	crashes          crashMonitor
	spawned          bool // the actors that need a cluster were started
	draining         bool
	drainer          drainer
	wiper            *actor.PID // nil until it is needed
}

func newRoot(n *Node) *root {
	r := &root{SupervisorStrategy: wiring.Supervision(n.cfg.ID, n.fail), node: n}
	r.drainer.root = r
	return r
}

func (r *root) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		r.start(ctx)
	case *joining.Waiting:
		r.publish(func(f *nodeState) { f.waitingFor = m.For })
	case *joining.Ready:
		if r.spawned {
			r.replaceGroup(ctx, m.ObservedReplicas)
			return
		}
		r.onReady(ctx, m)
	case *observer.Promoted:
		r.replaceGroup(ctx, nil)
	case *Drain:
		r.drainer.begin(ctx, m.Timeout)
	case *requestsDone:
		r.drainer.finishRequests(ctx)
	case *attemptsCheck:
		r.drainer.finishAttempts(ctx)
	case *flushCheck:
		r.drainer.checkFlush(ctx, m)
	case *quorumCheck:
		r.quorum.scheduled = false
		if !r.draining {
			r.quorum.check(ctx, r.members)
		}
	case *budgetCheck:
		r.budget.check(ctx)
	case *crashTick:
		r.crashes.tick(ctx, r.ownMember())
	case *handOverCheck:
		r.drainer.checkHandOver(ctx, m)
	case *stopOverdue:
		r.drainer.onStopOverdue(ctx)
	case *ReadBackup:
		ctx.Forward(r.pid(backup.Name))
	case *Repair:
		ctx.Forward(r.pid(repair.Name))
	case *wiping.News:
		r.tellWiper(ctx)
	case *GetRedundancy:
		r.reportRedundancy(ctx)
	case *GetDiagnosis:
		r.diagnose(ctx)
	case *Get:
		ctx.Respond(r.node)
	case *actor.Terminated:
		r.onReplaced(ctx, m.Who.GetId())
		delete(r.drainer.stopping, m.Who.GetId())
		r.drainer.stopRemote(ctx)
	case *actor.Stopping:
		r.drainer.onRootStopping(ctx)
		r.stopGroups(ctx)
	case *actor.Stopped:
		r.close()
	default:
		r.onMembershipEvent(ctx, m)
	}
}

// start opens the storage, the remote and the admin API. An error stops the node, because an operator has to solve it.
func (r *root) start(ctx actor.Context) {
	n := r.node
	if n.system == nil {
		n.install(ctx.ActorSystem())
	}
	if r.log != nil { // protoactor has restarted the actor of Start
		n.fail(fmt.Errorf("the root actor of node %d has panicked: start a new node", n.cfg.ID))
		return
	}
	r.log = n.system.Log().Named("node")
	r.quorum = quorumMonitor{node: n, log: r.log}
	r.members = make(membership.View)
	nodeview.RosterOf(n.System()).Clear()
	n.early.Hold(n.system.Metrics(), r.lateActors()...)
	r.loads = n.system.EventStream.Subscribe(func(event any) {
		switch event := event.(type) {
		case nodeview.Loaded: // the partition manager would refuse requests before
			n.early.Release(actors.NameRing)
		case nodeview.LevelFixed:
			r.fixLevel(event.Level)
		}
	})
	if err := r.open(ctx); err != nil {
		n.setErr(fmt.Errorf("start node %d: %w", n.cfg.ID, err))
		if ctx.Parent() != nil { // nobody has the Node, so nobody can ask for its error
			r.log.Error("node not started", zap.Error(err))
		}
		ctx.Stop(ctx.Self())
		return
	}
	close(n.started)
	if n.opts.started != nil {
		n.opts.started(n)
	}
}

// lateActors returns the ids of the actors whose PIDs the node hands out, and which only onReady spawns.
func (r *root) lateActors() (ids []string) {
	run := r.node.opts.components
	if run.swim {
		ids = append(ids, actors.NameSwim)
	}
	if run.raft {
		ids = append(ids, actors.RaftName(r.node.opts.group))
	}
	if run.ring {
		ids = append(ids, actors.NameRing)
	}
	return ids
}

// open builds the first half of the supervision tree: all that runs before the node belongs to a cluster. Bootstrap then
// forms or joins one, and onReady builds the second half.
func (r *root) open(ctx actor.Context) error {
	for _, step := range []func(actor.Context) error{
		// Opening the data directory changes it, so a node that has to go back to its old program must know that first.
		r.checkCluster,
		// The data directory has the identity with which the remote introduces this node.
		r.openStorage,
		// No actor may run before the remote has set the system's address, which protoactor reads without a lock.
		r.startRemote,

		// Later actors look these up as they start: the supervisor of on-demand actors, the actor to which they
		// report problems, and the guard against code that crashes the process.
		lifetime.Begin,
		r.spawnSurvey,
		r.openCrashNotes,

		// The Raft logs, their snapshots and their timer. The backups read them.
		r.spawnStorage,
		r.spawnBackup,
		// The router keeps an app's first requests until the node has joined.
		r.spawnRouter,

		// The listeners come last, after their tokens and certificates. They open before the join, so that a port that is
		// taken stops the start, and so that an operator can ask why the node waits.
		r.openAccess,
		r.openKafkaCertificate,
		r.startHTTPServers,
		r.startKafka,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if r.node.opts.components.raft {
		if err := r.spawnBootstrap(ctx); err != nil {
			return err
		}
	} else {
		ctx.Send(ctx.Self(), &joining.Ready{ClusterID: r.identity.ClusterID})
	}
	for _, warning := range r.node.cfg.Warnings() {
		r.log.Warn(warning)
	}
	return nil
}

// onReady builds the second half of the supervision tree: the actors that need a cluster. Each comes after those that it uses.
func (r *root) onReady(ctx actor.Context, m *joining.Ready) {
	r.identity = r.storage.Store.Identity() // the join may have raised the generation
	r.identity.ClusterID, r.observedReplicas = m.ClusterID, m.ObservedReplicas
	if r.node.opts.components.ring {
		ctx.Send(r.pid(actors.NameRouter), &actors.SetGeneration{Generation: r.identity.Generation})
	}
	r.knownMembers = m.KnownMembers
	run := r.node.opts.components
	hasMetadata := run.raft && run.ring
	for _, step := range []struct {
		runs  bool
		spawn func(actor.Context) error
	}{
		// The membership tells the Raft groups where their peers are.
		{run.swim, r.spawnSwim},
		// The node's own group, which in a full node has the metadata, and the proxy through which the others use that.
		{run.raft, r.spawnGroup},
		{hasMetadata, r.spawnProxy},
		// The admin API's history follows the members and the metadata.
		{r.history != nil, r.spawnEvents},
		// The hosting runs the groups of kinds. The partition manager tells it which.
		{hasMetadata, r.spawnHosting},
		{run.ring, r.spawnRing},
		// These only serve requests, or watch the actors above.
		{hasMetadata, r.spawnRepair},
		{hasMetadata, r.spawnCoordinator},
		{hasMetadata && r.tokens != nil, r.spawnUsers},
		{hasMetadata && run.swim, r.spawnCheckup},
	} {
		if !step.runs {
			continue
		}
		if err := step.spawn(ctx); err != nil {
			r.node.fail(fmt.Errorf("start node %d: %w", r.node.cfg.ID, err))
			return
		}
	}
	peers, err := r.firstVoters()
	if err != nil {
		r.node.fail(fmt.Errorf("start node %d: %w", r.node.cfg.ID, err))
		return
	}
	r.publish(func(f *nodeState) { f.clusterID, f.peers, f.waitingFor = m.ClusterID, peers, nil })
	r.node.early.Release(actors.NameSwim, actors.RaftName(r.node.opts.group))
	r.log.Info("node runs", zap.Uint64("node_id", r.node.cfg.ID), zap.String("cluster_id", m.ClusterID),
		zap.String("address", r.node.Address()), zap.String("admin", r.node.AdminAddress()), zap.Bool("joined", m.Joined))
	if r.spawned = true; !run.swim { // otherwise it is ready once it has a hash ring
		close(r.node.ready)
	}
}

func (r *root) publish(change func(*nodeState)) {
	next := *r.node.state.Load()
	change(&next)
	r.node.state.Store(&next)
}

// onMembershipEvent passes changes of the membership to the remote and the quorum check.
func (r *root) onMembershipEvent(ctx actor.Context, event any) {
	switch event.(type) {
	case *membership.Snapshot:
		r.members.Apply(event)
		for _, m := range r.members.Sorted() {
			swimwiring.SendLiveness(ctx, r.node.cfg.ID, m)
			r.crashes.hear(ctx, m)
		}
		r.quorum.schedule(ctx)
		if r.spawned && !isClosed(r.node.ready) {
			close(r.node.ready)
		}
	case *membership.Joined, *membership.Updated, *membership.Recovered, *membership.Died, *membership.Left:
		if m := r.members.Apply(event); m != nil {
			swimwiring.SendLiveness(ctx, r.node.cfg.ID, m)
			r.crashes.hear(ctx, m)
			r.quorum.schedule(ctx)
		}
	}
}

// ownMember returns this node as the membership has it, nil if that isn't running.
func (r *root) ownMember() *membership.Member {
	if r.draining {
		return nil
	}
	return r.members[r.node.cfg.ID]
}

// stopGroups stops an app's Raft groups if the node stops without draining, because they use its storage.
func (r *root) stopGroups(ctx actor.Context) {
	for _, group := range r.runningGroups() {
		ctx.Stop(r.pid(actors.RaftName(group)))
	}
}

// close runs after all children have stopped.
func (r *root) close() {
	if r.node.system == nil || isClosed(r.node.done) { // it has never started, or is closed
		return
	}
	r.node.early.Release(r.lateActors()...)
	if r.kafka != nil {
		r.kafka.Close()
	}
	if r.withdrawSecret != nil {
		r.withdrawSecret()
	}
	if r.http != nil {
		r.http.close()
	}
	if r.leaveIssuers != nil {
		r.leaveIssuers()
	}
	r.audit.Flush()
	if r.remote != nil {
		r.remote.Shutdown(false) // it was drained before, or there is no time to drain it
	}
	r.node.system.EventStream.Unsubscribe(r.refusals)
	r.node.system.EventStream.Unsubscribe(r.loads)
	if !lifetime.AwaitFiles(r.node.System(), stopGrace-time.Second) {
		r.log.Warn("some logs of topics are still being closed, so the next start may have to replay their journal")
	}
	if err := r.closeCrashNotes(); err != nil {
		r.node.addErr(fmt.Errorf("node %d: close the crash notes: %w", r.node.cfg.ID, err))
	}
	if store := checkpoint.Of(r.storage.Files); store != nil { // first, because the log has the lock
		if err := store.Close(); err != nil {
			r.node.addErr(fmt.Errorf("node %d: close the state files: %w", r.node.cfg.ID, err))
		}
	}
	if r.storage.Store != nil {
		if err := r.storage.Store.Close(); err != nil {
			r.node.addErr(fmt.Errorf("node %d: close the log: %w", r.node.cfg.ID, err))
		}
	}
	r.reportUnstored()
	r.node.flushDiagnostics()
	if r.node.plainLog != nil {
		actors.WithLogger(r.node.plainLog)(r.node.system)
	}
	r.node.setErr(ErrStopped)
	close(r.node.done)
	select {
	case <-r.node.started:
	default:
		close(r.node.started) // after done, so that Start returns the error
	}
}
