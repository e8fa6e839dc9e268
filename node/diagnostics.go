package node

import (
	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/internal/spool"
)

// spoolDiagnostics puts a queue in front of the logs and the traces, because they may block.
func (n *Node) spoolDiagnostics() {
	if _, isLive := n.system.Env().(*live.Env); !isLive { // a simulation has only one goroutine
		return
	}
	log, lines := spool.Zap(n.system.Log())
	actors.WithLogger(log)(n.system)
	actorLog, actorLines := spool.Slog(n.system.Logger()) // protoactor logs a dead letter on the goroutine of its sender
	actors.SetProtoactorLogger(n.System(), actorLog)
	if n.opts.tracing != nil {
		var spans *spool.Queue
		n.opts.tracing, spans = spool.Spans(n.opts.tracing)
		n.addSpool("traces", spans)
	}
	n.addSpool("log", actorLines)
	n.addSpool("log", lines) // last, because the others may write to it
}

func (n *Node) addSpool(output string, q *spool.Queue) {
	q.CountIn(n.opts.metrics.Counter("rivven_diagnostics_dropped_total", "Log lines and spans that were lost, because their output was too slow or failed.", "output", output))
	n.spools = append(n.spools, q)
}

func (n *Node) flushDiagnostics() {
	for _, q := range n.spools {
		q.Flush()
	}
}
