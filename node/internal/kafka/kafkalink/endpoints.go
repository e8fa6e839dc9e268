package kafkalink

import (
	"crypto/tls"
	"net"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/web/loopback"
	"github.com/hupe1980/rivven-cluster/node/config"
)

// An Endpoint is what the configuration says about one listener.
type Endpoint struct {
	// Setting is the key that gives Bind.
	Setting, Bind string

	advertise, nodeAddress string
}

// Endpoints returns the first listener and the second, as far as they are configured.
func Endpoints(cfg config.Config) (all []Endpoint) {
	for _, e := range []Endpoint{
		{"kafka.bind_address", cfg.Kafka.Bind, cfg.Kafka.Advertise, cfg.Advertise},
		{"kafka.second_bind_address", cfg.Kafka.SecondBind, cfg.Kafka.SecondAdvertise, cfg.Advertise},
	} {
		if e.Bind != "" {
			all = append(all, e)
		}
	}
	return all
}

// UsesTLS reports whether the listener binds beyond loopback.
func (e Endpoint) UsesTLS() bool { return !loopback.Address(e.Bind) }

// Advertised fills in the host and the port that the configuration leaves open. listening is the listener's address.
func (e Endpoint) Advertised(listening string) string {
	_, port, _ := net.SplitHostPort(listening)
	for _, address := range []string{e.advertise, e.Bind, e.nodeAddress} {
		host, given, err := net.SplitHostPort(address)
		switch {
		case err != nil || actors.UnspecifiedHost(host):
		case address == e.advertise && given != "0":
			return address
		default:
			return net.JoinHostPort(host, port)
		}
	}
	return listening
}

// SetTLSVersions allows TLS 1.2 unless kafka.tls_min_version forbids it. Java 8 and many clients' sample settings need that version.
func SetTLSVersions(secure *tls.Config, cfg config.Config) {
	secure.MinVersion = tls.VersionTLS12
	if cfg.Kafka.MinTLSVersion == "1.3" {
		secure.MinVersion = tls.VersionTLS13
	}
	// These have forward secrecy and authenticated encryption, like all ciphers of TLS 1.3.
	secure.CipherSuites = []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
	}
}
