package page

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var (
	pack     = ringactor.DefineActivity[string, string]("Pack")
	ship     = ringactor.DefineActivity[string, string]("Ship")
	answered = workflow.DefineSignal[string]("Answered")
	survey   = workflow.Define("survey", func(w *workflow.Run, _ string) (string, error) { return answered.Receive(w, 0) }, workflow.Signals(answered))
)

func _(w *workflow.Run, items []string) ([]string, error) {
	// insert: var parcels
}

func _(w *workflow.Run) {
	// insert: run, err := survey.Using(
	use(run, err)
}

func _(t *ringactor.Turn) {
	// insert: survey.StartFrom(
}

func _(w *workflow.Run) {
	// insert: child := workflow.Start(
	use(err)
}

func _() {
	// insert: err := answered.Send(ctx
	use(err)
}

type Cart struct {
	Items []string
	Paid  int
}

var (
	mail    = ringactor.DefineActivity[[]string, string]("Mail")
	reserve = ringactor.DefineActivity[string, string]("Reserve")
	release = ringactor.DefineActivity[[]string, string]("Release")
	added   = workflow.DefineSignal[string]("Added")
	paid    = workflow.DefineSignal[int]("Paid")
	addItem = workflow.DefineUpdate[string, string]("AddItem")
)

// insert: var digest

// insert: func keepCart(

func init() { validate(digest.Kind) }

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
