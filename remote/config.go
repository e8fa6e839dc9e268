package remote

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/quictransport"
	"github.com/hupe1980/rivven-cluster/remote/internal/session"
	"github.com/hupe1980/rivven-cluster/remote/internal/shorten"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// DefaultTrustDomain is the SPIFFE trust domain if none is configured.
const DefaultTrustDomain = "rivven"

// Config is the configuration of a remote. Create it with [Configure].
type Config struct {
	Host string
	Port int // 0 selects a free one

	identity      *Identity
	trustDomain   string
	tls           *certs.Source
	dev           bool
	advertise     string
	advertiseGoss string
	gossip        *quictransport.HostPort
	tcp           *quictransport.TCPConfig // nil without TCP
	resolver      transport.Resolver
	transport     transport.Transport
	reserved      []delivery.ReservedName
	checkOutdated func(*actors.PeerInfo) error
	releases      delivery.ReleaseCheck
	members       *actors.Members
	kinds         map[string]*actor.Props
	serializers   []wire.NamedSerializer
	limits        Limits
	log           *zap.Logger
	onFailure     func(error)
	resetKey      *[32]byte
	bulkRate      int
	connAge       time.Duration
	probePeriod   time.Duration
	connIdle      time.Duration
	classes       delivery.Classes
	listen        func(*net.UDPAddr) (net.PacketConn, error) // a UDP socket where nil
}

// Serializer encodes messages that are not protobuf messages; see [WithSerializer]. Its methods are
// called concurrently.
type Serializer interface {
	// Serialize encodes a message for which GetTypeName has returned a name.
	Serialize(msg any) ([]byte, error)
	// Deserialize decodes a message from another node.
	Deserialize(typeName string, bytes []byte) (any, error)
	// GetTypeName names the message's type. An error means that this serializer doesn't know the type.
	GetTypeName(msg any) (string, error)
}

// ConfigOption sets an option of a Config.
type ConfigOption func(*Config)

// Identity describes this node.
type Identity struct {
	NodeID      uint64 // never 0; the certificate must name the same
	Name        string
	ClusterID   string // empty on a node that belongs to no cluster yet
	DirectoryID actors.ID
	Generation  uint64 // higher than that of any earlier process of the node
	// PreviousGeneration is the generation of the last process on the data directory, or 0 if there was none or it is unknown.
	PreviousGeneration uint64
}

// Limits bound what a remote holds. A field that is 0 has its default.
type Limits struct {
	// Queued bytes for each peer: Default 256 MiB, Control 8 MiB, Append 64 MiB, Bulk 16 MiB, Datagram 256 KiB. Further messages go to dead
	// letters.
	DefaultBytes, ControlBytes, AppendBytes, BulkBytes, DatagramBytes int
	Peers                                                             int // known addresses, default 1024; messages to others go to dead letters
	Watches                                                           int // watches for each peer and direction, default 65536; more are answered with AddressTerminated
	Requests                                                          int // requests that wait for a peer's answer, default 65536; more go to dead letters
	ReservedBytes                                                     int // bytes of one peer's messages that wait for one reserved actor, default 64 MiB; more are refused
	Spawned                                                           int // running actors that one node spawned here, default 16384; more are refused
	HalfOpen                                                          int // connections without a Hello, default 128; beyond it the oldest is closed
	Connections                                                       int // accepted connections, default 4096; more are refused
	// Handshakes in progress, default 1024; more are refused. Beyond a sixteenth of it a dialer must prove its address (Retry, RFC 9000
	// section 8.1.2), and one host may have at most a quarter. With [WithTCP], as many again may be in progress on the TCP port.
	Handshakes int
}

// Configure returns the configuration of a remote that listens on host and port. Port 0 selects a free one.
func Configure(host string, port int, options ...ConfigOption) *Config {
	c := &Config{Host: host, Port: port, kinds: make(map[string]*actor.Props), connAge: time.Hour, connIdle: connIdleDefault}
	for _, option := range options {
		option(c)
	}
	return c
}

// WithTLS sets where certificates are read. A remote needs either WithTLS or [WithDevTLS], unless [WithTransport] replaces QUIC.
func WithTLS(t certs.Source) ConfigOption { return func(c *Config) { c.tls = &t } }

// WithDevTLS issues a certificate from a CA whose key is public, so it proves nothing. It connects processes on one machine, and works on
// loopback addresses only.
func WithDevTLS() ConfigOption { return func(c *Config) { c.dev = true } }

// WithIdentity describes this node. Without it the node id comes from the certificate, the cluster id is the trust domain, and the rest
// is generated.
func WithIdentity(id Identity) ConfigOption { return func(c *Config) { c.identity = &id } }

// WithAdvertise sets the addresses, host:port, that peers dial: main is the one in PIDs, and gossip the one for datagrams. An empty
// address, or port 0, is replaced by the one that the remote listens on.
func WithAdvertise(main, gossip string) ConfigOption {
	return func(c *Config) { c.advertise, c.advertiseGoss = main, gossip }
}

// WithAdvertisedHost sets the main address only. The name is protoactor-go's.
func WithAdvertisedHost(address string) ConfigOption {
	return func(c *Config) { c.advertise = address }
}

