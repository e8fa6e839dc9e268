package raftnode

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/node/internal/start/part"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// simulatedBudget stands in for the budgets that a real node derives from its machine.
const simulatedBudget = 1 << 30

func init() { boundary.SpawnRaftNode = spawnSimulated }

// spawnSimulated is [Start] over a simulated network and disk. It doesn't wait, and neither does leave, which begins what
// [Node.Shutdown] does. The test kit repeats this signature.
func spawnSimulated(
	system *actors.System, cfg Config, id uint64, network transport.Transport,
	openDisk func() (logstore.Store, snapshots.Files, error), generations, knownMembers boundary.SmallFile,
) (n *Node, leave func(limit time.Duration), err error) {
	r, err := newReplica(cfg)
	if err != nil {
		return nil, nil, err
	}
	r.open = func() (_ []remote.ConfigOption, err error) {
		g := &r.group
		if g.Store, r.files, err = openDisk(); err != nil {
			return nil, err
		}
		budget := raftactor.NewBudget(id, simulatedBudget, cmp.Or(cfg.StateBytes, simulatedBudget), system.Metrics())
		r.storage = raftactor.NodeStorage{Reader: g.Store, Files: r.files, Budget: budget}
		g.KnownMembers = knownMembers
		g.Generations, err = g.LoadGenerations(generations)
		return []remote.ConfigOption{remote.WithTransport(network)}, err
	}
	settings := wiring.Settings{ID: id, Name: "test", NodeName: fmt.Sprint("node", id), Bind: cfg.Address, Advertise: cfg.Address, Peers: cfg.Peers}
	root, err := part.Spawn(system, settings, cfg.TLS, r)
	if err != nil {
		return nil, nil, err
	}
	n = &Node{root, r}
	return n, func(limit time.Duration) {
		n.beginShutdown(limit)
		root.Leave()
	}, nil
}
