package testkit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

var visits = ringactor.Durable("visits", func(_ *ringactor.Turn, count *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
	count.Value++
	return count, nil
}, ringactor.Partitions(1))

func visit(ctx context.Context, n ringactor.Node) (int64, error) {
	count, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, visits, "a", wrapperspb.Bool(true))
	return count.GetValue(), err
}

// visitors are tasks on every node under faults. It returns the hash of the trace.
func visitors(t *testing.T, seed uint64, bubble bool) uint64 {
	t.Helper()
	var w *World
	seen, began, ended := make(map[int64]bool), 0, 0
	again := false // node 2 serves after its restart
	visitor := func(ctx context.Context, n *node.Node) error {
		began++
		again = again || n.Config().ID == 2 && w.Now() > 6*time.Second
		defer func() { ended++ }()
		for ctx.Err() == nil {
			if count, err := visit(ctx, n); err == nil {
				w.Require("no count comes twice", !seen[count], "%d", count)
				seen[count] = true
			}
			if !bubble {
				_ = Sleep(ctx, 200*time.Millisecond)
				continue
			}
			select {
			case <-ctx.Done():
			case <-time.After(200 * time.Millisecond):
			}
		}
		return ctx.Err()
	}
	r := runSeed(t, seed, Scenario{
		For: 12 * time.Second, Kinds: []ringactor.Kind{visits}, Chaos: Mixed, Bubble: bubble, Serve: visitor,
		Setup: func(world *World) {
			w = world
			w.Node(1).Go("second", visitor)
			w.At(6*time.Second, w.Node(2).Restart)
			w.Eventually("tasks are served", time.Minute, func(View) error {
				if len(seen) < 100 || !again {
					return fmt.Errorf("%d answers; node 2 serves again: %v", len(seen), again)
				}
				return nil
			})
		},
	}, runOptions{})
	if r.failure != nil || ended != began {
		t.Fatalf("%d of %d tasks have ended: %s", ended, began, r.report)
	}
	return r.hash
}

func TestTasksReplayUnderFaults(t *testing.T) {
	await.Medium(t)
	for _, bubble := range []bool{false, true} {
		for i := range uint64(max(*seedsFlag, 1)) {
			seed := *seedFlag + i
			if first, again := visitors(t, seed, bubble), visitors(t, seed, bubble); first != again {
				t.Errorf("bubble=%v: seed %d has the traces %x and %x", bubble, seed, first, again)
			}
		}
	}
}

// A dead letter starts a goroutine in protoactor that waits for a second.
func TestBubbleOutlastsTimersOfProtoactor(t *testing.T) {
	Run(t, Scenario{For: 500 * time.Millisecond, Bubble: true, Chaos: Mixed, Setup: func(w *World) {
		w.Node(1).System().Root.Send(w.Node(1).System().NewLocalPID("nobody"), "lost")
	}})
}

func TestCrashedTaskReachesNoOtherNode(t *testing.T) {
	for _, bubble := range []bool{false, true} {
		Run(t, Scenario{Nodes: 2, For: time.Second, ActorsOnly: true, Bubble: bubble, Setup: func(w *World) {
			probe := w.ProbeOn(w.Node(2), "probe")
			sent := false
			w.Node(1).Go("sender", func(ctx context.Context, n *node.Node) error {
				to := actor.NewPID(w.Node(2).Address(), "probe")
				n.System().Root.Send(to, wrapperspb.String("before"))
				<-ctx.Done()
				n.System().Root.Send(to, wrapperspb.String("after"))
				sent = true
				return ctx.Err()
			})
			ExpectMsg[*wrapperspb.StringValue](probe, time.Minute)
			w.Node(1).Restart()
			probe.ExpectNone(5 * time.Second)
			w.Require("the task has gone on", sent, "it still waits")
		}})
	}
}

func TestErrorOfATaskFailsTheSeed(t *testing.T) {
	err := Find(Scenario{Nodes: 1, ActorsOnly: true, Serve: func(context.Context, *node.Node) error {
		return errors.New("no database")
	}}, 1)
	if err == nil || !strings.Contains(err.Error(), "task serve of node 1: no database") {
		t.Errorf("got %v", err)
	}
}
