//go:build long

package grains_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	hello "github.com/asynkron/protoactor-go/protobuf/protoc-gen-go-grain/test/reenter"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/grains"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func startCluster(t *testing.T) (*cluster.Cluster, *node.Node) {
	t.Helper()
	cfg, options, remove := localNode()
	t.Cleanup(remove)
	app := grains.New(cluster.WithRequestTimeout(time.Minute))
	n, err := node.Start(t.Context(), actor.NewActorSystem(), cfg, append(options, node.WithKinds(app.Kinds()...))...)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	return app.Cluster(n), n
}

func TestGossipFailsWithoutAPanic(t *testing.T) {
	c, n := startCluster(t)
	value := wrapperspb.Bool(true)
	c.Gossip.SetState("key", value)
	c.Gossip.SetMapState("key", "entry", value)
	c.Gossip.RemoveMapState("key", "entry")
	c.Gossip.SendState()
	_, errGet := c.Gossip.GetState("key")
	for _, err := range []error{errGet, c.Gossip.SetStateRequest("key", value)} {
		if !errors.Is(err, grains.ErrNoGossip) {
			t.Errorf("got %v, want ErrNoGossip", err)
		}
	}
	_, agrees := c.MemberList.TopologyConsensus(t.Context())
	if agrees || c.Gossip.GetMapState("key", "entry") != nil || len(c.Gossip.GetMapKeys("key")) > 0 {
		t.Error("gossip has a state")
	}
	c.Shutdown(false)
	select {
	case <-n.Done():
	default:
		t.Error("the node runs on after Shutdown")
	}
}

func TestBatchingProducerReachesItsSubscribersInOrder(t *testing.T) {
	const count = 20_000
	c, _ := startCluster(t)
	defer c.Shutdown(true)
	got := make(chan int64, count)
	_, err := c.SubscribeWithReceive("numbers", func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.Int64Value); ok {
			got <- m.GetValue()
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	producer := c.BatchingProducer("numbers", cluster.WithBatchingProducerPublishTimeout(time.Minute))
	defer producer.Dispose()
	var last *cluster.ProduceProcessInfo
	for number := range int64(count) {
		if last, err = producer.Produce(t.Context(), wrapperspb.Int64(number)); err != nil {
			t.Fatal(err)
		}
	}
	<-last.Finished
	if last.Err != nil {
		t.Fatal(last.Err)
	}
	for want := range int64(count) {
		if number := <-got; number != want {
			t.Fatalf("got %d, want %d", number, want)
		}
	}
}

// Without this package, the props of a generated kind find no cluster.
func TestGeneratedPropsAreReported(t *testing.T) {
	cfg, options, remove := localNode()
	defer remove()
	generated := hello.NewHelloKind(func() hello.Hello { return greeter{} }, 0)
	kind := ringactor.Actors("hello", generated.Props, ringactor.Partitions(1))
	n, err := node.Start(t.Context(), actor.NewActorSystem(), cfg, append(options, node.WithKinds(kind))...)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = n.Shutdown(t.Context()) }()
	if err := n.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = ringactor.Request[*cluster.GrainResponse](ctx, n, kind, "a", &cluster.GrainRequest{})
	if !strings.Contains(fmt.Sprint(err), "can't start") {
		t.Errorf("got %v, want that the actor can't start", err)
	}
}

func TestNodeRefusesToStartBesideGRPC(t *testing.T) {
	system := actor.NewActorSystem()
	other := remote.NewRemote(system, remote.Configure("127.0.0.1", 0))
	other.Start()
	defer other.Shutdown(false)
	cfg, options, remove := localNode()
	defer remove()
	if _, err := node.Start(t.Context(), system, cfg, options...); !strings.Contains(fmt.Sprint(err), "gRPC") {
		t.Errorf("got %v, want a refusal", err)
	}
}
