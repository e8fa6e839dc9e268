package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/topictest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func TestUpdateTagsKeepsThoseOfTheNode(t *testing.T) {
	t.Parallel()
	type tags = map[string]string
	f := newFleet(t, 1)
	cfg := f.config(0)
	cfg.Zone, cfg.Rack, cfg.Tags = "a", "r1", tags{"weight": "2", "disk": "ssd"}
	n, err := f.tryStart(cfg, node.WithKinds(sumKind("sum"), new(topictest.App).Kind("*")))
	if err != nil {
		t.Fatal(err)
	}
	f.ready(n)
	res, err := live.Ask(t.Context(), n.System(), n.Swim(), &membership.GetMembers{})
	if err != nil {
		t.Fatal(err)
	}
	ofNode := maps.Clone(res.(*membership.Members).GetMembers()[0].GetTags())
	delete(ofNode, "disk")
	for _, step := range []struct{ given, want tags }{
		{tags{"role": "broker"}, tags{"role": "broker"}},
		{tags{"feature-level": "1", "version": "x", "kind.sum": "", "kind.x": "durable:1:1", "many-kinds": "1", "crash-notes": "x", "cluster$topics": "x"}, nil},
		{tags{"zone": "b", "weight": "3"}, tags{"zone": "b", "weight": "3"}},
		{nil, tags{"zone": "b", "weight": "3"}},
	} {
		want := maps.Clone(ofNode)
		maps.Copy(want, step.want)
		res, err := live.Ask(t.Context(), n.System(), n.Swim(), &membership.UpdateTags{Tags: step.given})
		if updated, _ := res.(*membership.TagsUpdated); !maps.Equal(updated.GetMember().GetTags(), want) {
			t.Errorf("after %v: got %v, %v, want %v", step.given, updated.GetMember().GetTags(), err, want)
		}
	}
	wantSum(t, n, sumKind("sum"), "a", 1, 1)
	lease, err := n.Coordination().Lease(t.Context(), time.Hour, "")
	if err == nil {
		_, err = lease.Lock(t.Context(), "lock")
	}
	if err != nil {
		t.Error(err)
	}
}

// The module testkit/versus repeats this with the real gRPC remote.
func TestStartBesideAnotherRemoteIsRefused(t *testing.T) {
	t.Parallel()
	cfg, system := newFleet(t, 1).config(0), live.NewSystem(actors.WithLogger(zap.NewNop()))
	system.ProcessRegistry.Address = "127.0.0.1:1"
	system.ProcessRegistry.RegisterAddressResolver(func(*actor.PID) (actor.Process, bool) { return system.DeadLetter, true })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	_, err := node.Start(ctx, system.ActorSystem, cfg)
	if files, _ := os.ReadDir(cfg.DataDir); err == nil || !strings.Contains(err.Error(), "gRPC") || len(files) != 1 {
		t.Errorf("got %v and %v, want a refusal and only the certificates", err, files)
	}
}

// restartNode makes the supervisor of a test restart its child, as a strategy does after a failure.
type restartNode struct{}

func superviseNode(props *actor.Props) *actor.Props {
	stopping := false
	return actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Stopping:
			stopping = true
		case *actor.Started, *actor.Terminated:
			if !stopping {
				ctx.Spawn(props)
			}
		case restartNode:
			ctx.(actor.Supervisor).RestartChildren(ctx.Children()...)
		}
	})
}

// usage counts what a node could leave behind in its process.
func usage(system *actor.ActorSystem) map[string]int {
	descriptors, _ := os.ReadDir("/dev/fd") // none on Windows
	processes := 0
	for _, bucket := range system.ProcessRegistry.LocalPIDs.LocalPIDs {
		processes += bucket.Count()
	}
	return map[string]int{
		"goroutines": runtime.NumGoroutine(), "descriptors": len(descriptors), "actors": len(actorIDs(system)), "processes": processes,
		"resolvers": len(system.ProcessRegistry.RemoteHandlers), "subscriptions": int(system.EventStream.Length()),
	}
}

