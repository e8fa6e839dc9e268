package page

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// insert: var topics

func init() { validate(topics) }

func _() error {
	// insert: n.Topics().Ensure(ctx, "orders"
	return nil
}

func _(logs *topiclog.Client) error {
	// insert: from, err :=
	use(page)
	return err
}

func _(logs *topiclog.Client) error {
	// insert: n.Topics().Ensure(ctx, "payments"
	return err
}

func _(w *testkit.World) {
	// insert: simulated :=
	use(simulated)
}