// WithGossip gives datagram connections a UDP socket of their own. Without it they share the main one.
func WithGossip(host string, port int) ConfigOption {
	return func(c *Config) { c.gossip = &quictransport.HostPort{Host: host, Port: port} }
}

// WithTCP sends the classes Default, Append and Bulk over TCP with TLS 1.3 to peers that have this option too. That takes less processor
// time than QUIC. The remote listens on a TCP port of its host, and port 0 means the number of its UDP port.
//
// QUIC is still needed, and carries those classes too while TCP doesn't work. A change between the two loses and reorders nothing.
// [PeerStatus] says what is in use. The option has no effect together with [WithTransport].
func WithTCP(port int) ConfigOption {
	return func(c *Config) { c.tcp = &quictransport.TCPConfig{Port: port} }
}

// WithResolver replaces the system's name resolution.
func WithResolver(r transport.Resolver) ConfigOption { return func(c *Config) { c.resolver = r } }

// WithTrustDomain sets the SPIFFE trust domain, which is the name of the cluster. The default is "rivven".
func WithTrustDomain(name string) ConfigOption { return func(c *Config) { c.trustDomain = name } }

// WithTransport replaces QUIC.
func WithTransport(t transport.Transport) ConfigOption { return func(c *Config) { c.transport = t } }

// WithReserved lists the message types that a reserved name accepts from other nodes. A name that ends with "/" stands for the names
// right below it. Several uses add up. The actor gets the messages as *actors.Inbound.
func WithReserved(name string, types ...proto.Message) ConfigOption {
	return func(c *Config) { c.reserved = append(c.reserved, delivery.ReservedName{Name: name, Types: types}) }
}

// WithOutdatedCheck sets a function that refuses peers that run on an old copy of their data directory. It is called for every Hello,
// before messages are exchanged. An error closes the connection with transport.CodeOutdated and the error's text. The function is called
// from several goroutines and must not block.
func WithOutdatedCheck(check func(*actors.PeerInfo) error) ConfigOption {
	return func(c *Config) { c.checkOutdated = check }
}

// WithReleaseCheck sets a function that judges the peers that run the previous release. An error closes the connection
// with transport.CodeTooOld and the error's text. The function is called for every Hello and every message of such a peer,
// from several goroutines, and must not block. Send [CheckReleases] when it begins to refuse a peer.
func WithReleaseCheck(check func(*actors.PeerInfo) error) ConfigOption {
	return func(c *Config) { c.releases = check }
}

// WithMembers restricts the peers that are not in the set, or belong to no cluster: they may send messages only to the actor "bootstrap"
// and to open requests of this node.
func WithMembers(members *actors.Members) ConfigOption {
	return func(c *Config) { c.members = members }
}

// WithKinds adds kinds of actors that peers may spawn on this node.
func WithKinds(kinds ...*ActorKind) ConfigOption {
	return func(c *Config) {
		for _, k := range kinds {
			c.kinds[k.Kind] = k.Props
		}
	}
}

// WithSerializer adds a serializer for messages that are not protobuf messages. The first one that returns a name for a message's type is
// used. Both nodes need it under the same name.
func WithSerializer(name string, s Serializer) ConfigOption {
	return func(c *Config) {
		c.serializers = append(c.serializers, wire.NamedSerializer{Name: name, Serializer: s})
	}
}

// WithLimits sets the limits.
func WithLimits(l Limits) ConfigOption { return func(c *Config) { c.limits = l } }

// WithLogger sets the logger; the default is the actor system's.
func WithLogger(log *zap.Logger) ConfigOption { return func(c *Config) { c.log = log } }

// WithFailureHandler sets a function that is called when one of the remote's sockets has failed for good. The remote logs
// that in any case, and receives nothing more on that socket, so the program should shut it down or exit. The function runs on a
// goroutine of the remote, once for each socket. It must not block, and so must not call [Remote.Shutdown] itself.
func WithFailureHandler(f func(error)) ConfigOption { return func(c *Config) { c.onFailure = f } }

// WithStatelessResetKey sets a key that stays the same when the process restarts. With it a restarted node tells its peers at their first
// packet that it has lost their connections; without it they wait for a timeout.
func WithStatelessResetKey(key [32]byte) ConfigOption {
	return func(c *Config) { c.resetKey = &key }
}

// bulkRateMin is the rate at which a chunk arrives within the time that a peer waits for it.
const bulkRateMin = 16 << 10

// WithBulkRate limits the messages of class Bulk to each peer, in bytes per second. 0 means no limit. Start refuses less than 16 KiB/s.
func WithBulkRate(bytesPerSecond int) ConfigOption {
	return func(c *Config) { c.bulkRate = bytesPerSecond }
}

// WithConnectionAge sets the age at which a connection is renewed, so that new certificates take effect. The default is one hour. Up to a
// tenth is added at random.
func WithConnectionAge(d time.Duration) ConfigOption { return func(c *Config) { c.connAge = d } }

