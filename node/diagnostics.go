package node

import (
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/internal/spool"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
)

// spoolDiagnostics puts a queue in front of the logs and the traces, because they may block.
func (n *Node) spoolDiagnostics() {
	if _, isLive := n.system.Env().(*live.Env); !isLive { // a simulation has only one goroutine
		return
	}
	actorLines, lines := wiring.SpoolLogs(n.system)
	if n.opts.tracing != nil {
		var spans *spool.Queue
		n.opts.tracing, spans = spool.Spans(n.opts.tracing)
		n.addSpool("traces", spans)
	}
	n.addSpool("log", actorLines)
	n.addSpool("log", lines) // last, because the others may write to it
}

func (n *Node) addSpool(output string, q *spool.Queue) {
	wiring.CountDropped(q, n.opts.metrics, output)
	n.spools = append(n.spools, q)
}

func (n *Node) flushDiagnostics() {
	for _, q := range n.spools {
		q.Flush()
	}
}
