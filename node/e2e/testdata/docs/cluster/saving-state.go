package page

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

func _(ctx actor.Context, tariffs ringactor.Kind, query proto.Message) {
	switch m := ctx.Message().(type) {
	// insert: case *actor.Started:
	}
}
