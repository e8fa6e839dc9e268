// Kv is a replicated key-value store. Raft, the membership, a hash ring and an actor of its own share one actor system
// and one UDP port. It serves HTTP on the TCP port with the same number.
package main

import (
	"bytes"
	"context"
	"encoding/json"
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
	"github.com/hupe1980/rivven-cluster/actors/live"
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

// handle serves a route with a function that returns a StringValue.
func handle(route string, answer func(ctx context.Context, key, body string) (any, error)) {
	http.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		defer cancel()
		if body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 64<<10)); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		} else if text, err := consensus.Reply[*wrapperspb.StringValue](answer(ctx, r.PathValue("key"), string(body))); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable) // a PUT may still take effect
		} else {
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			_, _ = fmt.Fprintln(w, text.GetValue())
		}
	})
}

func main() {
	address := flag.String("address", "", "the host:port of this node; the arguments are those of its peers")
	flag.Parse()
	system := actor.NewActorSystem()
	n, err := raftnode.Start(context.Background(), system, raftnode.Config{
		Address: *address, Peers: flag.Args(), TLS: certs.FromFiles("tls/ca.pem", "tls/node.pem", "tls/node.key"),
		DataDir: "data", Group: "kv", Machine: newStore,
		Membership: &raftnode.Membership{},
	})
	if err != nil {
		log.Fatal(err)
	}
	system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) { //nolint:errcheck // no other actor has this name
		if key, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			ctx.Respond(wrapperspb.String(fmt.Sprintf("node %d owns %s", n.ID(), key.GetValue())))
		}
	}), "owner")

	handle("PUT /keys/{key}", func(ctx context.Context, key, value string) (any, error) {
		return n.Propose(ctx, &structpb.Struct{Fields: map[string]*structpb.Value{key: structpb.NewStringValue(value)}})
	})
	handle("GET /keys/{key}", func(ctx context.Context, key, _ string) (any, error) {
		return n.Query(ctx, wrapperspb.String(key))
	})
	handle("GET /members", func(ctx context.Context, _, _ string) (any, error) {
		members, err := n.SwimMembers(ctx)
		up := map[uint64]bool{}
		for _, m := range members {
			up[m.GetNodeId()] = m.Up()
		}
		return wrapperspb.String(fmt.Sprint(up)), err
	})
	handle("GET /owners/{key}", func(ctx context.Context, key, _ string) (any, error) {
		owner, err := n.KeyOwner(key)
		if err != nil {
			return nil, err
		}
		return live.Ask(ctx, system, actor.NewPID(owner.GetAddress(), "owner"), wrapperspb.String(key))
	})
	go func() { log.Fatal((&http.Server{Addr: *address, ReadTimeout: 10 * time.Second}).ListenAndServe()) }()
	interrupted, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(interrupted, func() { _ = n.Shutdown(context.Background()) }) // Err reports a failure
	<-n.Done()
	if err := n.Err(); err != nil {
		log.Fatal(err)
	}
}
