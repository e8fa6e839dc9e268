package page

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs/pb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func _(orders ringactor.Kind, cursor ringactor.Cursor) {
	// insert: ringactor.Watch(
	// insert: ringactor.Scan[
}

func _(ctx actor.Context, orders ringactor.Kind, cursor ringactor.Cursor) {
	// insert: ringactor.NextEvents{
}
