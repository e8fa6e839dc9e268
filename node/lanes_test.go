package node_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// numberedSenders has goroutines that send numbers to the actors of their own node. A simulation has only one goroutine,
// so it can't show a race between the ways into a mailbox.
type numberedSenders struct {
	t    *testing.T
	node *node.Node
	kind ringactor.Kind
	// last has the latest number that was handled of each sender. The numbers of sender i begin at i<<32.
	last [8]atomic.Int64
}

func (s *numberedSenders) receive(ctx actor.Context) {
	if m, ok := ctx.Message().(*wrapperspb.Int64Value); ok {
		sender, number := m.GetValue()>>32, m.GetValue()&(1<<32-1)
		if last := s.last[sender].Swap(number); number != last+1 {
			s.t.Errorf("sender %d: %d is handled after %d", sender, number, last)
		}
		if ctx.Sender() != nil {
			ctx.Respond(m)
		}
		if number%5000 == 0 && ringactor.IdentityOf(ctx).Key != "" { // the actor of a partition would pause
			ctx.Poison(ctx.Self())
		}
	}
}

// send mixes plain sends, which may take a lane or join a run, with messages that only the router takes.
func (s *numberedSenders) send(sender int, key string, isDone *atomic.Bool) (sent int64) {
	random, pid := rand.New(rand.NewPCG(uint64(sender), 1)), s.kind.PID(key)
	value := &wrapperspb.Int64Value{} // it is changed after each send, which must not reach the actor
	for !isDone.Load() && !s.t.Failed() {
		for range random.IntN(40) {
			sent++
			value.Value = int64(sender)<<32 | sent
			envelope := &actor.MessageEnvelope{Message: value}
			if random.IntN(200) == 0 {
				envelope.SetHeader("tenant", "acme")
			}
			s.node.System().Root.Send(pid, envelope)
		}
		sent++
		value.Value = int64(sender)<<32 | sent
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
		answer, err := ringactor.Request[*wrapperspb.Int64Value](ctx, s.node, s.kind, key, value)
		cancel()
		if err != nil || answer.GetValue() != value.GetValue() {
			s.t.Errorf("sender %d: request %d gets %v; error %v", sender, sent, answer, err)
		}
	}
	return sent
}

func TestLocalSendersKeepTheirOrderThroughResizes(t *testing.T) {
	for _, sort := range []string{"by key", "per partition"} {
		t.Run(sort, func(t *testing.T) {
			s := &numberedSenders{t: t}
			props := actor.PropsFromFunc(s.receive)
			s.kind = ringactor.Actors("meter", props, ringactor.Partitions(2), ringactor.Resizable())
			if sort == "per partition" {
				s.kind = ringactor.PerPartition("meter", 2, props, ringactor.Resizable())
			}
			f, registry := newFleet(t, 1), prometheus.NewRegistry()
			s.node = f.start(0, node.WithKinds(s.kind), node.WithMetrics(registry, registry))
			f.ready(s.node)
			s.node.System().EventStream.Subscribe(func(event any) {
				if letter, ok := event.(*ringactor.DeadLetter); ok {
					t.Errorf("%v is a dead letter: %v", letter.Message, letter.Err)
				}
			})

			var isDone atomic.Bool
			var senders sync.WaitGroup
			defer senders.Wait()
			defer isDone.Store(true)
			for i := range s.last {
				senders.Go(func() {
					if sent := s.send(i, fmt.Sprint("key-", i%3), &isDone); sent != s.last[i].Load() {
						t.Errorf("sender %d: %d of %d are handled", i, s.last[i].Load(), sent)
					}
				})
			}
			for _, partitions := range []uint32{3, 1, 4}[:await.Scale(1, 3)] {
				s.awaitProgress()
				if err := ringactor.Resize(t.Context(), s.node, s.kind, partitions); err != nil {
					t.Fatal(err)
				}
			}
			s.awaitProgress()
			isDone.Store(true)
			senders.Wait()
			s.awaitCounted(registry, "rivven_ordinary_messages_total")
			s.awaitCounted(registry, "rivven_router_requests_total")
		})
	}
}

// awaitCounted requires that a counter has each message once, whichever way it has taken.
func (s *numberedSenders) awaitCounted(registry *prometheus.Registry, name string) {
	until(s.t, name, 10*time.Second, func() error {
		families, err := registry.Gather()
		var want, got int64
		for i := range s.last {
			want += s.last[i].Load()
		}
		for _, family := range families {
			for _, m := range family.GetMetric() {
				if family.GetName() == name && m.GetLabel()[0].GetValue() == s.kind.Name {
					got += int64(m.GetCounter().GetValue())
				}
			}
		}
		if got != want {
			return errors.Join(err, fmt.Errorf("it is %d, want %d", got, want))
		}
		return nil
	})
}

func (s *numberedSenders) awaitProgress() {
	want := s.last[0].Load() + 6000
	until(s.t, "the senders go on", time.Minute, func() error {
		if s.last[0].Load() < want && !s.t.Failed() {
			return errors.New("too few numbers are handled")
		}
		return nil
	})
}
