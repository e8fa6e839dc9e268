// Voter is a node of a Raft group that wants five voters. Its arguments are its address and those of its peers. It
// keeps proposing commands, and prints the number of voters after each one that has succeeded.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/raftnode"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// stateless is a state machine without a state.
type stateless struct{}

func (stateless) Apply(e consensus.Entry) (proto.Message, error) { return e.Command, nil }
func (stateless) Query(q proto.Message) (proto.Message, error)   { return q, nil }
func (stateless) Snapshot() (io.WriterTo, error)                 { return bytes.NewReader(nil), nil }
func (stateless) Restore(io.Reader) error                        { return nil }

func main() {
	system := actor.NewActorSystem()
	n, err := raftnode.Start(context.Background(), system, raftnode.Config{
		Address: os.Args[1], Peers: os.Args[2:], TLS: certs.FromFiles("tls/ca.pem", "tls/node.pem", "tls/node.key"),
		DataDir: "data", Group: "votes", Machine: func() consensus.Machine { return stateless{} }, TargetVoters: 5,
	})
	if err != nil {
		log.Fatal(err)
	}
	for range time.Tick(200 * time.Millisecond) {
		fmt.Println(countVoters(system, n))
	}
}

func countVoters(system *actor.ActorSystem, n *raftnode.Node) (int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if _, err := n.Propose(ctx, &emptypb.Empty{}); err != nil {
		return 0, err
	}
	status, err := consensus.Reply[*consensus.Status](live.Ask(ctx, system, n.Group(), &consensus.GetStatus{}))
	return len(status.GetVoters()), err
}
