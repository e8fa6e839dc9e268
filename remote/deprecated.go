package remote

import (
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// Measured is a name of an earlier release.
//
// Deprecated: Use [transport.Measured].
type Measured = transport.Measured

// PathStats is a name of an earlier release.
//
// Deprecated: Use [transport.PathStats].
type PathStats = transport.PathStats

// Kind is a name of an earlier release.
//
// Deprecated: Use [transport.Kind].
type Kind = transport.Kind

// Transport is a name of an earlier release.
//
// Deprecated: Use [transport.Transport].
type Transport = transport.Transport

// FreshDialer is a name of an earlier release.
//
// Deprecated: Use [transport.FreshDialer].
type FreshDialer = transport.FreshDialer

// Endpoints is a name of an earlier release.
//
// Deprecated: Use [transport.Endpoints].
type Endpoints = transport.Endpoints

// Finder is a name of an earlier release.
//
// Deprecated: Use [transport.Finder].
type Finder = transport.Finder

// Handler is a name of an earlier release.
//
// Deprecated: Use [transport.Handler].
type Handler = transport.Handler

// Conn is a name of an earlier release.
//
// Deprecated: Use [transport.Conn].
type Conn = transport.Conn

// Outbox is a name of an earlier release.
//
// Deprecated: Use [transport.Outbox].
type Outbox = transport.Outbox

// Inbox is a name of an earlier release.
//
// Deprecated: Use [transport.Inbox].
type Inbox = transport.Inbox

// Deframer is a name of an earlier release.
//
// Deprecated: Use [transport.Deframer].
type Deframer = transport.Deframer

// Signer is a name of an earlier release.
//
// Deprecated: Use [certs.Signer].
type Signer = certs.Signer

// Code is a name of an earlier release.
//
// Deprecated: Use [transport.Code].
type Code = transport.Code

// CloseError is a name of an earlier release.
//
// Deprecated: Use [transport.CloseError].
type CloseError = transport.CloseError

// CA is a name of an earlier release.
//
// Deprecated: Use [certs.CA].
type CA = certs.CA

// Resolver is a name of an earlier release.
//
// Deprecated: Use [transport.Resolver].
type Resolver = transport.Resolver

// TLS is a name of an earlier release.
//
// Deprecated: Use [certs.Source].
type TLS = certs.Source

// CertificateError is a name of an earlier release.
//
// Deprecated: Use [certs.CertificateError].
type CertificateError = certs.CertificateError

// Deprecated: Use [transport.KindMain].
const KindMain = transport.KindMain

// Deprecated: Use [transport.KindBulk].
const KindBulk = transport.KindBulk

// Deprecated: Use [transport.KindDatagram].
const KindDatagram = transport.KindDatagram

// Deprecated: Use [transport.CodeDone].
const CodeDone = transport.CodeDone

// Deprecated: Use [transport.CodeShutdown].
const CodeShutdown = transport.CodeShutdown

// Deprecated: Use [transport.CodeRenew].
const CodeRenew = transport.CodeRenew

// Deprecated: Use [transport.CodeSuperseded].
const CodeSuperseded = transport.CodeSuperseded

// Deprecated: Use [transport.CodeAlias].
const CodeAlias = transport.CodeAlias

// Deprecated: Use [transport.CodeIdle].
const CodeIdle = transport.CodeIdle

// Deprecated: Use [transport.CodeProtocol].
const CodeProtocol = transport.CodeProtocol

// Deprecated: Use [transport.CodeFrameTooLarge].
const CodeFrameTooLarge = transport.CodeFrameTooLarge

// Deprecated: Use [transport.CodeTable].
const CodeTable = transport.CodeTable

// Deprecated: Use [transport.CodeTimeout].
const CodeTimeout = transport.CodeTimeout

// Deprecated: Use [transport.CodeLimit].
const CodeLimit = transport.CodeLimit

// Deprecated: Use [transport.CodeVersion].
const CodeVersion = transport.CodeVersion

// Deprecated: Use [transport.CodeCluster].
const CodeCluster = transport.CodeCluster

// Deprecated: Use [transport.CodeIdentity].
const CodeIdentity = transport.CodeIdentity

// Deprecated: Use [transport.CodeStale].
const CodeStale = transport.CodeStale

// Deprecated: Use [transport.CodeDuplicate].
const CodeDuplicate = transport.CodeDuplicate

// Deprecated: Use [transport.CodeCertificate].
const CodeCertificate = transport.CodeCertificate

// Deprecated: Use [transport.CodeAddress].
const CodeAddress = transport.CodeAddress

// Deprecated: Use [transport.CodeBlocked].
const CodeBlocked = transport.CodeBlocked

// Deprecated: Use [certs.DefaultCAValidity].
const DefaultCAValidity = certs.DefaultCAValidity

// Deprecated: Use [certs.DefaultNodeValidity].
const DefaultNodeValidity = certs.DefaultNodeValidity

// FrameLimit is a name of an earlier release.
//
// Deprecated: Use [transport.FrameLimit].
func FrameLimit(class actors.Class) int { return transport.FrameLimit(class) }

// NewDeframer is a name of an earlier release.
//
// Deprecated: Use [transport.NewDeframer].
func NewDeframer(class actors.Class, in Inbox) *Deframer {
	return transport.NewDeframer(class, in)
}

// NewSigner is a name of an earlier release.
//
// Deprecated: Use [certs.NewSigner].
func NewSigner(source TLS, trustDomain string, now func() time.Time) *Signer {
	return certs.NewSigner(source, trustDomain, now)
}

// NewCA is a name of an earlier release.
//
// Deprecated: Use [certs.NewCA].
func NewCA(trustDomain string, now time.Time, validity time.Duration) (*CA, error) {
	return certs.NewCA(trustDomain, now, validity)
}

// ParseCA is a name of an earlier release.
//
// Deprecated: Use [certs.ParseCA].
func ParseCA(certificate, key []byte) (*CA, error) { return certs.ParseCA(certificate, key) }

// LoadCA is a name of an earlier release.
//
// Deprecated: Use [certs.LoadCA].
func LoadCA(certificateFile, keyFile string) (*CA, error) {
	return certs.LoadCA(certificateFile, keyFile)
}

// EncodeNode is a name of an earlier release.
//
// Deprecated: Use [certs.EncodeNode].
func EncodeNode(c *tls.Certificate) (certificate, key []byte, err error) {
	return certs.EncodeNode(c)
}

// TLSFiles is a name of an earlier release.
//
// Deprecated: Use [certs.FromFiles].
func TLSFiles(ca, certificate, key string) TLS { return certs.FromFiles(ca, certificate, key) }

// StaticTLS is a name of an earlier release.
//
// Deprecated: Use [certs.Static].
func StaticTLS(roots *x509.CertPool, certificate *tls.Certificate) TLS {
	return certs.Static(roots, certificate)
}

// CertifiedNode is a name of an earlier release.
//
// Deprecated: Use [certs.NodeOfCertificate].
func CertifiedNode(c *tls.Certificate) (trustDomain string, node uint64, err error) {
	return certs.NodeOfCertificate(c)
}

// These are names of an earlier release.
//
// Deprecated: Only nodes read and write the wire format.
type (
	Frame_Kind         = wire.Frame_Kind
	Greeting           = wire.ConnMessage
	Greeting_Hello     = wire.ConnMessage_Hello
	Greeting_HelloAck  = wire.ConnMessage_HelloAck
	Greeting_GoAway    = wire.ConnMessage_GoAway
	Greeting_GoAwayAck = wire.ConnMessage_GoAwayAck
	Hello              = wire.Hello
	HelloAck           = wire.HelloAck
	FrameLimits        = wire.FrameLimits
	GoAway             = wire.GoAway
	GoAwayAck          = wire.GoAwayAck
	Frame              = wire.Frame
)

// Deprecated: Only nodes read and write the wire format.
const (
	Frame_MESSAGE    = wire.Frame_MESSAGE
	Frame_WATCH      = wire.Frame_WATCH
	Frame_UNWATCH    = wire.Frame_UNWATCH
	Frame_TERMINATED = wire.Frame_TERMINATED
	Frame_STOP       = wire.Frame_STOP
	Frame_HEARTBEAT  = wire.Frame_HEARTBEAT
	Frame_CHUNK      = wire.Frame_CHUNK
)

// These are names of an earlier release.
//
// Deprecated: Only nodes read and write the wire format.
var (
	Frame_Kind_name          = wire.Frame_Kind_name
	Frame_Kind_value         = wire.Frame_Kind_value
	File_remote_remote_proto = wire.File_remote_internal_wire_wire_proto
)
