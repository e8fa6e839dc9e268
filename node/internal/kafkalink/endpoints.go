package kafkalink

import (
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
