package node_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

type withoutNode struct{ system *actor.ActorSystem }

func (w withoutNode) System() *actor.ActorSystem { return w.system }

// One client and one producer are made before the first node, and are used while each node stops in another way.
func TestLogClientGoesOnWithANewNode(t *testing.T) {
	t.Parallel()
	f, system := newFleet(t, 1), live.NewSystem(actors.WithLogger(zap.NewNop())).ActorSystem
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	logs, topics := topiclog.NewClient(withoutNode{system}), topic.NewClient(system)
	producer := logs.Producer("orders")
	var mu sync.Mutex
	outcomes := map[string]error{}
	note := func(event string, err error) {
		mu.Lock()
		defer mu.Unlock()
		outcomes[event] = err
	}
	for round := range 4 {
		registry := prometheus.NewRegistry()
		n, err := node.Start(ctx, system, f.config(0), node.WithMetrics(registry, registry), node.WithKinds(topiclog.Topics("*", topiclog.Files("events"))),
			node.WithLimits(node.Limits{FormAloneAfter: time.Millisecond}))
		must(err)
		defer func() { _ = n.Shutdown(ctx) }()
		must(topics.Ensure(ctx, "orders", topic.Config{Partitions: 1, ReplicationFactor: 1}))
		producer.Resume(0)
		must(producer.Produce(ctx, topiclog.Record{Key: []byte("k"), Data: []byte("first")}))
		for _, name := range []string{"rivven_topiclog_appended_bytes_total", "rivven_producer_failed_events_total"} {
			families, err := registry.Gather()
			must(err)
			if !strings.Contains(fmt.Sprint(families), name) {
				t.Errorf("node %d lacks the metric %s", round+1, name)
			}
		}
		if round == 3 {
			break
		}
		var callers, busy sync.WaitGroup
		repeat := func(name string, call func(event string) error) {
			busy.Add(1)
			callers.Go(func() {
				isBusy := sync.OnceFunc(busy.Done)
				defer isBusy()
				for i := 0; call(fmt.Sprint(name, round, " ", i)) == nil; i++ {
					if i == 5 {
						isBusy()
					}
				}
			})
		}
		repeat("append", func(event string) error {
			_, err := logs.Append(ctx, "orders", 0, []byte(event))
			note(event, err)
			return err
		})
		repeat("send", func(event string) error {
			return errors.Join(producer.Send(0, []byte(event), func(_ topiclog.Cursor, err error) { note(event, err) }), producer.Flush(ctx))
		})
		callers.Go(func() {
			for _, err := range logs.Read(ctx, "orders", 0, topiclog.Cursor{}) {
				if err != nil && !strings.Contains(err.Error(), "the node has stopped") {
					t.Errorf("the reader ends with: %v", err)
				}
			}
		})
		busy.Wait()
		if round == 1 {
			must(n.Shutdown(ctx))
		} else {
			system.Root.Stop(system.NewLocalPID(actors.NameNode))
		}
		await.Next(t, n.Done())
		callers.Wait()
		if left := slices.DeleteFunc(actorIDs(system), func(id string) bool { return !strings.HasPrefix(id, "topiclog") }); len(left) > 0 {
			t.Errorf("the actors %q have outlived their node", left)
		}
	}
	stored := map[string]int{}
	for event, err := range logs.Read(ctx, "orders", 0, topiclog.Cursor{}) {
		must(err)
		if stored[string(event.Data)]++; event.Behind == 0 {
			break
		}
	}
	for event, err := range outcomes {
		mayBeStored := err == nil || errors.Is(err, partition.ErrUnknownOutcome)
		if count := stored[event]; count > 1 || count == 0 && err == nil || count == 1 && !mayBeStored {
			t.Errorf("%q is stored %d times, after the outcome %v", event, count, err)
		}
	}
}
