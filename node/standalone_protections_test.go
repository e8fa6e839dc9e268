package node_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

func askGroup(ctx context.Context, n *node.Node, request proto.Message) (proto.Message, error) {
	return consensus.Reply[proto.Message](live.Ask(ctx, n.System(), n.Group(), request))
}

// startCounters starts three nodes with StartRaft, and waits until each has committed a command.
func startCounters(t *testing.T, change func(i int, cfg *node.RaftConfig)) (nodes []*node.Node) {
	t.Helper()
	f := newFleet(t, 3)
	for i := range 3 {
		cfg := node.RaftConfig{Node: f.config(i), Group: "counter", Machine: newCounter}
		cfg.Node.Admin.Bind = config.AdminOff
		change(i, &cfg)
		n, err := node.StartRaft(t.Context(), cfg, node.WithLogger(f.log))
		stopAtEnd(t, n, err)
		nodes = append(nodes, n)
	}
	f.ready(nodes...)
	for _, n := range nodes {
		until(t, "a commit", time.Minute, func() error {
			_, err := askGroup(t.Context(), n, consensus.NewPropose(wrapperspb.Int64(1)))
			return err
		})
	}
	return nodes
}

// haltsAtZero is a state machine that can't apply the command 0.
type haltsAtZero struct{ consensus.Machine }

func (m haltsAtZero) Apply(e consensus.Entry) (proto.Message, error) {
	if proto.Equal(e.Command, wrapperspb.Int64(0)) {
		return nil, fmt.Errorf("%w: zero", consensus.ErrHalt)
	}
	return m.Machine.Apply(e)
}

func TestStartRaftReportsAHalt(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	faults := make(chan error, 10)
	nodes := startCounters(t, func(i int, cfg *node.RaftConfig) {
		cfg.OnFault = func(err error) { faults <- fmt.Errorf("node %d: %w", i+1, err) }
		if i == 2 {
			cfg.Machine = func() consensus.Machine { return haltsAtZero{newCounter()} }
		}
	})
	until(t, "a commit", time.Minute, func() error {
		_, err := askGroup(t.Context(), nodes[0], consensus.NewPropose(wrapperspb.Int64(0)))
		return err
	})
	if err := await.Value(t, faults); !errors.Is(err, consensus.ErrHalted) || !strings.HasPrefix(err.Error(), "node 3") {
		t.Errorf("got %v, want that node 3 has halted", err)
	}
	select {
	case <-nodes[2].Done():
		t.Errorf("it has stopped: %v", nodes[2].Err())
	default:
	}
}

// Callers propose without a pause through a follower that shuts down.
func TestShutdownOfStartRaftLeavesNoOutcomeUnknown(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	nodes := startCounters(t, func(int, *node.RaftConfig) {})
	follower := nodes[0]
	if status, _ := consensus.Reply[*consensus.Status](askGroup(t.Context(), follower, &consensus.GetStatus{})); status.GetRole() == consensus.RoleLeader {
		follower = nodes[1]
	}
	var callers, busy sync.WaitGroup
	var unknown atomic.Int64
	for range 16 {
		busy.Add(1)
		callers.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var err error
			for first := true; err == nil; first = false {
				_, err = askGroup(ctx, follower, consensus.NewPropose(wrapperspb.Int64(1)))
				if first {
					busy.Done()
				}
			}
			if errors.Is(err, consensus.ErrUnknownOutcome) {
				unknown.Add(1)
			}
		})
	}
	busy.Wait()
	if err := follower.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	callers.Wait()
	if unknown.Load() > 0 {
		t.Errorf("%d of 16 callers don't know their outcome", unknown.Load())
	}
}

func TestWarnsOfTheAppsOwnCertificate(t *testing.T) {
	t.Parallel()
	f, issued := newFleet(t, 1), time.Now().Add(-340*24*time.Hour)
	ca, err := certs.NewCA("rivven", issued, certs.DefaultCAValidity)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.IssueNode(1, issued, 365*24*time.Hour, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca.Certificate)
	core, lines := observer.New(zap.WarnLevel)
	cfg := node.RaftConfig{Node: f.config(0), Group: "counter", Machine: newCounter}
	cfg.Node.Admin.Bind = config.AdminOff
	n, err := node.StartRaft(t.Context(), cfg, node.WithLogger(zap.New(core)), node.WithCertificates(certs.Static(roots, pair)))
	stopAtEnd(t, n, err)
	until(t, "a warning", 20*time.Second, func() error {
		if lines.FilterMessage("certificate expires soon").Len() == 0 {
			return errors.New("there is none")
		}
		return nil
	})
}
