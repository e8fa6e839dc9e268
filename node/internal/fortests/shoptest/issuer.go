package shoptest

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/web/loopback"
)

// StartWithIssuer starts a shop whose admin API has TLS, and admits the subject "alice" of an OAuth issuer as an admin.
func StartWithIssuer(t *testing.T, url, caFile string) *Shop {
	t.Helper()
	s := Start(t)
	tokens, err := os.ReadFile(s.config.Admin.TokenFile)
	s.check(err)
	tokens = append(tokens, "admin alice oauth "+url+" alice\n"...)
	s.check(os.WriteFile(s.config.Admin.TokenFile, tokens, 0o600))
	s.config.Admin.OAuthCA = caFile
	s.config.Admin.Bind = "0.0.0.0:0" // loopback has no TLS
	s.Deploy()
	return s
}

// AdminURL returns the address of the admin API with its scheme.
func (s *Shop) AdminURL() string {
	if loopback.Address(s.config.Admin.Bind) {
		return "http://" + s.AdminAddress()
	}
	_, port, err := net.SplitHostPort(s.AdminAddress())
	s.check(err)
	return "https://127.0.0.1:" + port
}

// adminTLS returns what a client needs for AdminURL, or nil.
func (s *Shop) adminTLS() *tls.Config {
	if loopback.Address(s.config.Admin.Bind) {
		return nil
	}
	ca, err := os.ReadFile(s.config.TLS.CA)
	s.check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &tls.Config{RootCAs: roots}
}
