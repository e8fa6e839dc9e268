package page

import (
	"context"
	"time"

	"github.com/hupe1980/rivven-cluster/node/coord"
)

func _(build func(context.Context) []byte) error {
	// insert: n.Coordination()
	// insert: c.List(
	use(entries)
	return err
}
