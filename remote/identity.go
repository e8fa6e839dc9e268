package remote

import (
	"cmp"
	"fmt"
	"net"
	"strconv"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/quictransport"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// identify returns the identity of this node and its transport, which will listen on port.
func (cfg *Config) identify(c *core, port int) (Identity, transport.Transport, error) {
	if cfg.transport != nil {
		return *cfg.identity, cfg.transport, nil
	}
	domain := cfg.trustDomain
	if domain == "" {
		domain = DefaultTrustDomain
	}
	if err := certs.CheckTrustDomain(domain); err != nil {
		return Identity{}, nil, err
	}
	source := cfg.tls
	if cfg.dev {
		made, err := devTLS(c.Env, domain, cfg)
		if err != nil {
			return Identity{}, nil, err
		}
		source = &made
	}
	certificate, err := source.Certificate()
	if err != nil {
		return Identity{}, nil, fmt.Errorf("reading this node's certificate: %w", err)
	}
	if _, err := source.Roots(); err != nil {
		return Identity{}, nil, fmt.Errorf("reading the CA: %w", err)
	}
	certDomain, node, err := certs.NodeOfCertificate(certificate)
	switch {
	case err != nil:
		return Identity{}, nil, fmt.Errorf("this node's certificate can't be used: %w", err)
	case certDomain != domain:
		return Identity{}, nil, fmt.Errorf("this node's certificate is for trust domain %q, not %q: issue one from the CA of this cluster", certDomain, domain)
	case cfg.identity != nil && cfg.identity.NodeID != node:
		return Identity{}, nil, fmt.Errorf("this node's certificate names node %d, and this is node %d: issue one for its own id", node, cfg.identity.NodeID)
	}
	identity := Identity{
		NodeID: node, Name: "node" + strconv.FormatUint(node, 10), ClusterID: domain,
		DirectoryID: c.Env.NewID(), Generation: uint64(max(c.Env.Now().UnixMilli(), 1)),
	}
	if cfg.identity != nil {
		identity = *cfg.identity
	}
	var tcp *quictransport.TCPConfig
	if cfg.tcp != nil {
		tcp = new(*cfg.tcp)
		tcp.OnFailure = c.onTCPFailure
	}
	return identity, quictransport.New(quictransport.Config{
		Host: cfg.Host, Port: port, Gossip: cfg.gossip, TCP: tcp, LoopbackOnly: cfg.dev, Resolver: cfg.resolver, Listen: cfg.listen,
		Certificates: *source, TrustDomain: domain, ResetKey: cfg.resetKey, BulkRate: cfg.bulkRate,
		DatagramIdle: cfg.datagramIdle(c.limits.Peers), Handshakes: c.limits.Handshakes, Metrics: c.metrics.quic, OnCertificateFault: c.onCertificateFault,
		OnReadError: c.onReadError, OnFailure: func(err error) {
			c.Log.Error("the remote can't receive any more: restart the process", zap.Error(err))
			if cfg.onFailure != nil {
				cfg.onFailure(err)
			}
		},
	}), nil
}

// onCertificateFault reports that new certificate files are invalid. The previous certificates stay in use.
func (c *core) onCertificateFault(err error) {
	c.metrics.certificateFaults.Add(1)
	c.WarnLimited(&c.unusable, "new certificates are invalid and not used: correct the files; no restart is needed", zap.Error(err))
}

func (c *core) onReadError(err error) {
	c.WarnLimited(&c.unread, "a read of the socket has failed, and is repeated", zap.Error(err))
}

func (c *core) onTCPFailure(node uint64, err error) {
	c.metrics.tcpFailures.Add(1)
	c.WarnLimited(&c.withoutTCP, "TCP to a peer has failed, and QUIC is used until it works again", zap.Uint64("node_id", node), zap.Error(err))
}

// advertise sets the addresses of this node once the transport listens.
func (c *core) advertise(cfg *Config, bound transport.Endpoints) {
	self := *c.Self.Load()
	self.Address = advertised(cfg.advertise, bound.Main)
	gossipDefault := bound.Gossip
	if host, _, err := net.SplitHostPort(bound.Gossip); cfg.advertise != "" || err == nil && actors.UnspecifiedHost(host) {
		gossipDefault = withPortOf(self.Address, bound.Gossip)
	}
	self.GossipAddress = advertised(cfg.advertiseGoss, gossipDefault)
	c.Self.Store(&self)
	if cfg.tcp != nil && cfg.transport == nil {
		// Where peers reach the UDP port under another number, they also dial that number for TCP.
		_, udpPort, _ := actors.SplitAddress(self.Address)
		c.TCPPort.Store(uint32(cmp.Or(cfg.tcp.Port, int(udpPort)))) //nolint:gosec // it was validated
	}
}

func advertised(configured, bound string) string {
	if configured == "" {
		return bound
	}
	if host, port, err := net.SplitHostPort(configured); err == nil && port == "0" {
		return withPortOf(net.JoinHostPort(host, "0"), bound)
	}
	return configured
}

func withPortOf(address, bound string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return bound
	}
	_, port, err := net.SplitHostPort(bound)
	if err != nil {
		return bound
	}
	return net.JoinHostPort(host, port)
}

// splitAddress parses host:port and id@host:port.
func splitAddress(s string) (address string, expect uint64, err error) {
	p, err := actors.ParsePeerAddress(s)
	if err == nil {
		err = delivery.CheckAddress(p.Address)
	}
	return p.Address, p.NodeID, err
}
