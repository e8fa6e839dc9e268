package wiring

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote"
)

// closeTimeout is how long a node that stops waits for its peers to acknowledge what it has sent.
const closeTimeout = 3 * time.Second

// StartRemote opens the sockets and sets the system's address. accepted lists, by actor, the messages that other
// nodes may send. The caller's options supply the identity, and the certificates or a transport.
func StartRemote(system *actors.System, cfg Settings, accepted map[string][]proto.Message, opts ...remote.ConfigOption) (*remote.Remote, error) {
	host, port, err := splitHostPort(cfg.Bind)
	if err != nil {
		return nil, err
	}
	opts = append(opts,
		remote.WithTrustDomain(cfg.Name),
		remote.WithBulkRate(cfg.BulkRate<<10),
		remote.WithProbePeriod(cfg.ProbePeriod),
		remote.WithLogger(system.Log().Named("remote")),
		remote.WithResolver(cfg.Resolver),
	)
	if cfg.TCP {
		opts = append(opts, remote.WithTCP(cfg.TCPPort))
	}
	for _, name := range slices.Sorted(maps.Keys(accepted)) {
		if len(accepted[name]) > 0 {
			opts = append(opts, remote.WithReserved(name, accepted[name]...))
		}
	}
	gossipHost, gossipPort := host, cfg.GossipPort
	if gossipPort == AnyPort {
		gossipPort = 0
	}
	gossipAddress := ""
	if cfg.GossipPort != 0 && (gossipPort != port || port == 0) {
		opts = append(opts, remote.WithGossip(gossipHost, gossipPort))
		if advertisedHost, _, err := net.SplitHostPort(cfg.Advertise); err == nil {
			gossipAddress = net.JoinHostPort(advertisedHost, strconv.Itoa(gossipPort))
		}
	}
	opts = append(opts, remote.WithAdvertise(cfg.Advertise, gossipAddress))
	r := remote.NewRemote(system.ActorSystem, remote.Configure(host, port, opts...))
	if err := r.Start(); err != nil {
		return nil, err
	}
	return r, nil
}

// DrainAndStop lets the remote send what is queued, and then stops the calling actor.
func DrainAndStop(ctx actor.Context) {
	actors.Ask(ctx, ctx.ActorSystem().NewLocalPID(actors.NameRemote), &remote.Drain{Timeout: closeTimeout}, closeTimeout+time.Second, func(any, error) {
		ctx.Stop(ctx.Self())
	})
}

func splitHostPort(address string) (string, int, error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, fmt.Errorf("address %q: %w", address, err)
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		return "", 0, fmt.Errorf("address %q: port %q is not a number", address, text)
	}
	return host, port, nil
}
