package otlp

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

// variables returns the value of an environment variable. The options are those of
// https://opentelemetry.io/docs/specs/otel/protocol/exporter/.
type variables func(name string) string

// option returns the variable for traces if it is set, and otherwise the one for all signals.
func (getenv variables) option(suffix string) (name, value string) {
	if name = "OTEL_EXPORTER_OTLP_TRACES_" + suffix; getenv(name) == "" {
		name = "OTEL_EXPORTER_OTLP_" + suffix
	}
	return name, strings.TrimSpace(getenv(name))
}

// configure applies the options. An unknown value leaves the default, with a warning.
func (e *exporter) configure(env variables) error {
	unknown := func(name, value, want string) {
		e.log.Warn("variable has no effect", zap.String("name", name), zap.String("value", value), zap.String("want", want))
	}
	switch name, value := env.option("PROTOCOL"); strings.ToLower(value) {
	case "", "http/json":
	case "http/protobuf":
		e.protobuf = true
	case "grpc":
		return fmt.Errorf("%s is grpc: rivven-node sends traces over HTTP only, to the collector's port 4318", name)
	default:
		unknown(name, value, "http/json or http/protobuf")
	}
	switch name, value := env.option("COMPRESSION"); strings.ToLower(value) {
	case "", "none":
	case "gzip":
		e.gzip = true
	default:
		unknown(name, value, "gzip or none")
	}
	timeout := exportTimeout
	name, value := env.option("TIMEOUT")
	if ms, err := strconv.ParseInt(value, 10, 32); err == nil && ms >= 0 {
		timeout = time.Duration(ms) * time.Millisecond
	} else if value != "" {
		unknown(name, value, "milliseconds")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, IdleConnTimeout: time.Minute}
	e.http = &http.Client{Transport: transport, Timeout: timeout}
	var err error
	if e.headers, err = parseHeaders(env.option("HEADERS")); err == nil && e.url.Scheme == "https" {
		transport.TLSClientConfig, err = env.tls()
	}
	return err
}

func (getenv variables) tls() (*tls.Config, error) {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12}
	if name, file := getenv.option("CERTIFICATE"); file != "" {
		b, err := wholefile.Read(file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if cfg.RootCAs = x509.NewCertPool(); !cfg.RootCAs.AppendCertsFromPEM(keyfile.Clean(b)) {
			return nil, fmt.Errorf("%s: %s has no certificate in PEM", name, file)
		}
	}
	certificateName, certificate := getenv.option("CLIENT_CERTIFICATE")
	keyName, key := getenv.option("CLIENT_KEY")
	if certificate == "" && key == "" {
		return cfg, nil
	}
	// Each connection reads the files, because they may have been renewed.
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := keyfile.LoadPair(certificate, key)
		if err != nil {
			return nil, fmt.Errorf("%s with %s: %w", certificateName, keyName, err)
		}
		return &pair, nil
	}
	_, err := cfg.GetClientCertificate(nil)
	return cfg, err
}
