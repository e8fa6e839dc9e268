package joining

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
)

// A client is an observer by choice, and the controller deregisters it when it goes. That also happens to one that is only
// frozen or behind a network partition. The members then refuse its messages, so it has to join again.

// rejoinPause is how long a client is without its registration or without a leader before it asks to join again.
const rejoinPause = 3 * time.Second

// addClient admits a node as an observer, unless its id has a replica of the group.
func (b *bootstrap) addClient(ctx actor.Context, peer *actors.PeerInfo, m *Join, members []*consensus.Peer) {
	id := m.GetCandidate().GetNodeId()
	if slices.ContainsFunc(members, func(p *consensus.Peer) bool { return p.GetNodeId() == id }) {
		why := fmt.Sprintf("node %d has a replica of the metadata: give the client another id, or remove that node", id)
		b.refuseJoin(ctx, peer, &JoinRefused{Message: why, Temporary: true})
		return
	}
	b.addObserver(ctx, peer, m, members)
}

// knowClients reports whether all nodes can apply the registration of a client.
func knowClients(nodes []RegisteredNode) bool {
	isOlder := func(n RegisteredNode) bool { return n.GetFeatureLevel() < featurelevel.Clients }
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, isOlder)
}

// checkRegistration lets a client join again if the cluster may have forgotten it. status is that of its observer.
func (b *bootstrap) checkRegistration(ctx actor.Context, status *consensus.Status) {
	now := actors.EnvOf(ctx).Boot()
	switch {
	case status.GetLeader() != nil && slices.Contains(b.memberList.registered, b.id.NodeID):
		b.leaderlessSince = 0
	case b.leaderlessSince == 0:
		b.leaderlessSince = now
	case now-b.leaderlessSince >= rejoinPause && !b.joining:
		b.leaderlessSince = now
		replicas := slices.Concat(status.GetVoters(), status.GetLearners())
		to := bootstrapAt(replicas[b.rand.IntN(len(replicas))].GetAddress())
		b.joining = true
		actors.AskClass(actors.Control, ctx, to, b.joinRequest(), askTimeout, func(any, error) { b.joining = false })
	}
}
