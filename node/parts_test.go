package node_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/raftnode"
	"github.com/hupe1980/rivven-cluster/node/swimnode"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

func quietSystem() *actor.ActorSystem {
	return live.NewSystem(actors.WithLogger(zap.NewNop())).ActorSystem
}

func newCounter() consensus.Machine { return &counter{} }

func (f *fleet) tlsOf(i int) certs.Source {
	dir := filepath.Join(f.dataDir(i), "tls")
	return certs.FromFiles(filepath.Join(dir, "ca.pem"), filepath.Join(dir, "node.pem"), filepath.Join(dir, "node.key"))
}

func stopAtEnd(t *testing.T, n interface{ Shutdown(context.Context) error }, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// An app can move from StartSwim to package swimnode one node at a time.
func TestSwimnodeJoinsStartSwim(t *testing.T) {
	t.Parallel()
	f, ctx, system := newFleet(t, 2), t.Context(), quietSystem()
	other, err := node.StartSwim(ctx, f.config(0), node.WithLogger(f.log))
	stopAtEnd(t, other, err)
	cfg := f.config(1)
	alone := swimnode.Config{Address: cfg.Bind, Peers: cfg.Peers, TLS: f.tlsOf(1), Tags: map[string]string{"zone": "a"}, Protocol: cfg.Gossip.Protocol()}
	for want, bad := range map[string]swimnode.Config{
		"no certificate":  {Address: cfg.Bind},
		"not a host:port": {TLS: alone.TLS},
		"peer ":           {Address: cfg.Bind, TLS: alone.TLS, Peers: []string{"x"}},
		"2048":            {Address: cfg.Bind, TLS: alone.TLS, Tags: map[string]string{"x": strings.Repeat("x", 3000)}},
	} {
		if _, err := swimnode.Start(ctx, system, bad); !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("got %v, want %q", err, want)
		}
	}
	for range 2 {
		n, err := swimnode.Start(ctx, system, alone)
		stopAtEnd(t, n, err)
		until(t, "it has joined", time.Minute, func() error { return seesAlive(other, 2) })
		until(t, "it knows whom to tell that it leaves", time.Minute, func() error {
			if all, err := n.Members(ctx); err != nil || len(all) < 2 {
				return errors.Join(err, fmt.Errorf("it knows %v", all))
			}
			return nil
		})
		system.Root.Send(n.Swim(), &membership.UpdateTags{Tags: map[string]string{"roles": "broker"}})
		all, err := n.Members(ctx)
		if !slices.ContainsFunc(all, func(m *membership.Member) bool {
			return m.HasRole("broker") && m.Zone() == "a" && m.GetAddress() == n.Address()
		}) {
			t.Errorf("got %v, %v, want a broker in zone a", all, err)
		}
		if err := n.Shutdown(ctx); err != nil {
			t.Fatal(err)
		}
		until(t, "it has left", time.Minute, func() error { return seesAlive(other, 1) })
	}
}

func TestRaftnodeContinuesTheGroupOfStartRaft(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	f, ctx, system := newFleet(t, 3), t.Context(), quietSystem()
	configOf := func(i int) node.Config {
		cfg := f.config(i)
		cfg.Peers, cfg.Raft.SnapshotThreshold = cfg.Peers[:2], 5
		return cfg
	}
	alone := func(i int, group string) raftnode.Config {
		cfg := configOf(i)
		return raftnode.Config{Address: cfg.Bind, Peers: cfg.Peers, TLS: f.tlsOf(i), DataDir: cfg.DataDir, Group: group, Machine: newCounter, SnapshotThreshold: 5}
	}
	wantCount := func(n *raftnode.Node) {
		t.Helper()
		until(t, "it has the sum", time.Minute, func() error {
			if sum, err := n.Query(ctx, wrapperspb.Int64(0)); !proto.Equal(sum, wrapperspb.Int64(20)) {
				return fmt.Errorf("got %v, %w", sum, err)
			}
			return nil
		})
	}
	first, err := raftnode.Start(ctx, quietSystem(), alone(0, "sum"))
	stopAtEnd(t, first, err)
	ended, cancel := context.WithCancel(ctx)
	cancel()
	if _, err := first.Propose(ended, wrapperspb.Int64(1)); !strings.Contains(fmt.Sprint(err), "waits to form or join") {
		t.Errorf("without its peer: got %v", err)
	}
	old, err := node.StartRaft(ctx, node.RaftConfig{Node: configOf(1), Group: "sum", Machine: newCounter}, node.WithLogger(f.log))
	stopAtEnd(t, old, err)
	until(t, "a leader", time.Minute, func() error {
		_, err := first.Propose(ctx, wrapperspb.Int64(0))
		return err
	})
	for range 20 {
		if _, err := first.Propose(ctx, wrapperspb.Int64(1)); err != nil {
			t.Fatal(err)
		}
	}
	if err := old.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	for group, want := range map[string]string{"other": "contains group sum", "a/b": "want 1 to", "meta": "other than"} {
		if _, err := raftnode.Start(ctx, system, alone(1, group)); !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("group %s: got %v, want %q", group, err, want)
		}
	}
	second, err := raftnode.Start(ctx, system, alone(1, "sum"))
	stopAtEnd(t, second, err)
	wantCount(second)
	late, err := raftnode.Start(ctx, quietSystem(), alone(2, "sum")) // it needs a snapshot
	stopAtEnd(t, late, err)
	wantCount(late)
}
