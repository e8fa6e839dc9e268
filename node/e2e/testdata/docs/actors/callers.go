package page

import (
	"context"
	"log/slog"

	"go.opentelemetry.io/otel/baggage"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

func _(orders ringactor.Kind) {
	// insert: ringactor.AroundTurns(
	// insert: ringactor.AroundActivities(
	use(kind, logged)
}
