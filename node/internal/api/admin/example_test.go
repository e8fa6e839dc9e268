package admin_test

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// Create a server for actors, and a client that sends requests to it. In a real node, package node creates the server.
func Example() {
	system := live.NewSystem()
	swim := system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*membership.GetMembers); ok {
			ctx.Respond(&membership.Members{Self: 1, Members: []*membership.Member{
				{NodeId: 1, Name: "node1", State: membership.StateAlive},
				{NodeId: 2, Name: "node2", State: membership.StateSuspect},
			}})
		}
	}))
	server, err := admin.New(admin.Config{
		System:   system.ActorSystem,
		PIDs:     admin.PIDs{Meta: system.NewLocalPID("cluster$raft/meta"), Swim: swim, Ring: system.NewLocalPID("cluster$ring"), Remote: system.NewLocalPID("cluster$remote")},
		Self:     admin.Self{ID: 1, Name: "node1", ClusterID: func() string { return "" }},
		Health:   admin.Health{Live: func() error { return nil }, Ready: func() []client.Condition { return nil }, Local: func() admin.LocalState { return admin.LocalState{} }},
		KeyOwner: func(string) (*membership.Member, error) { return &membership.Member{NodeId: 1, Name: "node1"}, nil },
		Gather:   prometheus.NewRegistry(),
		History:  events.NewHistory(system.Env(), system.Metrics()),
		Store: raftactor.NodeStorage{
			Writer: system.NewLocalPID("cluster$store"), Reader: logstore.NewMemory(logstore.Identity{NodeID: 1}), Files: snapshots.NewMemory(),
		},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}
	served := make(chan error)
	go func() { served <- server.Serve(listener) }()

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(client.Config{Addresses: []string{listener.Addr().String()}})
	if err != nil {
		fmt.Println(err)
		return
	}
	members, err := c.Members(ctx)
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, m := range members.Members {
		fmt.Println(m.ID, m.Name, m.State)
	}
	c.Close()
	fmt.Println(server.Shutdown(ctx), <-served)
	// Output:
	// 1 node1 alive
	// 2 node2 suspect
	// <nil> <nil>
}
