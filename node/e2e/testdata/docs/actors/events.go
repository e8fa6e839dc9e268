package page

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

type Paid struct{ Cents int }

var orders = ringactor.Define[int]("order")

// insert: var paid

func init() { validate(orders.Kind) }

func _(t *ringactor.Turn) {
	// insert: paid.Publish(
}

func _(cursor ringactor.Cursor) error {
	// insert: paid.Watch(ctx, n, "o-1")
	// insert: ringactor.Watch(
	// insert: orders.Scan(
	return nil
}

func _(ctx actor.Context, cursor ringactor.Cursor) {
	// insert: ringactor.NextEvents{
}
