package admin_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
)

func TestStreamsLeaveANodeThatIsCutOff(t *testing.T) {
	t.Parallel()
	cut, other := newWorld(t, func(c *admin.Config) { c.RequestTimeout = 100 * time.Millisecond }), newWorld(t)
	cut.mu.Lock()
	cut.ready = []client.Condition{{Name: "leader", Detail: "no leader is known"}}
	cut.mu.Unlock()
	other.write(t, "k", "new")
	both := func() *client.Client {
		c, err := client.New(client.Config{Addresses: []string{cut.url, other.url}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	for change, err := range cut.client(t).WatchConfig(ctx, client.WatchOptions{}) {
		if !errors.Is(err, client.CodeUnavailable) {
			t.Fatalf("a watch begins with %+v, %v", change, err)
		}
	}
	change := next(t, both().WatchConfig(ctx, client.WatchOptions{Key: "k"}))
	if got := changeText(change()) + ", " + changeText(change()); got != "reset, put k new" {
		t.Errorf("the watch has %s", got)
	}

	interrupted := make(chan error, 1)
	event := next(t, both().Events(ctx, client.EventOptions{Interrupted: func(err error) { interrupted <- err }}))
	event() // the reset of the first node, whose own events tell an operator what has happened to it
	if err, _ := await.Next(t, interrupted); !errors.Is(err, client.CodeUnavailable) {
		t.Errorf("the stream ends with %v", err)
	}
	event() // the reset of the other node
	other.cfg.History.Record(client.Event{Type: client.EventNodeReady, Message: "elsewhere"})
	if e := event(); e.Message != "elsewhere" {
		t.Errorf("the stream goes on with %+v", e)
	}
}
