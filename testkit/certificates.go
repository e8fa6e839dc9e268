package testkit

import (
	"crypto/tls"
	"crypto/x509"
	"strconv"

	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// certificates is where the node reads its certificates in a trust domain.
func (n *Node) certificates(domain string) certs.Source {
	if domain == "" {
		domain = remote.DefaultTrustDomain
	}
	return certs.Source{
		Roots: func() (*x509.CertPool, error) {
			roots, _, err := issueCertificate(domain, n.nodeID, n.certificate)
			return roots, err
		},
		Certificate: func() (*tls.Certificate, error) {
			_, certificate, err := issueCertificate(domain, n.nodeID, n.certificate)
			return certificate, err
		},
	}
}

// RenewCertificate gives the node another certificate with another key, as an operator does who replaces its files.
func (n *Node) RenewCertificate() {
	n.certificate++
	n.world.Record(Event{Kind: "certificate", Node: n.ID(), Detail: strconv.Itoa(n.certificate)})
}
