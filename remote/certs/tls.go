package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/remote/internal/shorten"
)

// Source provides the certificates of a remote. Its functions are called at each handshake, from many goroutines, so the certificates can
// change without a restart. Connections are renewed every hour (see remote.WithConnectionAge).
type Source struct {
	// Roots returns the CAs that may issue the certificates of peers. System roots are never used.
	Roots func() (*x509.CertPool, error)
	// Certificate returns this node's certificate. Its only URI is the SPIFFE id spiffe://<trust domain>/node/<id>.
	Certificate func() (*tls.Certificate, error)
	// Fault returns the reason why the newest certificates are not in use, or nil if they are. The remote logs and counts it. The field is
	// optional.
	Fault func() error
}

// FromFiles reads the CA, the certificate and the key from PEM files, and reads them again when a file has changed. If the new files can't be
// read, are cut short, are not valid now or name another node, the previous certificates stay in use.
func FromFiles(ca, certificate, key string) Source {
	hasRoots := false
	roots := &reloaded[*x509.CertPool]{files: []string{ca}, load: func() (*x509.CertPool, error) {
		b, err := readCertificates(ca, hasRoots)
		if err != nil {
			return nil, err
		}
		pool := x509.NewCertPool()
		if !pool.AppendCertsFromPEM(b) {
			return nil, fmt.Errorf("%s has no certificate in PEM", ca)
		}
		hasRoots = true
		return pool, nil
	}}
	var before *tls.Certificate
	pair := &reloaded[*tls.Certificate]{files: []string{certificate, key}, load: func() (*tls.Certificate, error) {
		pair, err := readPair(certificate, key, before != nil)
		if err == nil && before != nil {
			err = checkReplacement(before, &pair, time.Now())
		}
		if err != nil {
			return nil, fmt.Errorf("certificate %s with key %s: %w", certificate, key, err)
		}
		before = &pair
		return &pair, nil
	}}
	return Source{Roots: roots.get, Certificate: pair.get, Fault: func() error {
		return errors.Join(roots.currentFault(), pair.currentFault())
	}}
}

// readCertificates reads a file of PEM. Parsers skip a block that has no end, so a half-written bundle or chain would
// otherwise replace a whole one.
func readCertificates(path string, isReplacement bool) ([]byte, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	b = keyfile.Clean(b)
	if isReplacement && bytes.LastIndex(b, []byte("\n-----BEGIN")) > bytes.LastIndex(b, []byte("\n-----END")) {
		return nil, fmt.Errorf("%s ends in the middle of a certificate", path)
	}
	return b, nil
}

func readPair(certificateFile, keyFile string, isReplacement bool) (tls.Certificate, error) {
	chain, err := readCertificates(certificateFile, isReplacement)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := os.ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return keyfile.Pair(chain, key)
}

// checkReplacement returns an error if a new certificate must not replace the one in use, because peers would refuse it: this node would lose
// one peer after the other as connections are renewed.
func checkReplacement(before, next *tls.Certificate, now time.Time) error {
	domain, node, err := NodeOfCertificate(before)
	if err != nil {
		return nil //nolint:nilerr // the one in use names no node, so the next one may name any
	}
	nextDomain, nextNode, err := NodeOfCertificate(next)
	switch {
	case err != nil:
		return err
	case nextDomain != domain || nextNode != node:
		return fmt.Errorf("it names node %d of %q, and this is node %d of %q", nextNode, nextDomain, node, domain)
	case next.Leaf != nil && now.After(next.Leaf.NotAfter):
		return fmt.Errorf("it expired at %s", next.Leaf.NotAfter.UTC().Format(time.RFC3339))
	case next.Leaf != nil && now.Before(next.Leaf.NotBefore):
		return fmt.Errorf("it is not valid before %s: check the clock of the machine that issued it", next.Leaf.NotBefore.UTC().Format(time.RFC3339))
	}
	return nil
}

// Static returns a Source whose certificates never change.
func Static(roots *x509.CertPool, certificate *tls.Certificate) Source {
	return Source{
		Roots:       func() (*x509.CertPool, error) { return roots, nil },
		Certificate: func() (*tls.Certificate, error) { return certificate, nil },
	}
}

// reloaded is a value that is read from files, and read again when one of them has changed.
type reloaded[T any] struct {
	files []string
	load  func() (T, error)

	mu     sync.Mutex
	stamps []fileStamp
	good   T
	loaded bool
	fault  error // why the current content of the files is not in use
}

func (r *reloaded[T]) currentFault() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.fault
}

// fileStamp identifies the version of a file. Another file under the same name is another version even if size and time are equal, because
// Kubernetes replaces the whole directory when a mounted secret changes.
type fileStamp struct{ os.FileInfo }

func (s fileStamp) same(o fileStamp) bool {
	if s.FileInfo == nil || o.FileInfo == nil {
		return s.FileInfo == nil && o.FileInfo == nil
	}
	return os.SameFile(s, o) && s.ModTime().Equal(o.ModTime()) && s.Size() == o.Size()
}

