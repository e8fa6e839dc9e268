package manager

import (
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/hosting"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

// groupsLab runs the part of node 1's manager that follows the groups of kinds. The metadata has four nodes, and the
// kind "cart" with replicas on the first three.
type groupsLab struct {
	*sim.World
	system *actors.System
	m      *manager
	pid    *actor.PID
	kindID uint64
}

func replicasOn(nodes ...uint64) (replicas []*metadata.KindReplica) {
	for _, id := range nodes {
		replicas = append(replicas, &metadata.KindReplica{NodeId: id, Replica: actors.ReplicaID(actors.ID{byte(id)})})
	}
	return replicas
}

func newGroupsLab(t testing.TB, partitions uint32, hosting func(*actors.System) *actor.Props) *groupsLab {
	l := &groupsLab{World: sim.New(sim.Config{})}
	l.system = l.NewHost().Boot()
	idle := actor.PropsFromFunc(func(actor.Context) {})
	kinds := []Kind{durableKind("cart", partitions)}
	kinds[0].Open = func(partition.Group) Replica { return Replica{Machine: metadata.New, Server: idle} }
	l.m = newManager(Config{NodeID: 1, Kinds: kinds, Groups: l.system.Root.Spawn(hosting(l.system)), Router: l.system.Root.Spawn(idle)}, newOpenedReplicas(kinds, testServers{}))
	l.m.log, l.m.env, l.m.metrics, l.m.freshness.confirmed = zap.NewNop(), l.system.Env(), newInstruments(actors.NoMetrics), true
	l.pid = l.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case metadata.State:
			l.m.groups.update(ctx, false)
		case *actor.Terminated:
			l.m.groups.onTerminated(ctx, m.Who)
		}
	}))
	var commands []proto.Message
	for _, r := range replicasOn(1, 2, 3, 4) {
		commands = append(commands, &metadata.RegisterNode{Node: &metadata.Node{
			NodeId: r.NodeId, Replica: r.Replica, Generation: 1, Address: fmt.Sprintf("n%d:1", r.NodeId), Zone: fmt.Sprint("z", r.NodeId%2),
			Weight: 1, FeatureLevel: metadata.FeatureLevel, Kinds: []string{"cart"},
		}})
	}
	create := &metadata.CreateKind{Name: "cart", Type: metadata.KindDurable, ReplicationFactor: 3}
	for range partitions {
		create.Partitions = append(create.Partitions, &metadata.KindReplicas{Replicas: replicasOn(1, 2, 3)})
	}
	for _, c := range append(commands, create) {
		if err := l.apply(c); err != nil {
			t.Fatal(err)
		}
	}
	l.kindID = l.m.cache.index
	return l
}

// apply applies a command to the metadata. The manager looks at the result only in show.
func (l *groupsLab) apply(command proto.Message) error {
	cache := &l.m.cache
	cache.index++
	next, _, err := cache.state.Apply(cache.index, command)
	if err == nil {
		cache.state = next
	}
	return err
}

func (l *groupsLab) show() {
	l.system.Root.Send(l.pid, l.m.cache.state)
	l.Settle()
}

// step returns the command that settles a partition, or that moves it to the nodes if it has settled.
func (l *groupsLab) step(index uint32, nodes ...uint64) proto.Message {
	p := l.m.cache.state.KindPartition("cart", index)
	if p.SettledVersion < p.Version {
		return &metadata.SettleKindPartition{Kind: "cart", Id: l.kindID, Partition: index, Version: p.Version}
	}
	return &metadata.MoveKindPartition{Kind: "cart", Id: l.kindID, Partition: index, Version: p.Version, Replicas: replicasOn(nodes...)}
}

// BenchmarkEntryOfAKind measures what it costs a node when one of its groups moves or settles while others are moving:
// the command, the manager, and the actor that runs the replicas.
func BenchmarkEntryOfAKind(b *testing.B) {
	for _, groups := range []uint32{50, 500} {
		b.Run(fmt.Sprint(groups), func(b *testing.B) {
			l := newGroupsLab(b, groups, func(system *actors.System) *actor.Props {
				store, files := logstore.NewMemory(logstore.Identity{NodeID: 1, DirectoryID: actors.ID{1}}), snapshots.NewMemory()
				system.Root.Spawn(ticker.Props())
				props, err := hosting.Props(hosting.Config{Replica: raftactor.Config{Store: raftactor.NodeStorage{
					Writer: system.Root.Spawn(logstore.Props(store, logstore.Config{})), Reader: store,
					Snapshots: system.Root.Spawn(snapshots.Props(files, snapshots.Config{})), Files: files,
				}}})
				if err != nil {
					b.Fatal(err)
				}
				return props
			})
			l.show()
			l.RunFor(5 * time.Second)
			b.ReportAllocs()
			for i := uint32(0); b.Loop(); i++ {
				index := 1 + i%(groups-1) // partition 0 never settles
				third := l.m.cache.state.KindPartition("cart", index).Replicas[2].NodeId
				if err := l.apply(l.step(index, 1, 2, 7-third)); err != nil {
					b.Fatal(err)
				}
				l.show()
			}
		})
	}
}
