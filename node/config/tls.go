package config

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/node/internal/health/expiry"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// CheckTLSFiles returns an error if the node can't use its certificate at the time now: a file is missing (the error is then
// [fs.ErrNotExist]), or the certificate has expired or belongs to another node or CA. The error contains the commands that solve the
// problem.
func (c Config) CheckTLSFiles(now time.Time) error {
	var missing []error
	for _, f := range []struct{ key, path string }{{"tls.ca", c.TLS.CA}, {"tls.cert", c.TLS.Cert}, {"tls.key", c.TLS.Key}} {
		if _, err := wholefile.Read(f.path); errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, missingFile{fmt.Sprintf("%s: %s does not exist", f.key, f.path)})
		} else if err != nil {
			missing = append(missing, fmt.Errorf("%s: %w", f.key, err))
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%w\nmake them with \"rivven-node tls ca create --name %s\" and \"rivven-node tls cert create --id %d --out %s\", or name other files under tls",
			errors.Join(missing...), c.Name, c.ID, filepath.Dir(c.TLS.Cert))
	}
	return c.checkCertificate(now)
}

// missingFile is an fs.ErrNotExist with a message of its own.
type missingFile struct{ message string }

func (e missingFile) Error() string        { return e.message }
func (e missingFile) Is(target error) bool { return target == fs.ErrNotExist }

func (c Config) checkCertificate(now time.Time) error {
	renew := c.renewHint()
	pair, err := keyfile.LoadPair(c.TLS.Cert, c.TLS.Key)
	if err != nil {
		return fmt.Errorf("tls.cert %s with tls.key %s: %w\n%s", c.TLS.Cert, c.TLS.Key, err, renew)
	}
	b, err := wholefile.Read(c.TLS.CA)
	if err != nil {
		return fmt.Errorf("tls.ca: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(keyfile.Clean(b)) {
		return fmt.Errorf("tls.ca: %s has no certificate in PEM", c.TLS.CA)
	}
	domain, id, err := certs.NodeOfCertificate(&pair)
	switch {
	case err != nil:
		return fmt.Errorf("tls.cert %s: %w\n%s", c.TLS.Cert, err, renew)
	case domain != c.Name || id != c.ID:
		return fmt.Errorf("tls.cert %s names node %d of cluster %q, and this is node %d of cluster %q: check node_id, name and data_dir, or name other files under tls",
			c.TLS.Cert, id, domain, c.ID, c.Name)
	case now.After(pair.Leaf.NotAfter):
		return fmt.Errorf("tls.cert %s expired at %s\n%s", c.TLS.Cert, pair.Leaf.NotAfter.UTC().Format(time.RFC3339), renew)
	case now.Before(pair.Leaf.NotBefore):
		return fmt.Errorf("tls.cert %s is valid from %s, and this machine's clock says %s: set the clock",
			c.TLS.Cert, pair.Leaf.NotBefore.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	intermediates := x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		if certificate, err := x509.ParseCertificate(der); err == nil { // an unreadable certificate can't be part of the chain
			intermediates.AddCert(certificate)
		}
	}
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	if err != nil {
		return fmt.Errorf("tls.cert %s does not descend from a valid CA in tls.ca %s: %w\n%s", c.TLS.Cert, c.TLS.CA, err, renew)
	}
	return nil
}

// TLSWarnings returns a warning if the certificate has expired, or expires within 30 days after
// the time now. It returns none if the files can't be read: see [Config.CheckTLSFiles].
func (c Config) TLSWarnings(now time.Time) []string {
	pair, err := keyfile.LoadPair(c.TLS.Cert, c.TLS.Key)
	if err != nil {
		return nil
	}
	warning := expiry.Warning(pair.Leaf, now, expiry.Advice{
		Name: "tls.cert " + c.TLS.Cert, EndsWithCA: c.endsWithCA,
		Renew:   "renew it with \"rivven-node tls cert renew\" where the CA's key is",
		Replace: strings.ReplaceAll(c.renewHint(), "\n", " "),
	})
	if warning == "" {
		return nil
	}
	return []string{warning}
}

// endsWithCA reports whether a new certificate by the same CA would expire at the same time.
func (c Config) endsWithCA(leaf *x509.Certificate) bool {
	rest, err := wholefile.Read(c.TLS.CA)
	if err != nil {
		return false
	}
	rest = keyfile.Clean(rest)
	for {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			return false
		}
		ca, err := x509.ParseCertificate(block.Bytes)
		if err == nil && leaf.CheckSignatureFrom(ca) == nil {
			return leaf.NotAfter.Equal(ca.NotAfter)
		}
	}
}

func (c Config) renewHint() string {
	directory := filepath.Dir(c.TLS.Cert)
	return fmt.Sprintf("make a new one with \"rivven-node tls cert create --id %d --out %s --renew\";\n"+
		"if the CA's key is on another machine, there run \"rivven-node tls token create --id %d\", and here \"rivven-node join --out %s --renew --token TOKEN\"", c.ID, directory, c.ID, directory)
}
