package page

import (
	"context"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

func _() {
	// insert: till := actor
	use(till)
}

// insert: var billing

// insert: var (

// insert: type Sales struct

func init() { validate(billing, orders.With(publish.Implement(appendOrder)), sales.Kind, counter) }
