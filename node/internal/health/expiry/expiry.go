// Package expiry warns before a node's certificate expires, for a full node and for the packages raftnode and swimnode.
package expiry

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

const (
	// CheckInterval is the time between two calls of [Monitor.Report].
	CheckInterval = time.Minute
	// warningTime is how long before its end a certificate is reported. A certificate with a short lifetime is reported in the last quarter of
	// it: programs such as cert-manager should have renewed it by then.
	warningTime = 30 * 24 * time.Hour
	// repeatAfter is the time between two lines of the log with the same warning.
	repeatAfter = 24 * time.Hour
)

// Advice has the parts of a warning that depend on where a certificate comes from.
type Advice struct {
	Name           string // of the certificate
	Renew, Replace string // what to do before its end, and after it
	// EndsWithCA reports whether a new certificate by the same CA would expire at the same time.
	EndsWithCA func(leaf *x509.Certificate) bool
}

// Warning says that a certificate has expired or expires soon. Otherwise it returns "".
func Warning(leaf *x509.Certificate, now time.Time, advice Advice) string {
	left, lifetime := leaf.NotAfter.Sub(now), leaf.NotAfter.Sub(leaf.NotBefore)
	end := leaf.NotAfter.UTC().Format(time.RFC3339)
	switch {
	case left <= 0:
		return fmt.Sprintf("%s expired at %s, so new connections fail: %s", advice.Name, end, advice.Replace)
	case left > min(warningTime, lifetime/4):
		return ""
	case advice.EndsWithCA(leaf):
		advice.Renew = `its CA expires then, too; "rivven-node tls ca create --help" describes how to replace it`
	}
	return fmt.Sprintf("%s expires at %s: %s", advice.Name, end, advice.Renew)
}

// OfSource is [Warning] for the certificate that an app supplies. It returns "" if the source has none.
func OfSource(source certs.Source, now time.Time) string {
	chain, err := Chain(source)
	if err != nil {
		return ""
	}
	_, id, _ := certs.NodeOf(chain[0]) // no node starts with a certificate that lacks them
	renew := fmt.Sprintf(`make a new one with "rivven-node tls cert create --id %d --out DIR --renew"; certs.FromFiles reads it without a restart`, id)
	return Warning(chain[0], now, Advice{
		Name: "the node's certificate", Renew: renew, Replace: renew,
		EndsWithCA: func(leaf *x509.Certificate) bool { return endsWithCA(leaf, source, now) },
	})
}

func endsWithCA(leaf *x509.Certificate, source certs.Source, now time.Time) bool {
	if source.Roots == nil {
		return false
	}
	roots, err := source.Roots()
	if err != nil || roots == nil { // Verify would use the system's
		return false
	}
	chains, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return err == nil && chains[0][len(chains[0])-1].NotAfter.Equal(leaf.NotAfter)
}

// Chain returns the certificates that a source presents, beginning with the node's own. It parses them, because an
// app's source may leave Leaf nil.
func Chain(source certs.Source) ([]*x509.Certificate, error) {
	pair, err := source.Certificate()
	if err != nil {
		return nil, err
	}
	if pair == nil || len(pair.Certificate) == 0 {
		return nil, errors.New("there is no certificate")
	}
	chain := make([]*x509.Certificate, len(pair.Certificate))
	for i, der := range pair.Certificate {
		if chain[i], err = x509.ParseCertificate(der); err != nil {
			return nil, err
		}
	}
	return chain, nil
}

// Monitor shows the end of a certificate in a metric and in the log. Its zero value is ready for use.
type Monitor struct {
	warning string    // of the last report
	logged  time.Time // when the log last had it
}

// Report updates the metric, and logs a warning when it is new, and then every day. source may be nil.
func (m *Monitor) Report(system *actors.System, source *certs.Source, warning string) {
	if source != nil {
		if chain, err := Chain(*source); err == nil {
			system.Metrics().Gauge("rivven_certificate_expiry_timestamp_seconds", "When the node's certificate expires, in seconds since 1970.").Set(float64(chain[0].NotAfter.Unix()))
		}
	}
	if m.isDue(warning, system.Env().Now()) {
		system.Log().Named("node").Warn("certificate expires soon", zap.String("details", warning))
	}
}

func (m *Monitor) isDue(warning string, now time.Time) bool {
	if warning == m.warning && now.Sub(m.logged) < repeatAfter {
		return false
	}
	m.warning, m.logged = warning, now
	return warning != ""
}
