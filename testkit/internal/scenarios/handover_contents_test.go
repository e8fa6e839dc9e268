//go:build long

package scenarios_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The backlog needs several pages, and the next actor is faster than the network.
func TestScenarioHandoverOfSeveralPagesKeepsTheOrder(t *testing.T) {
	playMeters(t, 3, meterKinds[1].make, func(w *testkit.World, m *meters) {
		from := w.NodesWithout(m.ownerOf("a"))[0]
		first := m.owners["a"]
		m.perMessage = 100 * time.Millisecond
		for range 200 {
			padded := m.next("a").GetValue() + " " + strings.Repeat("x", 10<<10)
			from.System().Root.Send(m.kind.PID("a"), wrapperspb.String(padded))
		}
		w.RunFor(500 * time.Millisecond)
		askPartition(w, "meter", 0, &consensus.TransferLeadership{})
		for !first.isStopping && m.sent["a"] < 400 {
			m.tell(from, "a", 1)
			w.RunFor(50 * time.Millisecond)
		}
		m.perMessage = time.Microsecond
		m.requireAll(time.Minute)
		w.Require("the partition has moved", m.owners["a"] != first, "it hasn't")
	})
}

func TestScenarioHandoverKeepsHeaders(t *testing.T) {
	var bare int
	kind := func(p *actor.Props) ringactor.Kind {
		return meterKinds[1].make(p.Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
			return func(ctx actor.ReceiverContext, e *actor.MessageEnvelope) {
				if _, ok := e.Message.(*wrapperspb.StringValue); ok && e.GetHeader("tenant") != "acme" {
					bare++
				}
				next(ctx, e)
			}
		})))
	}
	playMeters(t, 3, kind, func(w *testkit.World, m *meters) {
		bare = 0
		owner := m.ownerOf("a")
		for range 500 {
			e := &actor.MessageEnvelope{Message: m.next("a")}
			e.SetHeader("tenant", "acme")
			w.NodesWithout(owner)[0].System().Root.Send(m.kind.PID("a"), e)
		}
		w.RunFor(50 * time.Millisecond)
		owner.Leave(20 * time.Second)
		m.requireAll(time.Minute)
		w.Require("the partition has moved", len(m.runs) > 1, "it hasn't")
		w.Require("only the first message has no header", bare == 1, "%d have none", bare)
	})
}

// The owner gets five messages, but its confirmation is held up until the resize has ended.
func TestScenarioResizeDeliversAtMostOnce(t *testing.T) {
	kind := func(p *actor.Props) ringactor.Kind { return meterKinds[1].make(p).With(ringactor.Resizable()) }
	for _, fault := range []string{"held replies", "frozen owner"} {
		t.Run(fault, func(t *testing.T) {
			playMeters(t, 3, kind, func(w *testkit.World, m *meters) {
				owner := m.ownerOf("a")
				from := w.NodesWithout(owner)[0]
				lead(w, from)
				m.mayOverlap = true
				m.tell(from, "a", 1)
				m.requireAll(10 * time.Second)
				if fault == "held replies" {
					w.After(4*time.Second, w.Net().Hold(owner.ID(), from.ID()))
				} else {
					owner.Pause(4 * time.Second)
				}
				m.tell(from, "a", 5)
				w.RunFor(10 * time.Millisecond)
				err := ringactor.Resize(t.Context(), from, m.kind, 2)
				w.RunFor(30 * time.Second)
				w.Require("a kind is resized", err == nil, "%v", err)
				got := m.handled["a"]
				distinct := slices.Compact(slices.Sorted(slices.Values(got)))
				w.Require("a message is handled at most once", len(distinct) == len(got), "%v", got)
			})
		})
	}
}
