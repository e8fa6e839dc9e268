package node_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// blockingApp has one partition whose keys count. The text "block" waits for release first.
type blockingApp struct {
	t       *testing.T
	node    *node.Node
	kind    ringactor.Kind
	release chan struct{}

	blocked, attempts atomic.Int32
	failure           atomic.Pointer[string]
}

func newBlockingApp(t *testing.T) *blockingApp {
	a := &blockingApp{t: t, release: make(chan struct{})}
	a.kind = ringactor.Durable("app", a.handle, ringactor.Partitions(1)).With(ringactor.Activity(func(ctx context.Context, _ string, _ *wrapperspb.BoolValue) (proto.Message, error) {
		a.attempts.Add(1)
		<-ctx.Done()
		return nil, ctx.Err()
	}, ringactor.AttemptTimeout(time.Hour)))
	return a
}

func (a *blockingApp) handle(t *ringactor.Turn, count *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case *ringactor.Failure:
		a.failure.Store(&m.Reason)
	case *wrapperspb.StringValue:
		switch m.GetValue() {
		case "block":
			a.blocked.Add(1)
			select {
			case <-a.release:
			case <-a.t.Context().Done():
			}
			count.Value++
			t.Send("app", "witness", wrapperspb.String("add"))
		case "add":
			count.Value++
		case "call":
			t.Call("app", "callee", wrapperspb.String("block"))
		case "remind":
			t.After(0, wrapperspb.String("block"))
		case "work":
			t.Run(wrapperspb.Bool(true))
		}
	}
	return count, nil
}

// start runs a node whose watchdogs are twenty times as fast as usual.
func (a *blockingApp) start(f *fleet, options ...node.Option) {
	system := live.NewSystem().ActorSystem
	system.Extensions.Register(&lowered.Limits{lowered.WatchInterval: int64(25 * time.Millisecond)})
	options = append(options, node.WithKinds(a.kind), node.WithLogger(f.log), node.WithLimits(node.Limits{FormAloneAfter: time.Millisecond}))
	n, err := node.Start(a.t.Context(), system, f.config(0), options...)
	if err != nil {
		a.t.Fatal(err)
	}
	a.node = n
	a.t.Cleanup(a.stop)
}

func (a *blockingApp) request(key, text string) (int64, error) {
	ctx, cancel := context.WithTimeout(a.t.Context(), time.Minute)
	defer cancel()
	count, err := ringactor.Request[*wrapperspb.Int64Value](ctx, a.node, a.kind, key, wrapperspb.String(text))
	return count.GetValue(), err
}

func (a *blockingApp) want(key, text string, want int64) {
	a.t.Helper()
	if got, err := a.request(key, text); got != want || err != nil {
		a.t.Fatalf("%s to %s: got %d and %v, want %d", text, key, got, err, want)
	}
}

func (a *blockingApp) awaitFinding(cause client.Cause, want bool) {
	a.t.Helper()
	until(a.t, fmt.Sprint("the status has ", cause, ": ", want), time.Minute, func() error {
		res, err := a.node.System().Root.RequestFuture(a.node.System().NewLocalPID(actors.NameNode), &node.GetDiagnosis{}, time.Minute).Result()
		if err == nil && slices.ContainsFunc(res.(*client.Diagnosis).Findings, func(f client.Finding) bool { return f.Cause == cause }) != want {
			err = fmt.Errorf("got %+v", res)
		}
		return err
	})
}

func awaitAtLeast(t *testing.T, what string, count *atomic.Int32, want int32) {
	t.Helper()
	until(t, what, time.Minute, func() error {
		if got := count.Load(); got < want {
			return fmt.Errorf("%d of %d", got, want)
		}
		return nil
	})
}

func TestInputsThatBlockAreSetAside(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	a := newBlockingApp(t)
	a.start(newFleet(t, 1))
	a.want("worker", "work", 0)
	awaitAtLeast(t, "the activity runs", &a.attempts, 1)
	a.want("caller", "call", 0)
	a.want("reminded", "remind", 0)
	if _, err := a.request("asked", "block"); !errors.Is(err, ringactor.ErrPanicked) {
		t.Fatalf("got %v, want %v", err, ringactor.ErrPanicked)
	}
	a.want("asked", "add", 1)
	a.awaitFinding(client.CauseDeadLetters, true)
	a.awaitFinding(client.CauseHandlerBlocked, true)
	until(t, "the call fails", time.Minute, func() error {
		if reason := a.failure.Load(); reason == nil || *reason != "blocked" {
			return errors.New("no Failure has the reason blocked")
		}
		return nil
	})
	if calls, attempts := a.blocked.Load(), a.attempts.Load(); calls != 9 || attempts != 1 {
		t.Errorf("%d calls block and the activity has had %d attempts, want 9 and 1", calls, attempts)
	}

	close(a.release)
	a.awaitFinding(client.CauseHandlerBlocked, false)
	for key, count := range map[string]int64{"asked": 1, "callee": 0, "reminded": 0, "witness": 0} {
		a.want(key, "get", count)
	}
	a.want("asked", "block", 2)
}

func TestSlowHandlerHoldsUpOnlyItsKey(t *testing.T) {
	t.Parallel()
	a := newBlockingApp(t)
	a.start(newFleet(t, 1))
	slow := make(chan error, 1)
	go func() {
		_, err := a.request("slow", "block")
		slow <- err
	}()
	awaitAtLeast(t, "the handler blocks", &a.blocked, 1)
	a.want("other", "add", 1)
	close(a.release)
	if err := <-slow; err != nil {
		t.Fatal(err)
	}
	a.want("slow", "get", 1)
}

func TestPausedNodeRunsNoCodeOfTheApp(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	var singletons atomic.Int32
	singleton := node.WithKinds(ringactor.SingletonFunc("one", func(ctx context.Context, _ ringactor.Node, _ uint64) error {
		singletons.Add(1)
		<-ctx.Done()
		return nil
	}))
	a, f := newBlockingApp(t), newFleet(t, 1)
	restart := func(options ...node.Option) {
		a.stop()
		a.start(f, options...)
	}
	a.start(f, singleton)
	a.want("worker", "work", 0)
	awaitAtLeast(t, "the activity runs", &a.attempts, 1)
	awaitAtLeast(t, "the singleton runs", &singletons, 1)

	restart(singleton, node.WithAppPaused())
	a.awaitFinding(client.CauseAppPaused, true)
	_, err := a.request("worker", "add")
	if !errors.Is(err, ringactor.ErrUnavailable) || a.attempts.Load() != 1 || singletons.Load() != 1 {
		t.Errorf("got %v after %d attempts and %d singletons", err, a.attempts.Load(), singletons.Load())
	}

	restart(singleton)
	a.want("worker", "add", 1)
	awaitAtLeast(t, "the activity runs again", &a.attempts, 2)
	awaitAtLeast(t, "the singleton runs again", &singletons, 2)
}

// stop doesn't wait for the activity, which gets until five seconds before the deadline.
func (a *blockingApp) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_ = a.node.Shutdown(ctx)
	<-a.node.Done()
}
