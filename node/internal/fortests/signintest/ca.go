package signintest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A Certificate is that of a CA or of a client.
type Certificate struct {
	// TLS has the key, and the chain without its root.
	TLS tls.Certificate
	// File has only the certificate. KeyFile has the key and the chain, as Java and librdkafka read them.
	File, KeyFile string

	t      testing.TB
	isRoot bool
}

// NewCA returns a root that is valid for a day.
func NewCA(t testing.TB, name string) *Certificate { return create(t, nil, caTemplate(name)) }

// Intermediate returns a CA below this one.
func (c *Certificate) Intermediate(name string) *Certificate { return create(c.t, c, caTemplate(name)) }

func caTemplate(name string) *x509.Certificate {
	return &x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotAfter:              time.Now().Add(24 * time.Hour),
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}
}

// SubjectOf returns the subject of the certificate that [Certificate.Issue] makes for a name.
func SubjectOf(name string) string { return "CN=" + name + `,O=Acme\, Inc.` }

// Issue returns a certificate that suits a client, or a server on loopback. A negative lifetime makes an expired one.
func (c *Certificate) Issue(name string, lifetime time.Duration) *Certificate {
	return create(c.t, c, &x509.Certificate{
		Subject:     pkix.Name{CommonName: name, Organization: []string{"Acme, Inc."}},
		NotAfter:    time.Now().Add(lifetime),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	})
}

// IssueNamed returns a client's certificate with any subject. A name with a colon is a URI, and any other a DNS name.
func (c *Certificate) IssueNamed(subject pkix.Name, names ...string) *Certificate {
	template := &x509.Certificate{Subject: subject, NotAfter: time.Now().Add(time.Hour)}
	for _, name := range names {
		if !strings.Contains(name, ":") {
			template.DNSNames = append(template.DNSNames, name)
			continue
		}
		uri, err := url.Parse(name)
		must(c.t, err)
		template.URIs = append(template.URIs, uri)
	}
	return create(c.t, c, template)
}

// Pool trusts this certificate.
func (c *Certificate) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(c.TLS.Leaf)
	return pool
}

// Present returns a copy of a client's settings that shows this certificate, whichever CAs the server asks for.
func (c *Certificate) Present(client *tls.Config) *tls.Config {
	client = client.Clone()
	client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c.TLS, nil }
	return client
}

func create(t testing.TB, issuer *Certificate, template *x509.Certificate) *Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template.NotBefore = time.Now().Add(-24 * time.Hour)
	signer := tls.Certificate{Leaf: template, PrivateKey: key}
	if issuer != nil {
		signer = issuer.TLS
	}
	der, err := x509.CreateCertificate(rand.Reader, template, signer.Leaf, key.Public(), signer.PrivateKey)
	must(t, err)
	leaf, err := x509.ParseCertificate(der)
	must(t, err)

	dir := t.TempDir()
	c := &Certificate{
		TLS:     tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf},
		File:    filepath.Join(dir, "certificate.pem"),
		KeyFile: filepath.Join(dir, "key.pem"),
		t:       t,
		isRoot:  issuer == nil,
	}
	if issuer != nil && !issuer.isRoot {
		c.TLS.Certificate = append(c.TLS.Certificate, issuer.TLS.Certificate...)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	bundle := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	for _, link := range c.TLS.Certificate {
		bundle = append(bundle, certificatePEM(link)...)
	}
	must(t, os.WriteFile(c.File, certificatePEM(der), 0o600))
	must(t, os.WriteFile(c.KeyFile, bundle, 0o600))
	return c
}
