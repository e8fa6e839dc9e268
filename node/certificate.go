package node

import (
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/enroll"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

const warningInterval = 24 * time.Hour // between two warnings in the log about the same certificate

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

// checkCertificate records that the node's certificate expires soon, or that a new one is in use. It repeats the warning in the log every day.
func (m *readinessMonitor) checkCertificate() {
	now := m.node.system.Env().Now()
	if m.certificates != nil {
		if pair, err := m.certificates.Certificate(); err == nil && pair.Leaf != nil {
			m.node.system.Metrics().Gauge("rivven_certificate_expiry_timestamp_seconds", "When the node's certificate expires, in seconds since 1970.").Set(float64(pair.Leaf.NotAfter.Unix()))
		}
	}
	warning := strings.Join(m.node.cfg.TLSWarnings(now), "; ")
	if m.warningDue(warning, now) {
		m.node.system.Log().Named("node").Warn("certificate expires soon", zap.String("details", warning))
	}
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

// warningDue reports whether the log should have the warning now: when it is new, and then every day.
func (m *readinessMonitor) warningDue(warning string, now time.Time) bool {
	if warning == "" {
		m.warned = time.Time{}
		return false
	}
	if now.Sub(m.warned) < warningInterval {
		return false
	}
	m.warned = now
	return true
}
