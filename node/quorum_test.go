//go:build long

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

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// If two of three nodes are down, the log and the readiness of the third one, and the error of a write, report the lost quorum and the
// missing nodes.
func TestLostQuorumIsReported(t *testing.T) {
	t.Parallel()
	await.Long(t)
	f := newFleet(t, 3)
	core, logged := observer.New(zap.InfoLevel)
	f.start(0, node.WithLogger(zap.New(core)))
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	c, err := client.New(client.Config{Addresses: []string{f.nodes[0].AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	expectWritesToFail(ctx, t, c, "the cluster hasn't formed yet")
	f.start(1)
	f.start(2)
	f.ready(f.nodes...)
	var missing []string
	for i, n := range f.nodes[1:] {
		missing = append(missing, fmt.Sprintf("node %d at %s", i+2, n.Address()))
		if err := n.Shutdown(ctx); err != nil {
			t.Fatal(err)
		}
	}
	says := func(text string) error {
		for _, want := range append(missing, "writes are impossible") {
			if !strings.Contains(text, want) {
				return fmt.Errorf("%q does not say %q", text, want)
			}
		}
		return nil
	}

	until(t, "the log says it", 60*time.Second, func() error {
		entries := logged.FilterMessageSnippet("quorum lost").All()
		if len(entries) == 0 {
			return errors.New("no such line")
		}
		return says(fmt.Sprint(entries[0].Message, entries[0].ContextMap()))
	})
	until(t, "the node is not ready and says why", 60*time.Second, func() error {
		_, err := c.Ready(ctx)
		if !errors.Is(err, client.CodeNotReady) {
			return fmt.Errorf("ready: %w", err)
		}
		return says(err.Error())
	})
	expectWritesToFail(ctx, t, c, append(missing, "writes are impossible")...)
}

// expectWritesToFail checks that both the codes and the messages of some writes say that they have had no effect.
func expectWritesToFail(ctx context.Context, t *testing.T, c *client.Client, texts ...string) {
	t.Helper()
	check := func(_ any, err error) {
		message := fmt.Sprint(err)
		hadNoEffect := errors.Is(err, client.CodeUnavailable) || errors.Is(err, client.CodeNotLeader)
		lacks := func(text string) bool { return !strings.Contains(message, text) }
		if !hadNoEffect || !lacks("unknown") || !lacks("read before") || slices.ContainsFunc(texts, lacks) {
			t.Errorf("want no effect and %q, got %#v", texts, err)
		}
	}
	record := client.NewRecord{KeyValue: client.NewKeyValue(nil, []byte("x"))}
	var writes sync.WaitGroup
	writes.Go(func() { check(c.PutConfig(ctx, "k", nil)) })
	writes.Go(func() { check(c.CreateTopic(ctx, client.CreateTopic{Name: "x", Partitions: 1})) })
	writes.Go(func() { check(c.WriteRecords(ctx, "x", client.RecordWrite{Records: []client.NewRecord{record}})) })
	writes.Wait()
}

func TestWatchEndsOnANodeWithoutAQuorum(t *testing.T) {
	t.Parallel()
	await.Long(t)
	f := newFleet(t, 3)
	for i := range 3 {
		f.start(i)
	}
	f.ready(f.nodes...)
	c, err := client.New(client.Config{Addresses: []string{f.nodes[0].AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeoutCause(t.Context(), 90*time.Second, errors.New("the watch goes on"))
	defer cancel()
	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	for change, err := range c.WatchConfig(ctx, client.WatchOptions{Interrupted: interrupt}) {
		if err != nil {
			t.Fatal(err)
		}
		if change.Type == client.ConfigCurrent {
			if err := errors.Join(f.nodes[1].Shutdown(ctx), f.nodes[2].Shutdown(ctx)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := context.Cause(ctx); !errors.Is(err, client.CodeUnavailable) || !strings.Contains(err.Error(), "up to date") {
		t.Error(err)
	}
}
