package page

import (
	"context"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// insert: var topics

// insert: type Sales struct

// insert: var consumer

func init() { validate(topics, sales.Kind, consumer) }

func _() error {
	// insert: n.Topics().Create(
	return nil
}

func _(w *testkit.World) {
	// insert: simulated :=
	use(simulated)
}
