package node_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// countSeries returns how many series Prometheus would store, those of buckets included, and all values of labels.
func countSeries(t *testing.T, registry *prometheus.Registry) (n int, labels map[string]bool) {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	labels = map[string]bool{}
	for _, f := range families {
		if f.GetName() == "rivven_node_events_total" { // it has a series for each type that happens to have occurred
			continue
		}
		for _, m := range f.GetMetric() {
			n++
			if h := m.GetHistogram(); h != nil {
				n += len(h.GetBucket()) + 2
			}
			for _, l := range m.GetLabel() {
				labels[l.GetName()+"="+l.GetValue()] = true
			}
		}
	}
	return n, labels
}

// The series of a node don't grow with the number of groups that it runs. How many it has for each peer is tested in package remote.
func TestSeriesAreBounded(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	const partitions, most = 200, 717
	carts := ringactor.Durable("cart", func(_ *ringactor.Turn, n *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		n.Value++
		return n, nil
	}, ringactor.Partitions(partitions), ringactor.Replicas(1))
	f, registry := newFleet(t, 1), prometheus.NewRegistry()
	f.ready(f.start(0, node.WithKinds(carts), node.WithMetrics(registry, registry)))
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	for i := range partitions {
		if _, err := ringactor.Request[*wrapperspb.Int64Value](ctx, f.nodes[0], carts, fmt.Sprint(i), wrapperspb.String("add")); err != nil {
			t.Fatal(err)
		}
	}
	n, labels := countSeries(t, registry)
	t.Logf("%d series", n)
	if n > most {
		t.Errorf("%d series with %d groups, want at most %d", n, partitions, most)
	}
	if !labels["group=cart.*"] || !labels["group=meta"] {
		t.Errorf("labels %v, want the groups of a kind under one name, and the metadata", labels)
	}
}

// Each of hundreds of kinds serves, and has series of its own. The test runs alone, because its
// groups would keep the nodes of other tests waiting for the processor.
func TestHundredsOfKinds(t *testing.T) {
	await.Medium(t)
	const count, seriesOfAKind = 300, 150
	kinds := manyKinds(count, 64)
	f, registry := newFleet(t, 1), prometheus.NewRegistry()
	n := f.start(0, node.WithKinds(kinds...), node.WithMetrics(registry, registry))
	for _, kind := range kinds {
		wantSum(t, n, kind, "a", 1, 1)
	}
	series, labels := countSeries(t, registry)
	t.Logf("%d series", series)
	if series > count*seriesOfAKind || labels["kind=other"] || labels["group=other"] {
		t.Errorf("%d series, want at most %d for each kind, and none that kinds share", series, seriesOfAKind)
	}
}

// lockedBuffer is written by the node's actors.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// An app with log/slog gets the node's log with the same messages and fields, at its own level.
func TestWithSlog(t *testing.T) {
	t.Parallel()
	out := &lockedBuffer{}
	f := newFleet(t, 1)
	n := f.start(0, node.WithSlog(slog.New(slog.NewJSONHandler(out, &slog.HandlerOptions{Level: slog.LevelInfo})).With("app", "shop")))
	f.ready(n)
	until(t, "a line of the metadata group's replica", 10*time.Second, func() error {
		for line := range strings.Lines(out.String()) {
			var event map[string]any
			if err := json.Unmarshal([]byte(line), &event); err != nil {
				return err
			}
			if event["level"] == "DEBUG" {
				t.Fatalf("a line below the level: %s", line)
			}
			if event["msg"] == "replica running" && event["group"] == "meta" && event["app"] == "shop" && event["logger"] == "raft" {
				return nil
			}
		}
		return errors.New("none in " + out.String())
	})
}
