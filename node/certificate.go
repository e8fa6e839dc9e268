package node

import (
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/enroll"
	"github.com/hupe1980/rivven-cluster/node/internal/health/expiry"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// managesCertificate reports whether the node reads its certificate from the files of its configuration.
func (r *root) managesCertificate() bool { return r.certificates != nil && r.node.opts.tls == nil }

// renewer returns nil if the app manages the node's certificate.
func (r *root) renewer() *enroll.Renewer {
	if !r.managesCertificate() {
		return nil
	}
	files := r.node.cfg.TLS
	return enroll.NewRenewer(*r.certificates, func(certificate, key []byte) error {
		// After a crash between the two, the node does not start, and its error has the command that makes a new certificate.
		return wholefile.Replace(
			wholefile.File{Path: files.Key, Data: key, Mode: 0o600},
			wholefile.File{Path: files.Cert, Data: certificate, Mode: 0o600})
	})
}

// certificateWarning says that the node's certificate, or that for Kafka's clients, has expired or expires soon. Otherwise it returns "".
func (n *Node) certificateWarning(now time.Time) string {
	var warnings []string
	if n.opts.tls == nil || n.opts.transport != nil {
		warnings = n.cfg.TLSWarnings(now)
	} else if warning := expiry.OfSource(*n.opts.tls, now); warning != "" {
		warnings = []string{warning}
	}
	return strings.Join(append(warnings, n.state.Load().kafkaCert.Warnings(now)...), "; ")
}

// firstToExpire chooses between the node's certificate and that for Kafka's clients, so that one alert watches both.
func (m *readinessMonitor) firstToExpire() *certs.Source {
	own := m.node.state.Load().kafkaCert
	if own == nil {
		return m.certificates
	}
	kafkas := own.Current()
	if m.certificates != nil {
		if chain, err := expiry.Chain(*m.certificates); err == nil && chain[0].NotAfter.Before(kafkas.Leaf.NotAfter) {
			return m.certificates
		}
	}
	return new(certs.Static(nil, kafkas))
}

// checkCertificate records that the node's certificate expires soon, or that a new one is in use.
func (m *readinessMonitor) checkCertificate() {
	warning := m.node.certificateWarning(m.node.system.Env().Now())
	m.expiry.Report(m.node.system, m.firstToExpire(), warning)
	if warning == m.warning {
		return
	}
	m.warning = warning
	e := client.Event{Type: client.EventCertificateExpiring, Node: m.node.cfg.ID, Message: warning}
	if warning == "" {
		e.Type, e.Message = client.EventCertificateRenewed, "this node has a new certificate"
	}
	m.record(e)
}
