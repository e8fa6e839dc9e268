//go:build long

package node_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/remote"
)

// When a node shuts down, an app's own Raft groups get other leaders and stop. An actor on another node that watches a replica is
// notified immediately, not only when the node is declared dead.
func TestShutdownTransfersAndStopsAppGroups(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	for i := range f.nodes {
		f.start(i)
	}
	f.ready(f.nodes...)
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	pids := make([]*actor.PID, len(f.nodes))
	for i, n := range f.nodes {
		pids[i] = f.addCounter(n)
	}
	if _, err := consensus.Reply[*wrapperspb.Int64Value](live.Ask(ctx, f.nodes[0].System(), pids[0], consensus.NewPropose(wrapperspb.Int64(1)))); err != nil {
		t.Fatal(err)
	}
	if _, err := consensus.Reply[*consensus.LeadershipTransferred](live.Ask(ctx, f.nodes[0].System(), pids[0],
		&consensus.TransferLeadership{ToReplica: voterOf(t, f.nodes[0], pids[0], 1)})); err != nil {
		t.Fatal(err)
	}

	terminated := make(chan *actor.Terminated, 1)
	watched := make(chan struct{})
	f.nodes[1].System().Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			ctx.Watch(actor.NewPID(f.nodes[0].Address(), pids[0].GetId()))
			close(watched)
		case *actor.Terminated:
			terminated <- m
		}
	}))
	await.Value(t, watched)
	until(t, "the watch has arrived", 20*time.Second, func() error {
		status, err := remote.GetRemote(f.nodes[0].System()).Status(ctx)
		if err != nil || !slices.ContainsFunc(status.Peers, func(p remote.PeerStatus) bool { return p.WatchesIn > 0 }) {
			return fmt.Errorf("no watch by a peer: %w", err)
		}
		return nil
	})

	if err := f.nodes[0].Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	if _, runs := f.nodes[0].System().ProcessRegistry.GetLocal(actors.RaftName("counter")); runs {
		t.Error("the group still runs")
	}
	select {
	case m := <-terminated:
		if m.GetWhy() != actor.TerminatedReason_Stopped {
			t.Errorf("terminated as %v: the node was lost, its replica did not stop", m.GetWhy())
		}
	case <-ctx.Done():
		t.Error("the watcher was not told")
	}
	status, err := statusOf(f.nodes[1], pids[1])
	if err != nil || status.GetLeader() == nil || status.GetLeader().GetNodeId() == 1 {
		t.Errorf("after the shutdown the leader is %v: %v", status.GetLeader(), err)
	}
}
