package node_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Otherwise one paused node that leads the limits' partition would stop the activities of all others.
func TestPausedNodeServesLimits(t *testing.T) {
	t.Parallel()
	a := newBlockingApp(t)
	work := func(context.Context, string, *wrapperspb.BoolValue) (proto.Message, error) { return nil, nil }
	a.kind = a.kind.With(ringactor.Activity(work, ringactor.Under(ringactor.Limit("service", ringactor.Running(1)))))
	a.start(newFleet(t, 1), node.WithAppPaused())
	until(t, "the limit's actor answers", time.Minute, func() error {
		_, err := ringactor.InspectLimits(a.node).Reset(t.Context(), "service")
		return err
	})
}
