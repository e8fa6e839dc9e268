package wiring

import (
	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/spool"
)

// SpoolLogs puts queues in front of protoactor's logger and our own, because they may block. Flush them in this order.
func SpoolLogs(system *actors.System) (actorLines, lines *spool.Queue) {
	log, lines := spool.Zap(system.Log())
	actors.WithLogger(log)(system)
	actorLog, actorLines := spool.Slog(system.Logger()) // protoactor logs a dead letter on the goroutine of its sender
	actors.SetProtoactorLogger(system.ActorSystem, actorLog)
	return actorLines, lines
}

// CountDropped gives a queue its metric.
func CountDropped(q *spool.Queue, m actors.Metrics, output string) {
	q.CountIn(m.Counter("rivven_diagnostics_dropped_total", "Log lines and spans that were lost, because their output was too slow or failed.", "output", output))
}
