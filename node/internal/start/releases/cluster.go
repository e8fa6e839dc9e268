package releases

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/remote/transport"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// answerTimeout limits the wait for peers that neither answer nor refuse the packets.
const answerTimeout = 3 * time.Second

// CheckCluster returns an error if the node's cluster still runs, and at a feature level below the floor. It changes no
// file, so the old program can start again.
//
// It asks the running peers for the registered nodes, but only while the data directory has no recorded level. If none
// answers, the whole cluster was stopped and may start with this release. Should older nodes run after all, the wire
// versions refuse them. A directory or an address that can't be used is left for the start itself to report.
func CheckCluster(dataDir string, settings wiring.Settings, certificates certs.Source) error {
	lock, err := logstore.LockDirectory(dataDir)
	if err != nil {
		return nil // the start reports it
	}
	defer func() { _ = lock.Close() }()
	id, level, err := logstore.Peek(dataDir)
	if err != nil || level >= featurelevel.Floor || id.ClusterID == "" || id.NodeID != settings.ID {
		return nil // the start reports it
	}
	known := joining.KnownAddresses(datadir.KnownMembers(dataDir))
	return judge(askPeers(id, settings, certificates, slices.Concat(settings.Peers, settings.KnownPeers, known)))
}

// answer is what a running peer has in its copy of the metadata.
type answer struct {
	peer  *actors.PeerInfo
	index uint64
	nodes []*metadata.Node
}

// judge goes by the newest copy of the metadata, since a node that was away has old registrations. A peer from before the
// previous release can't answer, because it shares no wire version with this one. refusing has the addresses of such peers.
func judge(answers []answer, refusing []string) error {
	if len(answers) == 0 && len(refusing) > 0 {
		slices.Sort(refusing)
		return fmt.Errorf("this release joins a running cluster only from feature level %d on, "+
			"and shares no wire version with the release that runs at %s: "+
			"start the old program again, and upgrade all nodes to the release with level %[1]d; "+
			"or stop all nodes, and start them with this release; nothing in the data directory was changed",
			featurelevel.Floor, strings.Join(slices.Compact(refusing), ", "))
	}
	var newest answer
	var running, tooOld []uint64
	for _, a := range answers {
		if !a.peer.IsOlder {
			return nil // the cluster has been upgraded, and refuses the nodes that were forgotten
		}
		running = append(running, a.peer.NodeID)
		if a.index >= newest.index {
			newest = a
		}
	}
	for _, n := range newest.nodes {
		if n.GetFeatureLevel() < featurelevel.Floor {
			tooOld = append(tooOld, n.GetNodeId())
		}
	}
	if len(tooOld) == 0 {
		return nil
	}
	slices.Sort(running)
	return fmt.Errorf("this release joins a running cluster only from feature level %d on, and %s registered a lower one: "+
		"start the old program again, and upgrade %[2]s to the release with level %[1]d or remove them; "+
		"or stop %[3]s too, and start all nodes with this release; nothing in the data directory was changed",
		featurelevel.Floor, plural.Nodes(tooOld), plural.Nodes(slices.Compact(running)))
}

// askPeers connects under the identity of the node's last process, from an actor system of its own. A higher generation
// would make the peers take the unchanged directory for an old copy at the next start.
func askPeers(id logstore.Identity, settings wiring.Settings, certificates certs.Source, addresses []string,
) (answers []answer, refusing []string) {
	if len(addresses) == 0 {
		return nil, nil
	}
	system := live.NewSystem(actors.WithLogger(zap.NewNop()))
	defer system.Shutdown()
	settings.TCP = false
	connections, err := wiring.StartRemote(system, settings, nil, remote.WithTLS(certificates),
		remote.WithIdentity(remote.Identity{
			NodeID: id.NodeID, Name: settings.NodeName, ClusterID: id.ClusterID,
			DirectoryID: id.DirectoryID, Generation: id.Generation, PreviousGeneration: id.Generation,
		}))
	if err != nil {
		return nil, nil
	}
	defer connections.Shutdown(false)
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()
	r := round{system: system.ActorSystem, remote: connections, self: id.NodeID}
	slices.Sort(addresses)
	for _, address := range slices.Compact(addresses) {
		r.asking.Go(func() { r.askName(ctx, address) })
	}
	r.asking.Wait()
	return r.answers, r.refusing
}

// round asks all peers at the same time.
type round struct {
	system *actor.ActorSystem
	remote *remote.Remote
	self   uint64
	asking sync.WaitGroup

	mu       sync.Mutex
	answers  []answer
	refusing []string // the addresses of peers that share no wire version with this node
}

// askName asks each node behind an address, whose host name may stand for several.
func (r *round) askName(ctx context.Context, address string) {
	addresses := []string{address}
	res, _ := live.Ask(ctx, r.system, r.system.NewLocalPID(actors.NameRemote), &actors.Lookup{Address: address})
	if found, ok := res.(*actors.LookedUp); ok && found.Err == nil {
		addresses = found.Addresses
	}
	for _, one := range addresses {
		r.asking.Go(func() { r.ask(ctx, one) })
	}
}

func (r *round) ask(ctx context.Context, address string) {
	peer, err := r.remote.Resolve(ctx, address)
	if closed, ok := errors.AsType[*transport.CloseError](err); ok && closed.Code == transport.CodeVersion {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.refusing = append(r.refusing, address)
		return
	}
	if err != nil || peer.NodeID == r.self {
		return
	}
	replica := actor.NewPID(peer.Address, actors.RaftName(actors.GroupMeta))
	res, err := live.Ask(ctx, r.system, replica, consensus.NewStaleQuery(&metadata.ListNodes{}))
	reply, _ := res.(*consensus.Answer)
	list, err := consensus.Reply[*metadata.NodeList](res, err)
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answers = append(r.answers, answer{peer: peer, index: reply.GetIndex(), nodes: list.GetNodes()})
}
