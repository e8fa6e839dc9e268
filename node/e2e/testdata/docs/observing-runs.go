package page

import (
	"go.opentelemetry.io/otel/baggage"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func _(w *workflow.Run, checkout *workflow.Workflow[int, int], cents, order int) {
	// insert: w.Logger()
	// insert: baggage.Parse(
	use(err)
}
