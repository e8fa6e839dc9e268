// Counter replicates a number with Raft. Each node adds one to it every second.
package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/raftnode"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

type counter struct{ sum int64 }

func (c *counter) Apply(e consensus.Entry) (proto.Message, error) {
	add, _ := e.Command.(*wrapperspb.Int64Value)
	c.sum += add.GetValue()
	return wrapperspb.Int64(c.sum), nil
}

func (c *counter) Query(proto.Message) (proto.Message, error) { return wrapperspb.Int64(c.sum), nil }

func (c *counter) Snapshot() (io.WriterTo, error) {
	return bytes.NewReader(fmt.Append(nil, c.sum)), nil
}

func (c *counter) Restore(r io.Reader) error {
	_, err := fmt.Fscan(r, &c.sum)
	return err
}

func main() {
	address := flag.String("address", "", "the host:port of this node; the arguments are those of its peers")
	replaces := flag.Uint64("replaces", 0, "the id of a node whose place this one takes")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	n, err := raftnode.Start(ctx, actor.NewActorSystem(), raftnode.Config{
		Address: *address,
		Peers:   flag.Args(),
		TLS:     certs.FromFiles("tls/ca.pem", "tls/node.pem", "tls/node.key"),
		DataDir: "data",
		Group:   "counter",
		Machine: func() consensus.Machine { return &counter{} },
	})
	if err != nil {
		log.Fatal(err)
	}
	if *replaces != 0 {
		if err = n.Promote(ctx, n.ID()); err == nil {
			err = n.Remove(ctx, *replaces)
		}
		fmt.Println("replaced", *replaces, err)
	}
	for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
		fmt.Println(n.Propose(ctx, wrapperspb.Int64(1)))
	}
	if err := n.Shutdown(context.Background()); err != nil {
		log.Print(err)
	}
}
