//go:build long

package grains_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	hello "github.com/asynkron/protoactor-go/protobuf/protoc-gen-go-grain/test/reenter"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/grains"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// greeter is a grain as it is written for protoactor's cluster. Package hello has the generated code.
type greeter struct{}

func (greeter) Init(cluster.GrainContext)           {}
func (greeter) Terminate(cluster.GrainContext)      {}
func (greeter) ReceiveDefault(cluster.GrainContext) {}

func (greeter) Dowork(r *hello.DoworkRequest, ctx cluster.GrainContext) (*hello.DoworkResponse, error) {
	if r.GetName() == "" {
		return nil, errors.New("nobody is here")
	}
	return &hello.DoworkResponse{Message: ctx.Identity() + " greets " + r.GetName()}, nil
}

// SayHello asks another grain, and blocks meanwhile.
func (greeter) SayHello(
	r *hello.SayHelloRequest, respond func(*hello.SayHelloResponse), _ func(error), ctx cluster.GrainContext,
) error {
	work, err := hello.GetHelloGrainClient(ctx.Cluster(), "porter").Dowork(&hello.DoworkRequest{Name: r.GetName()})
	if err == nil {
		respond(&hello.SayHelloResponse{Message: work.GetMessage()})
	}
	return err
}

func Example() {
	ctx, system := context.Background(), actor.NewActorSystem()
	cfg, local, remove := localNode()
	defer remove()

	app := grains.New(cluster.WithKinds(hello.NewHelloKind(func() hello.Hello { return greeter{} }, time.Minute)))
	n, err := node.Start(ctx, system, cfg, append(local, node.WithKinds(app.Kinds()...))...)
	if err != nil {
		panic(err)
	}
	if err := n.WaitReady(ctx); err != nil {
		panic(err)
	}
	c := app.Cluster(n)
	defer c.Shutdown(true)

	for _, name := range []string{"a guest", ""} {
		reply, err := hello.GetHelloGrainClient(c, "lobby").SayHello(&hello.SayHelloRequest{Name: name}, cluster.WithTimeout(time.Minute))
		fmt.Printf("%q %q\n", reply.GetMessage(), cluster.FromError(err).GetMessage())
	}
	// Output:
	// "porter greets a guest" ""
	// "" "nobody is here"
}

// localNode configures a cluster of one node in a temporary directory.
func localNode() (cfg node.Config, options []node.Option, remove func()) {
	dir, errDir := os.MkdirTemp("", "grains")
	ca, err := certs.NewCA("rivven", time.Now(), time.Hour)
	if err != nil || errDir != nil {
		panic(errors.Join(err, errDir))
	}
	certificate, err := ca.IssueNode(1, time.Now(), time.Hour, "127.0.0.1")
	if err != nil {
		panic(err)
	}
	cfg = node.Config{ID: 1, Bind: "127.0.0.1:0", DataDir: dir}
	cfg.Gossip.BindPort = config.AnyPort
	cfg.Admin.Bind = config.AdminOff
	options = []node.Option{node.WithLogger(zap.NewNop()), node.WithCertificates(certs.Static(ca.Pool(), certificate))}
	return cfg, options, func() { _ = os.RemoveAll(dir) }
}
