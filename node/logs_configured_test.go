package node_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestConfiguredLogsRunBesideTheAppsOwn(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var n *node.Node
	start := func(logs config.Logs, options ...node.Option) {
		t.Helper()
		if n != nil {
			if err := n.Shutdown(ctx); err != nil {
				t.Fatal(err)
			}
		}
		cfg := f.config(0)
		cfg.Logs = logs
		var err error
		if n, err = f.tryStart(cfg, append(options, node.WithKinds(topiclog.Topics("own*", topiclog.Files("own"))))...); err != nil {
			t.Fatal(err)
		}
	}
	// expect wants an untracked topic if folder is empty.
	expect := func(name, folder, key string) {
		t.Helper()
		if err := n.Topics().Ensure(ctx, name, topic.Config{Partitions: 1, ReplicationFactor: 1}); err != nil {
			t.Fatal(err)
		}
		logs := topiclog.NewClient(n)
		if err := logs.Producer(name).Produce(ctx, topiclog.Record{Key: []byte("ann")}); (err == nil) != (folder != "") {
			t.Fatalf("%s answers with the error %v", name, err)
		}
		if folder == "" {
			return
		}
		if page, err := logs.Fetch(ctx, name, 0, topiclog.Cursor{}, 1, 0); err != nil || string(page.Events[0].Key) != key {
			t.Errorf("%s has %+v, want the key %q; error %v", name, page.Events, key, err)
		}
		if _, err := os.Stat(filepath.Join(f.dataDir(0), folder, name)); err != nil {
			t.Error(err)
		}
	}
	start(config.Logs{})
	expect("earlier", "", "")
	start(config.Logs{Topics: "*"}, node.WithAppPaused())
	expect("earlier", "", "")
	expect("orders", "events", "ann")
	expect("own", "own", "ann")
	start(config.Logs{Topics: "own-*", Dir: "unused"})
	expect("own-orders", "own", "ann")
	start(config.Logs{Topics: "in*", Dir: "logs"})
	expect("invoices", "logs", "ann")
}
