package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node/raftnode"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// dev runs three nodes on loopback until ctx ends. Their certificates and their data last only for this run.
func dev(ctx context.Context) error {
	ca, err := certs.NewCA("kv", time.Now(), 0)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "kv")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	onlyErrors := actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	})

	peers := []string{"127.0.0.1:7101", "127.0.0.1:7102", "127.0.0.1:7103"}
	fmt.Println("three nodes serve HTTP at", strings.Join(peers, ", "))
	ctx, stopAll := context.WithCancel(ctx)
	defer stopAll()
	var nodes sync.WaitGroup
	failures := make([]error, len(peers))
	for i, address := range peers {
		nodes.Go(func() {
			defer stopAll()
			id := uint64(i + 1)
			certificate, err := ca.IssueNode(id, time.Now(), 0)
			if err != nil {
				failures[i] = err
				return
			}
			failures[i] = serve(ctx, actor.NewActorSystem(onlyErrors), raftnode.Config{
				Address: address,
				Peers:   peers,
				TLS:     certs.Static(ca.Pool(), certificate),
				DataDir: filepath.Join(dir, fmt.Sprint(id)),
			})
		})
	}
	nodes.Wait()
	return errors.Join(failures...)
}
