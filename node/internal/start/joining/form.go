package joining

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// askTimeout limits one question to a peer. It is shorter than contactValidity.
const askTimeout = 2 * time.Second

// pollPeers asks which node answers at each address, sends each reachable peer this node's view, and acts on what is known.
func (b *bootstrap) pollPeers(ctx actor.Context) {
	b.lookUpNames(ctx)
	for _, address := range b.view.targets() {
		b.resolve(ctx, address)
	}
	for _, peer := range b.view.reachablePeers(actors.EnvOf(ctx).Boot()) {
		b.report(ctx, peer)
	}
	b.pollFormerMembers(ctx)
	b.decide(ctx)
}

func (b *bootstrap) resolve(ctx actor.Context, address string) {
	actors.Ask(ctx, b.cfg.Remote, &actors.Resolve{Address: address}, askTimeout, func(res any, err error) {
		b.onResolved(ctx, address, res, err)
	})
}

func (b *bootstrap) onResolved(ctx actor.Context, address string, res any, err error) {
	if b.ready {
		return
	}
	resolved, _ := res.(*actors.Resolved)
	now := actors.EnvOf(ctx).Boot()
	switch {
	case errors.Is(err, actors.ErrTimeout):
		b.view.setContact(address, nil, fmt.Sprintf("no answer within %v (is the node running, and is its UDP port reachable?)", askTimeout), now)
	case err != nil:
		b.view.setContact(address, nil, err.Error(), now)
	case resolved == nil:
		b.view.setContact(address, nil, "the remote gave no answer", now)
	case resolved.Err != nil:
		b.view.setContact(address, nil, whyUnresolved(resolved.Err), now)
	default:
		b.view.setContact(address, resolved.Peer, "", now)
		b.decide(ctx)
	}
}

// whyUnresolved adds the next step to a refusal for the wire version, because an old release's own text has none.
func whyUnresolved(err error) string {
	if closed, ok := errors.AsType[*transport.CloseError](err); ok && closed.Code == transport.CodeVersion {
		return err.Error() + " (a node can join only a cluster that runs its own release or the previous one)"
	}
	return err.Error()
}

func bootstrapAt(address string) *actor.PID { return actor.NewPID(address, actors.NameBootstrap) }

// report sends a peer this node's view. The answer is the peer's own view, or its cluster.
func (b *bootstrap) report(ctx actor.Context, peer *actors.PeerInfo) {
	asked := actors.EnvOf(ctx).Boot() // a process that was suspended may receive the answer long after the peer has lost its disk
	actors.AskClass(actors.Control, ctx, bootstrapAt(peer.Address), b.ownReport(ctx), askTimeout, func(res any, err error) {
		if b.ready || err != nil {
			return
		}
		switch m := res.(type) {
		case *Report:
			b.view.addReport(peer, m, asked)
			b.learnAddresses(ctx, peer, m)
			b.decide(ctx)
		case *Initialised:
			b.onPeerInitialised(ctx, peer, m)
		}
	})
}

func (b *bootstrap) ownReport(ctx actor.Context) *Report {
	now := actors.EnvOf(ctx).Boot()
	candidates := b.view.candidates(now)
	r := &Report{Candidates: candidates}
	if b.cfg.IsClient { // no configuration with it may ever be complete
		return r
	}
	if configuration, err := configurationOf(b.cfg.ClusterName, candidates); err == nil {
		r.Complete = len(b.view.unreachable(now)) == 0 && len(b.reasonsNotToForm(ctx, candidates)) == 0
		r.Digest = configuration.digest()
	}
	return r
}

// learnAddresses adds the addresses in a peer's report that this node did not know. It ignores a peer that no list names: such a node joins
// the cluster when it is formed. If it counted, a few hundred nodes that start at once could never agree.
func (b *bootstrap) learnAddresses(ctx actor.Context, peer *actors.PeerInfo, r *Report) {
	if !b.view.names(peer) {
		return
	}
	for i, c := range r.GetCandidates() {
		if i < MaxVoters && c.check() == nil {
			b.view.addAddress(c.GetAddress(), actors.EnvOf(ctx).Boot())
		}
	}
}

// decide forms the cluster once all configured peers answer and agree. It does nothing if a peer already belongs to a cluster.
func (b *bootstrap) decide(ctx actor.Context) {
	now := actors.EnvOf(ctx).Boot()
	if b.ready {
		return
	}
	if b.view.initialisedPeer(now) != nil {
		return // its answer to the report contains the configuration
	}
	if missing := b.view.unreachable(now); len(missing) > 0 {
		b.reportWaiting(ctx, missing)
		return
	}
	if b.cfg.IsClient {
		b.reportWaiting(ctx, []string{"a member of a cluster, because a client forms none"})
		return
	}
	if b.id.ClusterID != "" { // a node of a cluster never forms another one
		b.reportWaiting(ctx, []string{"a member of cluster " + b.id.ClusterID})
		return
	}
	candidates := b.view.candidates(now)
	if reasons := b.reasonsNotToForm(ctx, candidates); len(reasons) > 0 {
		b.reportWaiting(ctx, reasons)
		return
	}
	configuration, err := configurationOf(b.cfg.ClusterName, candidates)
	if err != nil {
		b.reportWaiting(ctx, []string{err.Error()})
		return
	}
	if others := b.view.disagreeing(configuration.digest(), now); len(others) > 0 {
		b.reportWaiting(ctx, others)
		return
	}
	b.adopt(ctx, configuration)
}

// onPeerInitialised adopts a configuration that contains this data directory, and asks to join a cluster that doesn't.
func (b *bootstrap) onPeerInitialised(ctx actor.Context, peer *actors.PeerInfo, m *Initialised) {
	configuration := m.GetConfiguration()
	if err := configuration.check(); err != nil {
		b.log.Warn("peer's initial configuration refused", zap.Stringer("peer", peer), zap.Error(err))
		return
	}
	if configuration.names(b.id.NodeID, b.id.DirectoryID) && configuration.clusterID() == m.GetClusterId() {
		b.adopt(ctx, configuration)
		return
	}
	b.join(ctx, peer)
}
