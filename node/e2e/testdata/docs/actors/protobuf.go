package page

import (
	"context"
	"errors"
	"time"

	"github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs/pb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// insert: func generate(

func _(t *ringactor.Turn, orders, drafts ringactor.Kind, token string) {
	// insert: In a handler
	// insert: drafts.With(
	use(order, err, step, lines, kind)
}
