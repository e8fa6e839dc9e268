// Kv is a replicated key-value store. Raft, the membership, a hash ring and an actor of its own share one actor system
// and one UDP port. It serves HTTP on the TCP port with the same number. "kv dev" runs three nodes in one process.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/raftnode"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// store is the state machine. A command is a Struct with the values to set, and a query is a key. A missing key is empty.
type store struct{ values map[string]string }

func newStore() consensus.Machine { return &store{values: map[string]string{}} }

func (s *store) Apply(e consensus.Entry) (proto.Message, error) {
	put, _ := e.Command.(*structpb.Struct)
	for key, value := range put.GetFields() { // the keys differ, so their order doesn't matter
		s.values[key] = value.GetStringValue()
	}
	return wrapperspb.String("stored"), nil
}

func (s *store) Query(query proto.Message) (proto.Message, error) {
	key, _ := query.(*wrapperspb.StringValue)
	return wrapperspb.String(s.values[key.GetValue()]), nil
}

func (s *store) Snapshot() (io.WriterTo, error) {
	copied, err := json.Marshal(s.values)
	return bytes.NewReader(copied), err
}

func (s *store) Restore(r io.Reader) error {
	clear(s.values)
	return json.NewDecoder(r).Decode(&s.values)
}

// serve runs a node and its routes until ctx ends or the node fails.
func serve(ctx context.Context, system *actor.ActorSystem, cfg raftnode.Config) error {
	cfg.Group = "kv"
	cfg.Machine = newStore
	cfg.Membership = &raftnode.Membership{}
	n, err := raftnode.Start(ctx, system, cfg)
	if err != nil {
		return err
	}
	_, err = system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if key, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			ctx.Respond(wrapperspb.String(fmt.Sprintf("node %d owns %s", n.ID(), key.GetValue())))
		}
	}), "owner")
	if err == nil {
		server := &http.Server{Addr: cfg.Address, Handler: routes(system, n), ReadTimeout: 10 * time.Second}
		defer func() { _ = server.Close() }()
		failed := make(chan error, 1)
		go func() { failed <- server.ListenAndServe() }()
		select {
		case err = <-failed:
		case <-ctx.Done():
		case <-n.Done():
			return n.Err()
		}
	}
	return errors.Join(err, n.Shutdown(context.Background()))
}

func main() {
	address := flag.String("address", "", "the host:port of this node; the arguments are those of its peers")
	flag.Parse()
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	if flag.Arg(0) == "dev" {
		err = dev(ctx)
	} else {
		err = serve(ctx, actor.NewActorSystem(), raftnode.Config{
			Address: *address,
			Peers:   flag.Args(),
			TLS:     certs.FromFiles("tls/ca.pem", "tls/node.pem", "tls/node.key"),
			DataDir: "data",
		})
	}
	if err != nil {
		log.Fatal(err)
	}
}
