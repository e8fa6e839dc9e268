package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/raftnode"
)

func routes(system *actor.ActorSystem, n *raftnode.Node) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("PUT /keys/{key}", route(func(ctx context.Context, key, value string) (any, error) {
		return n.Propose(ctx, &structpb.Struct{Fields: map[string]*structpb.Value{key: structpb.NewStringValue(value)}})
	}))
	mux.Handle("GET /keys/{key}", route(func(ctx context.Context, key, _ string) (any, error) {
		return n.Query(ctx, wrapperspb.String(key))
	}))
	mux.Handle("GET /members", route(func(ctx context.Context, _, _ string) (any, error) {
		members, err := n.SwimMembers(ctx)
		up := map[uint64]bool{}
		for _, m := range members {
			up[m.GetNodeId()] = m.Up()
		}
		return wrapperspb.String(fmt.Sprint(up)), err
	}))
	mux.Handle("GET /owners/{key}", route(func(ctx context.Context, key, _ string) (any, error) {
		owner, err := n.KeyOwner(key)
		if err != nil {
			return nil, err
		}
		return live.Ask(ctx, system, actor.NewPID(owner.GetAddress(), "owner"), wrapperspb.String(key))
	}))
	return mux
}

// A route answers a request with a StringValue.
type route func(ctx context.Context, key, body string) (any, error)

func (answer route) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
	defer cancel()
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 64<<10))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	text, err := consensus.Reply[*wrapperspb.StringValue](answer(ctx, r.PathValue("key"), string(body)))
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable) // a PUT may still take effect
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = fmt.Fprintln(w, text.GetValue())
}
