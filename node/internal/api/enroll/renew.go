package enroll

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// renewalContext separates signatures of renewals from those of other messages that a node signs with its key.
const renewalContext = "rivven certificate renewal\x00"

// Renewer replaces the certificate of a running node. It is safe for concurrent use.
type Renewer struct {
	source  certs.Source
	install func(certificate, key []byte) error

	mu      sync.Mutex
	pending *ecdsa.PrivateKey // of the latest request
}

// NewRenewer returns a Renewer for the node whose certificate source returns. install stores a new certificate chain and its key, both in
// PEM, where source finds them.
func NewRenewer(source certs.Source, install func(certificate, key []byte) error) *Renewer {
	return &Renewer{source: source, install: install}
}

// Request makes a new key and returns its public half, signed with the node's present key. It replaces an earlier request.
func (r *Renewer) Request(now time.Time) (*client.CertificateRequest, error) {
	pair, err := r.source.Certificate()
	if err != nil {
		return nil, err
	}
	domain, id, err := certs.NodeOfCertificate(pair)
	if err != nil {
		return nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make a key: %w", err)
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, fmt.Errorf("encode the key: %w", err)
	}
	certificate, signature, err := certs.NewSigner(r.source, domain, func() time.Time { return now }).Sign(append([]byte(renewalContext), public...))
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = key
	return &client.CertificateRequest{NodeID: id, PublicKey: public, Certificate: certificate, Signature: signature}, nil
}

// Sign checks that a request comes from the node that it names, and returns the new certificate in DER. The node proves that with its present
// certificate, which must still be valid and come from one of the roots. The new one is for the same hosts.
func Sign(ca *certs.CA, roots *x509.CertPool, request *client.CertificateRequest, now time.Time, validity time.Duration) ([]byte, error) {
	signer := certs.NewSigner(certs.Static(roots, nil), ca.TrustDomain, func() time.Time { return now })
	message := append([]byte(renewalContext), request.PublicKey...)
	if err := signer.Verify(request.NodeID, request.Certificate, message, request.Signature); err != nil {
		return nil, fmt.Errorf("refuse to sign for node %d: %w", request.NodeID, err)
	}
	chain, err := x509.ParseCertificates(request.Certificate)
	if err != nil {
		return nil, fmt.Errorf("read the certificate of node %d: %w", request.NodeID, err)
	}
	public, err := x509.ParsePKIXPublicKey(request.PublicKey)
	if err != nil {
		return nil, fmt.Errorf("read the new key of node %d: %w", request.NodeID, err)
	}
	return ca.SignNode(request.NodeID, public, now, validity, certs.Hosts(chain[0])...)
}

// ErrNoRequest is returned by [Renewer.Install] for a certificate that the node did not request.
var ErrNoRequest = errors.New("the certificate is not for the key of the latest request")

// Install checks a new certificate, in DER, and puts it into use. The node's peers must accept it: it must name this node and come from a CA
// that this node trusts.
func (r *Renewer) Install(der []byte, now time.Time) (*x509.Certificate, error) {
	chain, err := x509.ParseCertificates(der)
	if err != nil || len(chain) == 0 {
		return nil, errors.Join(errors.New("read the new certificate"), err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending == nil || !r.pending.PublicKey.Equal(chain[0].PublicKey) {
		return nil, ErrNoRequest
	}
	pair, err := r.source.Certificate()
	if err != nil {
		return nil, err
	}
	domain, id, err := certs.NodeOfCertificate(pair)
	if err != nil {
		return nil, err
	}
	roots, err := r.source.Roots()
	if err != nil {
		return nil, err
	}
	if _, err := certs.VerifyPeer(chain, roots, domain, id, now); err != nil {
		return nil, err
	}
	next := &tls.Certificate{PrivateKey: r.pending}
	for c := range slices.Values(chain) {
		next.Certificate = append(next.Certificate, bytes.Clone(c.Raw))
	}
	certificate, key, err := certs.EncodeNode(next)
	if err != nil {
		return nil, err
	}
	if err := r.install(certificate, key); err != nil {
		return nil, fmt.Errorf("store the new certificate: %w", err)
	}
	r.pending = nil
	return chain[0], nil
}
