package page

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// insert: type Order struct

var remind = ringactor.DefineActivity[Order, string]("Remind")

func init() { validate(checkout.Kind) }

func _(order Order) {
	// insert: checkout.Start(
	use(parcels, err)
}

func _(w *workflow.Run, o Order, tea, milk string) {
	// insert: labels, err :=
	use(labels, err)
}

func _(w *workflow.Run, month int) (string, error) {
	// insert: for ; month < 120
	return "", nil
}
