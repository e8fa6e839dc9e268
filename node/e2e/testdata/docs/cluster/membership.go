package page

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/membership"
)

type board struct{ members membership.View }

// insert: func (b *board)
