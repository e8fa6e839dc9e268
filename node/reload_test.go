package node_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// Reload changes the log level and the default replication factor of a running node. An invalid configuration changes nothing.
func TestReload(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	level := zap.NewAtomicLevel()
	n := f.start(0, node.WithLogControl(level))
	f.ready(n)
	c, err := client.New(client.Config{Addresses: []string{n.AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if _, err := c.CreateTopic(ctx, client.CreateTopic{Name: "orders", Partitions: 1}); !errors.Is(err, client.CodeNotEnoughNodes) {
		t.Fatalf("a topic with three replicas on one node: %v", err)
	}

	cfg := f.config(0)
	cfg.Log.Level, cfg.Partitioning.ReplicationFactor, cfg.Zone = "warn", 1, "b"
	wrong := cfg
	wrong.Log.Level = "loud"
	if _, _, err := n.Reload(wrong); err == nil || n.Config().Partitioning.ReplicationFactor != 3 {
		t.Fatalf("an invalid configuration was taken: %v", err)
	}
	changed, needRestart, err := n.Reload(cfg)
	if err != nil || !slices.Equal(changed, []string{"partitioning.replication_factor", "log.level"}) || !slices.Equal(needRestart, []string{"zone"}) {
		t.Fatalf("changed %q, needs a restart: %q, %v", changed, needRestart, err)
	}
	if level.Level() != zap.WarnLevel {
		t.Errorf("the log level is %v", level)
	}
	if _, err := c.CreateTopic(ctx, client.CreateTopic{Name: "orders", Partitions: 1}); err != nil {
		t.Error(err)
	}
	if changed, needRestart, err = n.Reload(cfg); err != nil || len(changed) != 0 || !slices.Equal(needRestart, []string{"zone"}) {
		t.Errorf("the second time: changed %q, needs a restart: %q, %v", changed, needRestart, err)
	}
}
