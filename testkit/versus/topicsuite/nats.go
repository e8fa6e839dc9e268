package topicsuite

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	stream = "events"
	// Nobody answers during an election, and the client's default of five seconds would count against NATS.
	publishTimeout, requestTimeout = 250 * time.Millisecond, time.Second
)

type natsBroker struct {
	server  *server.Server
	streams jetstream.JetStream
}

func startNATS(ctx context.Context, j job) (broker, error) {
	own, err := netip.ParseAddrPort(j.Routes[j.Node.ID-1])
	if err != nil {
		return nil, err
	}
	options := &server.Options{
		ServerName: fmt.Sprint("nats", j.Node.ID), Host: own.Addr().String(), Port: server.RANDOM_PORT, NoLog: true, NoSigs: true,
		JetStream: true, StoreDir: j.Node.DataDir, SyncAlways: true,
		Cluster: server.ClusterOpts{Name: "versus", Host: own.Addr().String(), Port: int(own.Port())},
	}
	for _, route := range j.Routes {
		options.Routes = append(options.Routes, &url.URL{Scheme: "nats", Host: route})
	}
	if j.Traffic != nil {
		if err := listenWithTLS(options, j); err != nil {
			return nil, err
		}
	}
	if j.Traffic != nil { // or any replica might answer a get, which would cost JetStream a needless hop
		options.Cluster.Permissions = &server.RoutePermissions{Export: &server.SubjectPermission{Deny: []string{"$JS.API.DIRECT.GET.>"}}}
	}
	s, err := server.NewServer(options)
	if err != nil {
		return nil, err
	}
	s.Start()
	if !s.ReadyForConnections(time.Minute) {
		return nil, fmt.Errorf("%s takes no connections", s.Name())
	}
	connection, err := nats.Connect("", nats.InProcessServer(s), nats.Timeout(roundTimeout))
	if err != nil {
		return nil, err
	}
	streams, err := jetstream.New(connection)
	if err != nil {
		return nil, err
	}
	b := &natsBroker{s, streams}
	if j.Traffic != nil && j.Traffic.consumesInServers() {
		go b.runLedConsumers(ctx, j)
	}
	return b, nil
}

func (b *natsBroker) create(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := b.streams.CreateStream(ctx, jetstream.StreamConfig{Name: stream, Replicas: servers, Storage: jetstream.FileStorage})
	return err
}

func (b *natsBroker) control(context.Context) error {
	if !b.server.JetStreamIsLeader() {
		return errors.New("another server leads the metadata")
	}
	return nil
}

func (b *natsBroker) lead(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s, err := b.streams.Stream(ctx, stream)
	if err != nil {
		return err
	}
	cluster := s.CachedInfo().Cluster
	if !isComplete(cluster) {
		return errors.New("the stream waits for replicas")
	}
	if cluster.Leader == b.server.Name() {
		return nil
	}
	_, err = b.streams.Conn().RequestWithContext(ctx, fmt.Sprintf(server.JSApiStreamLeaderStepDownT, stream), fmt.Appendf(nil, `{"placement": {"preferred": %q}}`, b.server.Name()))
	return errors.Join(errors.New("another server leads"), err)
}

// isComplete reports whether a stream has all its replicas, and they are current.
func isComplete(cluster *jetstream.ClusterInfo) bool {
	return cluster != nil && len(cluster.Replicas) == servers-1 && !slices.ContainsFunc(cluster.Replicas, func(p *jetstream.PeerInfo) bool { return !p.Current })
}

func (b *natsBroker) write(ctx context.Context) error {
	return runner.Until(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, publishTimeout)
		defer cancel()
		_, err := b.streams.Publish(ctx, stream, event, jetstream.WithRetryAttempts(0))
		return err
	})
}