// leadTopic makes a node the leader of the topic "t", for which its replica must be open and in sync.
func leadTopic(ctx context.Context, n *node.Node) error {
	topics := topic.NewClient(n.System())
	described, err := topics.Describe(ctx, "t")
	if err != nil {
		return errors.Join(err, topics.Create(ctx, "t", topic.Config{Partitions: 1, ReplicationFactor: 3}))
	}
	p := described.Partitions[0]
	if p.Leader != n.Config().ID || p.State != topic.Online {
		return errors.Join(fmt.Errorf("the partition is %+v", p), topics.Elect(ctx, "t", 0, topic.Election{Node: n.Config().ID}))
	}
	_, err = live.Ask(ctx, n.System(), p.PID, &actor.Touch{})
	return err
}

func TestSupervisedNode(t *testing.T) { // not parallel, because it counts the goroutines of the process
	await.Long(t)
	f, kind := newFleet(t, 3), sumKind("sum", ringactor.Partitions(2))
	kinds := node.WithKinds(kind, new(topictest.App).Kind("*"))
	f.start(1, kinds)
	peer := f.start(2, kinds)
	started := make(chan *node.Node, 1)
	props, err := node.Props(f.config(0), kinds, node.WithLogger(f.log.Named("node1")), node.WithStarted(func(n *node.Node) { started <- n }))
	if err != nil {
		t.Fatal(err)
	}
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	supervisor := system.Root.Spawn(superviseNode(props))
	defer func() { _ = system.Root.StopFuture(supervisor).Wait() }()
	n := await.Value(t, started)
	kept := actor.NewPID(peer.Address(), peer.System().Root.Spawn(actor.PropsFromFunc(func(actor.Context) {})).Id)
	stopLoad := keepAdding(t, kind, n, peer)
	defer stopLoad()

	var first map[string]int
	for round := range 21 {
		if round > 0 {
			switch root := system.NewLocalPID(actors.NameNode); round % 4 {
			case 0:
				system.Root.Send(root, &node.Drain{})
			case 1:
				system.Root.Stop(root)
			default:
				system.Root.Send(supervisor, restartNode{})
			}
			await.Next(t, n.Done())
			n = await.Value(t, started)
		}
		f.ready(n)
		until(t, fmt.Sprint("serving in round ", round), time.Minute, func() error {
			return errors.Join(put(n, "a", "b"), seesAlive(n, 3), system.Root.RequestFuture(kept, &actor.Touch{}, 5*time.Second).Wait())
		})
		wantSum(t, n, kind, "rounds", 1, int64(round+1))
		until(t, "leading a tracked topic", time.Minute, func() error { return leadTopic(t.Context(), n) })
		if round == 2 {
			first = usage(system)
		}
	}
	stopLoad()
	// Each allowance is less than the 18 restarts since the first count.
	allowance := map[string]int{"goroutines": 12, "descriptors": 6, "actors": 6, "processes": 12}
	until(t, "nothing has grown", 30*time.Second, func() (err error) {
		for what, count := range usage(system) {
			if count > first[what]+allowance[what] {
				err = errors.Join(err, fmt.Errorf("%s: from %d to %d", what, first[what], count))
			}
		}
		return err
	})
	t.Logf("usage: from %v to %v", first, usage(system))
}

// keepAdding sends requests through the actor system of each node. stop checks that all that were acknowledged count.
func keepAdding(t *testing.T, kind ringactor.Kind, nodes ...*node.Node) (stop func()) {
	var callers sync.WaitGroup
	var sent, acknowledged atomic.Int64
	load, cancel := context.WithCancel(t.Context())
	for _, n := range nodes {
		callers.Go(func() {
			for pace := time.Tick(5 * time.Millisecond); load.Err() == nil; <-pace {
				sent.Add(1)
				res, _ := live.AskWithin(load, n.System(), kind.PID("load"), wrapperspb.Int64(1), 2*time.Second)
				if _, ok := res.(*wrapperspb.Int64Value); ok {
					acknowledged.Add(1)
				}
			}
		})
	}
	return sync.OnceFunc(func() {
		cancel()
		callers.Wait()
		res, err := ask(t, nodes[len(nodes)-1], kind, "load", wrapperspb.Int64(0))
		if sum, _ := res.(*wrapperspb.Int64Value); acknowledged.Load() == 0 || sum.GetValue() < acknowledged.Load() || sum.GetValue() > sent.Load() {
			t.Errorf("the sum is %v, %v, after %d of %d requests were acknowledged", sum, err, acknowledged.Load(), sent.Load())
		}
	})
}
