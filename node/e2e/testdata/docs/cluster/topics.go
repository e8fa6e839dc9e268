package page

import (
	"path/filepath"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/examples/broker/eventlog"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// insert: var broker

func init() { validate(topics) }

func _(r topic.Replica, lead *topic.Lead, env actors.Env, follower topic.Peer, ownEnd, followerEnd topic.Position, acknowledgeBelow func(uint64)) {
	// insert: topic.NewWatermark(
}

func _(key topic.Key) {
	// insert: eventlog.Produce(
	use(offset, err)
}

func _(w *testkit.World) {
	// insert: simulated :=
	use(simulated)
}
