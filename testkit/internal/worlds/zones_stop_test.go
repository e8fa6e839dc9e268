package worlds_test

import (
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

func TestAStoppingNodeKeepsItsGroupsInThePreferredZone(t *testing.T) {
	await.Medium(t)
	const outside = 3
	testkit.Run(t, testkit.Scenario{
		Nodes: 3, For: time.Millisecond,
		Configure: func(id int, cfg *node.Config) { cfg.Zone, cfg.Raft.Profile = []string{"a", "a", "b"}[id-1], "" },
		Kinds: []ringactor.Kind{
			ringactor.Machine("scale", func() consensus.Machine { return &stage.Counter{} }, ringactor.Partitions(6)),
			ringactor.Actors("idler", actor.PropsFromFunc(func(actor.Context) {}), ringactor.Partitions(4)),
		},
		Setup: func(w *testkit.World) {
			stage.Formed(w)
			w.Await("the kinds are placed", time.Minute, testkit.Placed)
			prefer := consensus.NewPropose(&metadata.SetConfig{Key: leaderrank.Cluster().Key(), Value: []byte("a")})
			w.Node(outside).Request(actors.NameMetadata, prefer, 10*time.Second, func(any, error) {})
			requireLeaders := func(wanted ...int) {
				for _, group := range w.Node(outside).Disk().Groups() {
					status, _ := consensus.Reply[*consensus.Status](w.Node(outside).Ask(actors.RaftName(group), &consensus.GetStatus{}, time.Second))
					leader := int(status.GetLeader().GetNodeId())
					w.Require("the leaders are in the zone", slices.Contains(wanted, leader), "node %d leads %s, want one of %v", leader, group, wanted)
				}
			}
			for stops := 1; stops <= 2; stops++ {
				w.RunFor(time.Minute)
				requireLeaders(1, 2)
				w.Node(stops).Leave(30 * time.Second)
				w.RunUntil(func() bool { return !w.Node(stops).Up() }, time.Minute)
				requireLeaders(3 - stops)
				w.Node(stops).Restart()
			}
		},
	})
}
