package node_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// forbiddenStorage is an app's own storage, which a paused node must not call.
type forbiddenStorage struct {
	storage.Storage
	t *testing.T
}

func (s forbiddenStorage) List(context.Context, topic.Host) ([]topic.Key, error) {
	s.t.Error("the app's storage was listed")
	return nil, nil
}

func TestPausedNodeRunsItsLogsButNoCodeOfTheApp(t *testing.T) {
	t.Parallel()
	a := newBlockingApp(t)
	billing := consumer.New("billing", "orders", func(context.Context, ringactor.Node, topiclog.Page) error {
		t.Error("the consumer has run")
		return nil
	}).With(ringactor.Replicas(1))
	own := forbiddenStorage{t: t}
	a.start(newFleet(t, 1), node.WithAppPaused(), node.WithKinds(topiclog.Topics("own", own), topiclog.Topics("*", topiclog.Files("events")), billing))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := a.node.Topics().Ensure(ctx, "orders", topic.Config{Partitions: 1, ReplicationFactor: 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := topiclog.NewClient(a.node).Append(ctx, "orders", 0, []byte("tea")); err != nil {
		t.Fatal(err)
	}
	until(t, "the consumer is known, and hasn't started", time.Minute, func() error {
		d, err := consumer.Describe(ctx, a.node, "billing")
		if err == nil && d.Topic != "" {
			err = fmt.Errorf("got %+v", d)
		}
		return err
	})
}
