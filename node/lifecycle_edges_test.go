package node_test

import (
	"context"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestStoppedNodeIsNotReady(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	n := f.start(0)
	f.ready(n)
	n.Peers()[0].NodeID = 9
	if id := n.Peers()[0].NodeID; id != 1 {
		t.Errorf("a caller has changed the first voter to %d", id)
	}
	if n.ForceRemoveGroup(t.Context(), "meta") == nil {
		t.Error("the metadata was removed")
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	const tries = 30 // select chooses at random
	for range tries {
		if err := n.WaitReady(ended); err != nil {
			t.Errorf("a ready node: %v", err)
			break
		}
	}
	if err := n.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range tries {
		if ready, again := n.WaitReady(t.Context()), n.Shutdown(ended); ready == nil || again != nil {
			t.Fatalf("after Shutdown, WaitReady returns %v, and Shutdown %v", ready, again)
		}
	}
}

func TestReloadReportsThatItResetsTheLogLevel(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	level := zap.NewAtomicLevel()
	n := f.start(0, node.WithLogControl(level))
	level.SetLevel(zap.DebugLevel) // as the admin API does
	if changed, _, err := n.Reload(n.Config()); !slices.Equal(changed, []string{"log.level"}) {
		t.Errorf("the level is now %v, and Reload reports %q, %v", level, changed, err)
	}
}

func TestReloadBeforeTheClusterFormsTakesEffect(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	f := newFleet(t, 2)
	// The controller's setting counts, and either node may become the controller.
	start := func(i int) *node.Node {
		n, cfg := f.start(i), f.config(i)
		cfg.Partitioning.ReplicationFactor = 1
		if _, _, err := n.Reload(cfg); err != nil {
			t.Fatal(err)
		}
		return n
	}
	n := start(0)
	f.ready(start(1))
	f.ready(n)
	c, err := client.New(client.Config{Addresses: []string{n.AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if topic, err := c.CreateTopic(t.Context(), client.CreateTopic{Name: "orders", Partitions: 1}); err != nil || topic.ReplicationFactor != 1 {
		t.Errorf("got %+v, %v; want one replica", topic, err)
	}
}

func TestConflictingMetricDoesNotEndTheProcess(t *testing.T) {
	t.Parallel()
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "rivven_build_info", Help: "Of the app."}))
	core, logs := observer.New(zap.WarnLevel)
	n := newFleet(t, 1).start(0, node.WithMetrics(registry, registry), node.WithLogger(zap.New(core)))
	flushLog(n)
	if logs.FilterMessage("metric not exported").Len() != 1 {
		t.Errorf("the log has %v", logs.All())
	}
}
