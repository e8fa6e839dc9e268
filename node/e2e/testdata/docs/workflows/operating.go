package page

import (
	"time"

	"go.opentelemetry.io/otel/baggage"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func _(w *workflow.Run, checkout *workflow.Workflow[int, int], cents, order int) {
	// insert: w.Logger()
	// insert: baggage.Parse(
	use(err)
}

var checkout *workflow.Workflow[int, bool]

func _(yesterday time.Time) {
	// insert: workflow.Filter{
	// insert: rewound, err :=
	use(rewound, err)
}
