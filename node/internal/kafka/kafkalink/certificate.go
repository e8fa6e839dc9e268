package kafkalink

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/health/expiry"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// Certificate is the one in kafka.tls_cert. It follows its files, but never changes to a certificate that is outside its
// time of validity, or that has lost an advertised host. It is safe for concurrent use.
type Certificate struct {
	cfg   config.Config
	files certs.Source
	log   *zap.Logger

	mu    sync.Mutex
	inUse *tls.Certificate
	// refusal says why the files aren't in use, so that each reason is logged only once.
	refusal string
}

// OpenCertificate returns nil if Kafka's listeners have no certificate of their own.
func OpenCertificate(cfg config.Config, log *zap.Logger) (*Certificate, error) {
	if cfg.Kafka.Bind == "" || cfg.Kafka.Cert == "" {
		return nil, nil
	}
	files := certs.FromFiles("", cfg.Kafka.Cert, cfg.Kafka.Key) // only the clients need its CA
	pair, err := files.Certificate()
	if _, isUnreadable := errors.AsType[*fs.PathError](err); isUnreadable {
		return nil, fmt.Errorf("kafka.tls_cert: %w", err)
	} else if err != nil { // Kafka's operators often have a keystore, or a key with a password
		return nil, fmt.Errorf("kafka.tls_cert: %w: want PEM files, with the certificate before its intermediates, and its key without a password", err)
	}
	if err := checkValidity(pair.Leaf); err != nil {
		return nil, fmt.Errorf("kafka.tls_cert %s: %w", cfg.Kafka.Cert, err)
	}
	return &Certificate{cfg: cfg, files: files, log: log, inUse: pair}, nil
}

// Current returns the certificate for a handshake.
func (c *Certificate) Current() *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	next, err := c.files.Certificate()
	err = errors.Join(err, c.files.Fault())
	if err == nil && next != c.inUse {
		err = c.checkReplacement(next.Leaf)
	}
	switch {
	case err == nil:
		c.inUse = next
		c.refusal = ""
	case err.Error() != c.refusal:
		c.refusal = err.Error()
		c.log.Error("new kafka.tls_cert refused, the previous one stays in use", zap.Error(err))
	}
	return c.inUse
}

// Fault returns the reason why the files aren't in use, or why the node wouldn't start with them. c may be nil.
func (c *Certificate) Fault() error {
	if c == nil {
		return nil
	}
	inUse := c.Current()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refusal != "" {
		return errors.New(c.refusal)
	}
	return checkValidity(inUse.Leaf)
}

func (c *Certificate) checkReplacement(next *x509.Certificate) error {
	if err := CheckHosts(c.cfg, next); err != nil && CheckHosts(c.cfg, c.inUse.Leaf) == nil {
		return err
	}
	return checkValidity(next)
}

func checkValidity(leaf *x509.Certificate) error {
	switch now := time.Now(); {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("it expired at %s: ask its issuer for a new one", leaf.NotAfter.UTC().Format(time.RFC3339))
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("it is not valid before %s: check this machine's clock", leaf.NotBefore.UTC().Format(time.RFC3339))
	}
	return nil
}

// Warnings says that the certificate in use has expired or expires soon. c may be nil.
func (c *Certificate) Warnings(now time.Time) []string {
	if c == nil {
		return nil
	}
	const renew = "ask its issuer for a new one, and replace the files"
	warning := expiry.Warning(c.Current().Leaf, now, expiry.Advice{
		Name: "kafka.tls_cert " + c.cfg.Kafka.Cert, Renew: renew, Replace: renew,
		EndsWithCA: func(*x509.Certificate) bool { return false }, // that is the issuer's concern
	})
	if warning == "" {
		return nil
	}
	return []string{warning}
}

// CheckHosts returns an error unless a certificate names the host that each listener with TLS advertises.
func CheckHosts(cfg config.Config, leaf *x509.Certificate) error {
	var faults []error
	for _, e := range Endpoints(cfg) {
		host, _, _ := net.SplitHostPort(e.Advertised(e.Bind))
		if err := leaf.VerifyHostname(host); err != nil && e.UsesTLS() {
			faults = append(faults, fmt.Errorf("the clients of %s are sent to %s, and will refuse the certificate (%w): "+
				"add that host to it, name another certificate in kafka.tls_cert, or advertise another address", e.Setting, host, err))
		}
	}
	return errors.Join(faults...)
}
