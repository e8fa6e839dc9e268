package router

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// TestCallsFromOutsideOfActors runs in a bubble, because the calls wait.
func TestCallsFromOutsideOfActors(t *testing.T) {
	w := newWorld(t, 1, 2, Limits{})
	w.RunInBubble(t, func() {
		w.addKind("cart", 7, 2, 1)
		m := w.addMachine("names", 8, 1)
		w.publish()
		system := w.nodes[1].system.ActorSystem
		ctx := context.Background()
		// call runs a call on a goroutine of its own while the world goes on.
		call := func(f func() (proto.Message, error)) (answer proto.Message, err error) {
			var done atomic.Bool
			go func() {
				answer, err = f()
				done.Store(true)
			}()
			w.RunUntil(done.Load, time.Minute)
			return answer, err
		}
		answer, err := call(func() (proto.Message, error) {
			return Request(ctx, system, "cart", "a", wrapperspb.String("x"), WithRequestID("1"))
		})
		if s, ok := answer.(*wrapperspb.StringValue); err != nil || !ok || s.GetValue() != "did x" {
			t.Errorf("request: %v, %v", answer, err)
		}
		answer, err = call(func() (proto.Message, error) {
			return Propose[*wrapperspb.Int64Value](ctx, system, Target{Kind: "names"}, wrapperspb.String("x"))
		})
		if n, ok := answer.(*wrapperspb.Int64Value); err != nil || !ok || n.GetValue() != 1 {
			t.Errorf("proposal: %v, %v", answer, err)
		}
		_, err = call(func() (proto.Message, error) {
			return Propose[*wrapperspb.Int64Value](ctx, system, Target{Kind: "names"}, wrapperspb.String("refuse"))
		})
		if refusal := (*consensus.Error)(nil); !errors.As(err, &refusal) || refusal.Reason != "taken" || !errors.Is(err, partition.ErrRefused) || err.Error() != "the name is taken" {
			t.Errorf("refused proposal: %v", err)
		}
		_, err = call(func() (proto.Message, error) {
			return Query[*wrapperspb.StringValue](ctx, system, Target{Kind: "names"}, wrapperspb.String("x"))
		})
		if err == nil || !strings.Contains(err.Error(), "Int64Value, want *wrapperspb.StringValue") {
			t.Errorf("query of another type: %v", err)
		}
		_, err = call(func() (proto.Message, error) {
			return Propose[proto.Message](ctx, system, Target{Kind: "names", Partition: 5}, wrapperspb.String("x"))
		})
		if !errors.Is(err, partition.ErrInvalid) {
			t.Errorf("partition that doesn't exist: %v", err)
		}
		for _, g := range w.groups {
			g.leader = nil
		}
		began := w.Now()
		_, err = call(func() (proto.Message, error) {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
			return Request(ctx, system, "cart", "a", wrapperspb.String("x"))
		})
		if waited := w.Now() - began; !errors.Is(err, partition.ErrUnknownOutcome) || waited > 2*time.Second || waited < 1800*time.Millisecond {
			t.Errorf("request without a leader failed after %v: %v", waited, err)
		}
		if len(m.list) != 1 {
			t.Errorf("the state machine applied %q", m.list)
		}
	})
}

func TestRequestIDsAreLimited(t *testing.T) {
	w := newWorld(t, 1, 1, Limits{})
	_, err := Request(t.Context(), w.nodes[0].system.ActorSystem, "cart", "a", wrapperspb.String("x"), WithRequestID(strings.Repeat("x", 65)))
	if !errors.Is(err, partition.ErrInvalid) {
		t.Fatal(err)
	}
}

func TestNoRequestOutlivesItsSession(t *testing.T) {
	w := newWorld(t, 1, 1, Limits{})
	n := w.nodes[0]
	c := n.caller()
	n.system.Root.RequestWithCustomSender(n.router, &request{kind: "cart", key: "a", timeout: 24 * time.Hour}, c.pid)
	w.run(30*time.Minute + time.Second)
	if !strings.Contains(c.text(), "CODE_UNAVAILABLE") {
		t.Fatal(c.text())
	}
}

func TestDrainRefusesOnlyNewRequests(t *testing.T) {
	w := newWorld(t, 1, 1, Limits{})
	w.addKind("cart", 7, 1, 1)
	w.groups["cart.7.0"].delay.Min = time.Second
	w.publish()
	n := w.nodes[0]
	c := n.caller()
	c.request("cart", "a", wrapperspb.String("open"))
	w.run(time.Millisecond)
	n.system.Root.Send(n.router, &Drain{})
	c.request("cart", "a", wrapperspb.String("late"))
	w.run(2 * time.Second)
	if !strings.HasSuffix(c.text(), `had no effect: the node is stopping" "did open"]`) {
		t.Fatal(c.text())
	}
}
