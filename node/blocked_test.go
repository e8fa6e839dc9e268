//go:build long

package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func waitInHandler(release <-chan struct{}) { <-release }

// Many blocked handlers are reported, and hold up neither other partitions nor the end of the node.
func TestBlockedHandlers(t *testing.T) {
	t.Parallel()
	const partitions = 32
	var blocked atomic.Int32
	passing := make(chan struct{})
	kind := func(name string, partitions uint32, release <-chan struct{}) ringactor.Kind {
		return ringactor.Durable(name, func(_ *ringactor.Turn, v *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
			blocked.Add(1)
			waitInHandler(release)
			v.Value++
			return v, nil
		}, ringactor.Partitions(partitions))
	}
	stuck, slow := kind("stuck", partitions, t.Context().Done()), kind("slow", 1, passing)
	out := &lockedBuffer{}
	n := newFleet(t, 1).start(0, node.WithKinds(stuck, slow), node.WithSlog(slog.New(slog.NewTextHandler(out, nil))))
	awaitFinding := func(want bool) {
		until(t, fmt.Sprint("the status names key and stack: ", want), time.Minute, func() error {
			res, err := n.System().Root.RequestFuture(n.System().NewLocalPID(actors.NameNode), &node.GetDiagnosis{}, time.Minute).Result()
			if err != nil {
				return err
			}
			found := false
			for _, f := range res.(*client.Diagnosis).Findings {
				found = found || f.Cause == client.CauseHandlerBlocked && strings.Contains(f.Message, `"user-1"`) && strings.Contains(f.Message, "waitInHandler")
			}
			if found != want {
				return fmt.Errorf("got %+v", res)
			}
			return nil
		})
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	request := func() error {
		_, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, slow, "user-1", wrapperspb.Int64(1))
		return err
	}
	first := make(chan error, 1)
	go func() { first <- request() }()
	awaitFinding(true)
	flushLog(n)
	if log := out.String(); !strings.Contains(log, "key=user-1") || !strings.Contains(log, "waitInHandler") {
		t.Errorf("the log lacks key or stack:\n%s", log)
	}
	close(passing)
	awaitFinding(false)

	blocked.Store(0)
	for i := range 20 * partitions {
		n.System().Root.Send(stuck.PID(fmt.Sprint(i)), wrapperspb.Int64(1))
	}
	until(t, "all partitions block", time.Minute, func() error {
		if got := blocked.Load(); got < partitions {
			return fmt.Errorf("%d do", got)
		}
		return nil
	})
	if err := errors.Join(<-first, request(), n.Shutdown(ctx)); err != nil {
		t.Fatal(err)
	}
}

// blockedMachine doesn't return from Apply.
type blockedMachine struct {
	consensus.Machine
	entered func()
	release <-chan struct{}
}

func (m blockedMachine) Apply(consensus.Entry) (proto.Message, error) {
	m.entered()
	<-m.release
	return nil, nil
}

func TestShutdownReturnsWhileAMachineBlocks(t *testing.T) {
	t.Parallel()
	ctx, entered := context.WithTimeout(t.Context(), time.Minute)
	defer entered()
	release := make(chan struct{})
	kind := ringactor.Machine("stuck", func() consensus.Machine { return blockedMachine{metadata.New(), entered, release} })
	n := newFleet(t, 1).start(0, node.WithKinds(kind))
	if _, err := ringactor.Apply[*wrapperspb.Int64Value](ctx, n, kind, "a", wrapperspb.Int64(1)); ctx.Err() == nil {
		t.Fatalf("the machine was not called: %v", err)
	}
	if err := n.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
	close(release)
	<-n.Done()
}

// The context has no deadline, so only the drain's own timeout can end the wait.
func TestShutdownNamesTheActorsThatBlock(t *testing.T) {
	t.Parallel()
	type blocker func(ctx context.Context, entered func(), release <-chan struct{}) *node.Node
	for name, start := range map[string]blocker{
		actors.NameGroups: func(ctx context.Context, entered func(), release <-chan struct{}) *node.Node {
			kind := ringactor.Machine("stuck", func() consensus.Machine { return blockedMachine{metadata.New(), entered, release} })
			n := newFleet(t, 1).start(0, node.WithKinds(kind))
			_, _ = ringactor.Apply[*wrapperspb.Int64Value](ctx, n, kind, "a", wrapperspb.Int64(1))
			return n
		},
		lifetime.Name: func(_ context.Context, entered func(), release <-chan struct{}) *node.Node { // it stops last
			n := newFleet(t, 1).start(0)
			_, _ = lifetime.Of(n.System()).Spawn("stuck", func() actor.Actor {
				return actor.ReceiveFunc(func(actor.Context) {
					entered()
					<-release
				})
			})
			return n
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, entered := context.WithTimeout(t.Context(), time.Minute)
			defer entered()
			release := make(chan struct{})
			n := start(ctx, entered, release)
			<-ctx.Done()
			n.System().Root.Send(n.System().NewLocalPID(actors.NameNode), &node.Drain{Timeout: time.Second})
			returned := make(chan error, 1)
			go func() { returned <- n.Shutdown(context.Background()) }()
			select {
			case err := <-returned:
				if !strings.Contains(fmt.Sprint(err), name) {
					t.Errorf("got %v, want the name %s", err, name)
				}
			case <-time.After(time.Minute):
				t.Error("Shutdown doesn't return")
			}
			close(release)
			<-n.Done()
		})
	}
}

func TestABlockedBranchIsReportedWithItsStack(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	flow := workflow.Define("stuck", func(w *workflow.Run, _ int) (int, error) {
		return workflow.Go(w, func(w *workflow.Run) (int, error) {
			return workflow.Go(w, func(*workflow.Run) (int, error) {
				waitInHandler(release)
				return 1, nil
			}).Get()
		}).Get()
	})
	n := newFleet(t, 1).start(0, node.WithKinds(flow.Kind))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := flow.Execute(ctx, n, "a", 0)
		ended <- err
	}()
	until(t, "the status shows where the branch blocks", time.Minute, func() error {
		res, err := n.System().Root.RequestFuture(n.System().NewLocalPID(actors.NameNode), &node.GetDiagnosis{}, time.Minute).Result()
		if err != nil {
			return err
		}
		for _, f := range res.(*client.Diagnosis).Findings {
			if f.Cause == client.CauseHandlerBlocked && strings.Contains(f.Message, "waitInHandler (blocked_test.go:") {
				return nil
			}
		}
		return fmt.Errorf("got %+v", res)
	})
	close(release)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
}
