package page

import (
	"context"
	"fmt"
	"time"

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

// insert: var invoicing

func makeInvoice(context.Context, []byte) (customer, invoice []byte, err error) { return }

// insert: var (

// insert: type Sales struct

func init() {
	validate(billing, invoicing, orders.With(publish.Implement(appendOrder)), sales.Kind, counter)
}
