package page

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node"
)

func _(registry *prometheus.Registry) {
	// insert: options := []node.Option{
	use(options, node.WithLogger(zap.NewNop()))
}
