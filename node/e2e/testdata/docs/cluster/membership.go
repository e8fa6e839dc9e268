package page

import (
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
)

type board struct{ members membership.View }

// insert: func (b *board)

func _(r *ring.HashRing) {
	// insert: if err := r.RemoveNode(
}
