package topic_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func TestWatchWithADistantDeadlineEndsWithItsNode(t *testing.T) {
	system := live.NewSystem(actors.WithLogger(zap.NewNop()))
	manager, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if ctx.Sender() != nil {
			ctx.Respond(&nodeview.TopicsAnswer[metadata.State]{State: &metadata.State{}})
		}
	}), actors.NameRing)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
	defer cancel()
	for _, err = range topic.NewClient(system.ActorSystem).Watch(ctx, "*") {
		if err == nil {
			err = system.Root.StopFuture(manager).Wait()
		}
	}
	if !errors.Is(err, partition.ErrUnavailable) {
		t.Errorf("the watch ends with %v", err)
	}
}