// WithProbePeriod sets the time between two probes of the membership, each of another member. Datagram connections are kept for three
// rounds through as many peers as [Limits] allows, and for at least 15 minutes. So a probe seldom has to wait for a handshake.
func WithProbePeriod(d time.Duration) ConfigOption { return func(c *Config) { c.probePeriod = d } }

const (
	datagramIdleMin = 15 * time.Minute
	datagramIdleMax = 24 * time.Hour
)

func (c *Config) datagramIdle(peersMax int) time.Duration {
	return min(max(datagramIdleMin, 3*time.Duration(peersMax)*c.probePeriod), datagramIdleMax)
}

// connIdleDefault weighs the 40 packets that a new connection costs against two packets every three seconds for keeping one.
const connIdleDefault = 10 * time.Second

// WithConnectionIdle sets how long a connection may be unused before it is closed in good order. The default is 10 s, 0 means never, and
// up to half is added. A connection is in use while it carries messages other than heartbeats, while an actor of one node watches an
// actor of the other, and while a request of this node waits for an answer. The next message opens a new connection. Until then the peer
// counts as connected.
func WithConnectionIdle(d time.Duration) ConfigOption { return func(c *Config) { c.connIdle = d } }

// Address returns host and port as configured.
func (c *Config) Address() string { return net.JoinHostPort(c.Host, strconv.Itoa(c.Port)) }

func (l *Limits) setDefaults() {
	for _, f := range []struct {
		field *int
		value int
	}{
		{&l.DefaultBytes, 256 << 20},
		{&l.ControlBytes, 8 << 20},
		{&l.AppendBytes, 64 << 20},
		{&l.BulkBytes, 16 << 20},
		{&l.DatagramBytes, 256 << 10},
		{&l.Peers, 1024},
		{&l.Watches, 65536},
		{&l.Requests, 65536},
		{&l.ReservedBytes, 64 << 20},
		{&l.Spawned, 16384},
		{&l.HalfOpen, 128},
		{&l.Connections, 4096},
		{&l.Handshakes, 1024},
	} {
		if *f.field == 0 {
			*f.field = f.value
		}
	}
}

func (c *Config) validate() error {
	var errs []error
	if c.Port < 0 || c.Port > 65535 {
		errs = append(errs, fmt.Errorf("port %d is not between 0 and 65535", c.Port))
	}
	if c.tcp != nil && (c.tcp.Port < 0 || c.tcp.Port > 65535) {
		errs = append(errs, fmt.Errorf("TCP port %d is not between 0 and 65535", c.tcp.Port))
	}
	if c.transport == nil && (c.tls == nil) == !c.dev {
		errs = append(errs, errors.New("exactly one of WithTLS and WithDevTLS is required"))
	}
	if c.bulkRate != 0 && c.bulkRate < bulkRateMin {
		errs = append(errs, fmt.Errorf("bulk rate of %d B/s: set 0 for no limit, or at least %d", c.bulkRate, bulkRateMin))
	}
	if c.probePeriod < 0 || c.probePeriod > time.Hour {
		errs = append(errs, fmt.Errorf("probe period of %v: set 0 to 1h", c.probePeriod))
	}
	if c.identity != nil && c.identity.NodeID == 0 {
		errs = append(errs, errors.New("node id 0 in WithIdentity: ids start at 1"))
	}
	if c.transport != nil && c.identity == nil {
		errs = append(errs, errors.New("WithTransport needs WithIdentity: there is no certificate to take the node id from"))
	}
	if c.advertise == "" && c.transport == nil && actors.UnspecifiedHost(c.Host) {
		errs = append(errs, fmt.Errorf("%s is not an address that peers can dial: set one with WithAdvertise", c.Address()))
	}
	for _, address := range []string{c.advertise, c.advertiseGoss} {
		host, port, err := net.SplitHostPort(address)
		if address != "" && (err != nil || port != "0" && delivery.CheckAddress(address) != nil || actors.UnspecifiedHost(host)) {
			errs = append(errs, fmt.Errorf("advertised address %s: set host:port that peers can dial", shorten.Quote(address)))
		}
	}
	if c.identity != nil && (len(c.identity.Name) > session.NameMax || len(c.identity.ClusterID) > session.ClusterIDMax || c.identity.Generation == 0) {
		errs = append(errs, fmt.Errorf("identity: the name may have %d bytes and the cluster id %d, and the generation must be above 0", session.NameMax, session.ClusterIDMax))
	}
	for _, r := range c.reserved {
		if len(r.Types) == 0 {
			errs = append(errs, fmt.Errorf("WithReserved(%q) lists no message type", r.Name))
		}
	}
	return errors.Join(errs...)
}

// delivery returns the limits for the queues and what else is kept for each peer.
func (l *Limits) delivery() delivery.Limits {
	return delivery.Limits{
		QueuedBytes: [actors.Classes]int{
			actors.Default: l.DefaultBytes, actors.Control: l.ControlBytes, actors.Append: l.AppendBytes, actors.Bulk: l.BulkBytes, actors.Datagram: l.DatagramBytes,
		},
		Peers: l.Peers, Watches: l.Watches, Requests: l.Requests, ReservedBytes: l.ReservedBytes,
	}
}
