package client

import (
	"context"
	"time"
)

// CertificateRequest is a node's request for a new certificate. Binary fields are base64 in JSON.
type CertificateRequest struct {
	NodeID      uint64 `json:"node_id"`
	PublicKey   []byte `json:"public_key"`  // the new key, as PKIX in DER
	Certificate []byte `json:"certificate"` // the present chain in DER
	Signature   []byte `json:"signature"`   // of the new key, by the present one
}

// NewCertificate is a certificate to install, in DER.
type NewCertificate struct {
	Certificate []byte `json:"certificate"` // the new certificates in DER
}

// CertificateInstalled describes the certificate that a node uses now.
type CertificateInstalled struct {
	NodeID   uint64    `json:"node_id"`
	NotAfter time.Time `json:"not_after"` // when it expires
}

// SealedBundle is the encrypted certificate of a new machine.
type SealedBundle struct {
	Bundle          []byte `json:"bundle"`
	LifetimeSeconds uint32 `json:"lifetime_seconds,omitempty"` // after which the node deletes it; at most a day, and only in requests
}

// Certificates renews the certificates of nodes and hands over those of new machines.
type Certificates struct{ client *Client }

// Certificates returns the requests for certificates.
func (c *Client) Certificates() Certificates { return Certificates{c} }

// Request makes the node prepare a new key and return a request for its certificate.
func (c Certificates) Request(ctx context.Context) (*CertificateRequest, error) {
	return Invoke(ctx, c.client, Operations.RequestCertificate(), nil, nil)
}

// Install gives the node the certificate that it requested. The node uses it for new connections at once.
func (c Certificates) Install(ctx context.Context, der []byte) (*CertificateInstalled, error) {
	return Invoke(ctx, c.client, Operations.InstallCertificate(), &NewCertificate{der}, nil)
}

// PutBundle leaves the sealed certificate of a new machine with the node.
func (c Certificates) PutBundle(ctx context.Context, id string, bundle SealedBundle) error {
	return errorOf(Invoke(ctx, c.client, Operations.PutJoinBundle(), &bundle, nil, id))
}

// TakeBundle returns the sealed certificate of a new machine, once. It needs no token.
func (c Certificates) TakeBundle(ctx context.Context, id string) (*SealedBundle, error) {
	return Invoke(ctx, c.client, Operations.TakeJoinBundle(), nil, nil, id)
}
