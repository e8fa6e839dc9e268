package access

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/node/internal/access/certsubject"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

// caFiles has the files of CAs that one reading of the token file has opened, by their paths.
type caFiles map[string]caFile

type caFile struct {
	info  os.FileInfo // nil if the file didn't exist
	cas   []*x509.Certificate
	fault error
}

// read returns the CAs in a file. A relative path begins in dir.
func (opened caFiles) read(dir, path string) ([]*x509.Certificate, error) {
	path = pathIn(dir, path)
	if file, isRead := opened[path]; isRead {
		return file.cas, file.fault
	}
	info, _ := os.Stat(path) // before reading, so that a change meanwhile is noticed
	cas, err := ReadCAs(path)
	opened[path] = caFile{info, cas, err}
	return cas, err
}

func (opened caFiles) haveChanged() bool {
	for path, file := range opened {
		if info, _ := os.Stat(path); !sameFile(info, file.info) {
			return true
		}
	}
	return false
}

// ReadCAs returns the certificates in a PEM file, which must contain those of CAs and nothing else.
func ReadCAs(path string) ([]*x509.Certificate, error) {
	text, err := wholefile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("read the CA: %w", err)
	}
	return parseCAs(path, text)
}

// parseCAs takes a path for its errors.
func parseCAs(path string, text []byte) (cas []*x509.Certificate, _ error) {
	text = keyfile.Clean(text)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" { // the operator may believe that a list of revoked certificates counts
			return nil, fmt.Errorf("%s contains %.40q, but only certificates may be in it", path, block.Type)
		}
		ca, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if ca.Version >= 3 && !ca.IsCA {
			return nil, fmt.Errorf("%s contains %.200q, which is no CA: name its issuer", path, ca.Subject)
		}
		cas = append(cas, ca)
	}
	// pem.Decode skips a damaged block, and a file that is being written ends with one.
	if len(cas) == 0 || len(cas) != strings.Count(string(text), "-----BEGIN") {
		return nil, fmt.Errorf("%s has no certificate in PEM, or a damaged one", path)
	}
	return cas, nil
}

// certificateKey knows a CA by its public key, which stays the same when the CA's own certificate is renewed.
func certificateKey(ca *x509.Certificate, subject string) key {
	return subjectKey(ByCertificate, string(ca.RawSubjectPublicKeyInfo), subject)
}

// AskForCertificates makes a server ask its clients for a certificate while any line names one. A client may present
// none, but the handshake fails if it presents one that isn't valid, or that no CA of the file has issued. t may be
// nil.
func (t *Tokens) AskForCertificates(server *tls.Config) {
	if t == nil {
		return
	}
	plain := server.Clone()
	server.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		t.awaitRewrite(ByCertificate) // a failed handshake is final for some clients
		t.mu.Lock()
		cas := t.clientCAs
		t.mu.Unlock()
		if cas == nil {
			return nil, nil
		}
		asking := plain.Clone()
		asking.ClientAuth = tls.VerifyClientCertIfGiven
		asking.ClientCAs = cas
		// A client would otherwise resume a session from before we asked, and never show its certificate.
		asking.SessionTicketsDisabled = true
		return asking, nil
	}
}

// Certificate finds the line for the chains that a handshake has verified. If several lines match, the one with the CA
// that is nearest to the client counts. With one CA, the order is that of [certsubject.Names]. If none matches,
// the proof has only the subject.
func (t *Tokens) Certificate(chains [][]*x509.Certificate) (_ Principal, _ Proof, hasLine bool) {
	byLength := func(a, b []*x509.Certificate) int { return len(a) - len(b) }
	byExpiry := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	var unknown Proof
	for _, chain := range slices.SortedStableFunc(slices.Values(chains), byLength) {
		for _, name := range certsubject.Names(chain[0]) {
			p := Proof{
				key:     certificateKey(chain[len(chain)-1], name),
				Subject: name,
				Expires: slices.MinFunc(chain, byExpiry).NotAfter,
			}
			if principal, hasLine := t.Lookup(p); hasLine {
				return principal, p, true
			}
			unknown.Subject = cmp.Or(unknown.Subject, name)
		}
	}
	return Principal{}, unknown, false
}

// CertificateRefusal returns the reason if a handshake has failed because of the client's certificate, or else nil.
// The error of the handshake itself can quote that certificate.
func CertificateRefusal(handshake error) error {
	failure, isAboutCertificate := errors.AsType[*tls.CertificateVerificationError](handshake)
	if !isAboutCertificate {
		return nil
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](failure.Err); ok {
		switch invalid.Reason {
		case x509.Expired:
			return ErrCertificateExpired
		case x509.IncompatibleUsage:
			return ErrCertificateUsage
		}
	}
	return ErrForeignCertificate
}
