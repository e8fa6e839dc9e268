package node

import (
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/node/internal/health/expiry"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

const readinessInterval = time.Second

// readinessMonitor records changes of the node's own readiness and of its certificate in the history of events. It runs on a goroutine of its own.
type readinessMonitor struct {
	node    *Node
	history *events.History // nil without an admin API

	known   bool
	missing string // names of the conditions that the node did not satisfy at the last check

	certificates *certs.Source // nil if the node has none
	warning      string        // about the certificate
	expiry       expiry.Monitor
}

// run returns when the node has stopped.
func (m *readinessMonitor) run() {
	readiness, certificate := time.NewTicker(readinessInterval), time.NewTicker(expiry.CheckInterval)
	defer readiness.Stop()
	defer certificate.Stop()
	m.checkCertificate()
	for {
		select {
		case <-readiness.C:
			if m.history != nil {
				m.checkReadiness(health{m.node}.readyConditions())
			}
		case <-certificate.C:
			m.checkCertificate()
		case <-m.node.done:
			return
		}
	}
}

func (m *readinessMonitor) record(e client.Event) {
	if m.history != nil {
		m.history.Record(e)
	}
}

// checkReadiness records a change of readiness. It compares only the names of the conditions, because their details change all the time.
func (m *readinessMonitor) checkReadiness(conditions []client.Condition) {
	if m.node.state.Load().draining {
		return // recorded when it began
	}
	var names, details []string
	for _, c := range conditions {
		if !c.OK {
			names, details = append(names, c.Name), append(details, c.String())
		}
	}
	missing := strings.Join(names, " ")
	if m.known && missing == m.missing {
		return
	}
	m.known, m.missing = true, missing
	e := client.Event{Type: client.EventNodeReady, Node: m.node.cfg.ID, Message: "this node is ready"}
	if missing != "" {
		e.Type, e.Reason = client.EventNodeUnready, strings.Join(details, "; ")
		e.Message = "this node is not ready: " + e.Reason
	}
	m.record(e)
}
