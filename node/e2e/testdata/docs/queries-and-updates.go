package page

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

type Line struct{ Sku string }

var lookUpPrice = ringactor.DefineActivity[Line, int]("LookUpPrice")

// insert: var (

// insert: func collect(

func init() { validate(invoice.Kind) }

func _(line Line) {
	// insert: run := invoice.Run(
	use(cents, err)
}

func _(w *workflow.Run, cents int) (int, error) {
	// insert: w.Await(w.ShouldContinue)
}