func (r *reloaded[T]) get() (T, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	stamps := make([]fileStamp, len(r.files))
	changed := !r.loaded
	for i, file := range r.files {
		if info, err := os.Stat(file); err == nil {
			stamps[i] = fileStamp{info}
		}
		changed = changed || !stamps[i].same(r.stamps[i])
	}
	if !changed {
		r.fault = nil
		return r.good, nil
	}
	value, err := r.load()
	r.fault = err
	if err != nil {
		if r.loaded {
			return r.good, nil
		}
		return value, err
	}
	r.good, r.stamps, r.loaded = value, stamps, true
	return value, nil
}

// CertificateError is the reason why the certificate of another node was refused.
type CertificateError struct {
	Subject string // from the certificate, not verified
	Reason  string
}

func (e *CertificateError) Error() string {
	return fmt.Sprintf("certificate of %s refused: %s", e.Subject, e.Reason)
}

// VerifyPeer returns the node id in a peer's certificate. chain begins with that certificate. VerifyPeer fails with a *[CertificateError] unless
// one of roots issued the certificate, and its SPIFFE id is in the trust domain and names the node expect. If expect is 0, any node is accepted.
func VerifyPeer(chain []*x509.Certificate, roots *x509.CertPool, trustDomain string, expect uint64, now time.Time) (uint64, error) {
	if len(chain) == 0 {
		return 0, &CertificateError{Subject: "an unknown peer", Reason: "none was presented"}
	}
	leaf := chain[0]
	subject := describe(leaf)
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err := leaf.Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: intermediates, CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	if err != nil {
		return 0, &CertificateError{Subject: subject, Reason: err.Error()}
	}
	if leaf.IsCA {
		return 0, &CertificateError{Subject: subject, Reason: "it is a CA's and not a node's"}
	}
	domain, node, err := NodeOf(leaf)
	switch {
	case err != nil:
		return 0, &CertificateError{Subject: subject, Reason: err.Error()}
	case domain != trustDomain:
		return 0, &CertificateError{Subject: subject, Reason: fmt.Sprintf("its trust domain is %q, not %q", domain, trustDomain)}
	case expect != 0 && node != expect:
		return 0, &CertificateError{Subject: subject, Reason: fmt.Sprintf("it names node %d, and node %d was expected", node, expect)}
	}
	return node, nil
}

func describe(c *x509.Certificate) string {
	for _, uri := range c.URIs {
		if uri.Scheme == "spiffe" {
			return shorten.Quote(uri.String())
		}
	}
	return shorten.Quote(c.Subject.CommonName)
}

func spiffeID(trustDomain string, node uint64) *url.URL {
	return &url.URL{Scheme: "spiffe", Host: trustDomain, Path: "/node/" + strconv.FormatUint(node, 10)}
}

// NodeOfCertificate is [NodeOf] for a certificate with its key.
func NodeOfCertificate(c *tls.Certificate) (trustDomain string, node uint64, err error) {
	leaf := c.Leaf
	if leaf == nil {
		if len(c.Certificate) == 0 {
			return "", 0, errors.New("the certificate is empty")
		}
		if leaf, err = x509.ParseCertificate(c.Certificate[0]); err != nil {
			return "", 0, err
		}
	}
	return NodeOf(leaf)
}

// NodeOf returns the trust domain and the node id in the SPIFFE id of a certificate. It does not verify the certificate.
func NodeOf(c *x509.Certificate) (trustDomain string, node uint64, err error) {
	if len(c.URIs) != 1 || c.URIs[0].Scheme != "spiffe" {
		return "", 0, errors.New("it has no SPIFFE id (want exactly one URI spiffe://<cluster>/node/<id>)")
	}
	uri := c.URIs[0]
	id, ok := strings.CutPrefix(uri.Path, "/node/")
	if !ok {
		return "", 0, fmt.Errorf("its SPIFFE id %s names no node", shorten.Quote(uri.String()))
	}
	node, err = strconv.ParseUint(id, 10, 64)
	if err != nil || node == 0 || strconv.FormatUint(node, 10) != id {
		return "", 0, fmt.Errorf("its SPIFFE id %s has no node number", shorten.Quote(uri.String()))
	}
	if uri.String() != spiffeID(uri.Host, node).String() {
		return "", 0, fmt.Errorf("its SPIFFE id %s says more than spiffe://<cluster>/node/<id>", shorten.Quote(uri.String()))
	}
	return uri.Host, node, nil
}

func caTrustDomain(c *x509.Certificate) (string, bool) {
	domain, ok := strings.CutSuffix(c.Subject.CommonName, " CA")
	return domain, ok && CheckTrustDomain(domain) == nil
}

// CheckTrustDomain returns an error unless name is a valid SPIFFE trust domain: 1 to 255 lower-case letters, digits, dots, dashes and underscores.
func CheckTrustDomain(name string) error {
	bad := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '.' && r != '-' && r != '_'
	}
	if name == "" || len(name) > 255 || strings.ContainsFunc(name, bad) {
		return fmt.Errorf("trust domain %s: want 1 to 255 of a-z, 0-9, dot, dash and underscore", shorten.Quote(name))
	}
	return nil
}
