package session

import (
	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

type metrics struct {
	dials, dialFailures, freshDials, reconnects actors.Counter
	refusedConns                                CodeCounters
}

func newMetrics(m actors.Metrics) metrics {
	return metrics{
		refusedConns: NewCodeCounters(func(code string) actors.Counter {
			return m.Counter("rivven_remote_refused_connections_total", "Connections that were refused, by this node or by a peer.", "code", code)
		}),
		dials:        m.Counter("rivven_remote_dials_total", "Connection attempts."),
		freshDials:   m.Counter("rivven_remote_fresh_dials_total", "Connection attempts from a new local socket, after several had failed."),
		dialFailures: m.Counter("rivven_remote_dial_failures_total", "Connection attempts that failed."),
		reconnects:   m.Counter("rivven_remote_reconnects_total", "Sessions with a peer after its first, without those that were renewed gracefully."),
	}
}

// CodeCounters counts by close code.
type CodeCounters [transport.CodeLast + 1]actors.Counter

// NewCodeCounters makes one counter for each close code that has a name, and one for all others.
func NewCodeCounters(counter func(code string) actors.Counter) CodeCounters {
	var c CodeCounters
	for code := range transport.CodeLast + 1 {
		label := code.String()
		if _, named := transport.CodeNames[code]; !named {
			label = "other"
		}
		c[code] = counter(label)
	}
	return c
}

// Add counts a connection that was closed with a code.
func (c *CodeCounters) Add(code transport.Code) {
	if _, named := transport.CodeNames[code]; !named {
		code = transport.CodeUnnamed
	}
	c[code].Add(1)
}
