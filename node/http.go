package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
	"github.com/hupe1980/rivven-cluster/internal/web/loopback"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkalink"
	"github.com/hupe1980/rivven-cluster/node/internal/start/devhost"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// httpServers are the node's HTTP listeners: the admin API, and optionally a second one for health and metrics only.
type httpServers struct {
	server  *admin.Server
	log     *zap.Logger
	metrics actors.Metrics
	// maxConnections is the limit of each listener, or 0 if it has only that of the process.
	maxConnections int
}

const httpCloseTimeout = 2 * time.Second

// startHTTPServers starts the listeners before the node belongs to a cluster, so that operators can ask why it waits.
func (r *root) startHTTPServers(actor.Context) error {
	n, cfg := r.node, r.node.cfg.Admin
	if cfg.Bind == config.AdminOff && cfg.HealthBind == "" {
		if n.opts.transport == nil { // otherwise the node needs no certificate
			go (&readinessMonitor{node: n, certificates: r.certificates}).run()
		}
		return nil
	}
	r.history = events.NewHistory(n.system.Env(), n.system.Metrics())
	server, err := admin.New(admin.Config{
		System: n.system.ActorSystem,
		PIDs: admin.PIDs{
			Meta: n.groupPID(), Metadata: n.metadata(), Swim: n.swimPID(), Ring: n.managerPID(), Remote: r.pid(actors.NameRemote), Health: r.pid(actors.NameHealth),
		},
		Self: admin.Self{
			ID: n.cfg.ID, Name: n.cfg.NodeName, ClusterName: n.cfg.Name, Address: n.Address(), GossipAddress: n.GossipAddress(), ClusterID: n.ClusterID,
		},
		Health:       admin.Health{Live: health{n}.checkLive, Ready: health{n}.readyConditions, LostQuorum: health{n}.lostQuorum, Local: health{n}.localState},
		LocalSecrets: r.localSecrets,
		KeyOwner:     n.KeyOwner, History: r.history, Kinds: n.opts.kinds, Coordination: n.coordination(),
		Program: admin.Program{LogLevel: n.opts.logLevel, RecentLog: n.opts.recentLog, Settings: n.settings, DataDir: n.cfg.DataDir},
		Gather:  n.opts.gatherer, Store: n.Store(), Tokens: r.tokens, Audit: r.audit, Renewer: r.renewer(), Tracing: n.opts.tracing, Log: n.system.Log().Named("admin"),
	})
	if err != nil {
		return err
	}
	r.http = &httpServers{server: server, log: r.log, metrics: n.system.Metrics()}
	if forKafka := maxKafkaConnections(n.cfg); forKafka > 0 { // a flood here must not keep its clients out
		r.http.maxConnections = max(filesystem.ShareDescriptors().Connections-kafkalink.WithLobby(forKafka), 2) / 2
	}
	if devhost.Of(n.System()) != nil { // the command dev listens, and passes the requests on
		r.publish(func(f *nodeState) { f.adminAddress = cfg.Bind })
		r.publishSecret(cfg.Bind) // dev keeps the address until the process ends
	} else if cfg.Bind != config.AdminOff {
		address, err := r.http.serve(cfg.Bind, r.adminTLS(cfg.Bind), server.Serve)
		if err != nil {
			return fmt.Errorf("admin API: %w: check the setting admin.bind_address", err)
		}
		r.publish(func(f *nodeState) { f.adminAddress = address })
		r.withdrawSecret = r.publishSecret(address)
	}
	if cfg.HealthBind != "" {
		address, err := r.http.serve(cfg.HealthBind, nil, server.ServeHealth)
		if err != nil {
			return fmt.Errorf("health: %w: check the setting admin.health_address", err)
		}
		r.publish(func(f *nodeState) { f.healthAddress = address })
	}
	go (&readinessMonitor{node: n, history: r.history, certificates: r.certificates}).run()
	return nil
}

func (d *httpServers) serve(bind string, secure *tls.Config, serve func(net.Listener) error) (string, error) {
	listener, err := net.Listen("tcp", bind)
	if err != nil {
		return "", err
	}
	listener = incoming.LimitConnectionsTo(listener, d.maxConnections, d.metrics)
	address := listener.Addr().String()
	if secure != nil {
		listener = tls.NewListener(listener, secure)
	}
	go func() {
		if err := serve(listener); err != nil {
			d.log.Error("http server ended", zap.String("address", address), zap.Error(err))
		}
	}()
	return address, nil
}

// drainClients lets the admin API and Kafka's server finish their requests, and then calls then on another goroutine.
func (r *root) drainClients(then func()) {
	http, kafka := r.http, r.kafka
	go func() {
		defer then()
		var all sync.WaitGroup
		all.Go(func() { drainKafka(kafka) })
		if http != nil {
			all.Go(http.drain)
		}
		all.Wait()
	}()
}

// drain refuses new requests. It returns once all running requests are answered, or after requestsTimeout.
func (d *httpServers) drain() {
	ctx, cancel := context.WithTimeout(context.Background(), requestsTimeout)
	defer cancel()
	if err := d.server.Drain(ctx); err != nil {
		d.log.Warn("admin requests aborted", zap.Error(err))
	}
}

func (d *httpServers) close() {
	ctx, cancel := context.WithTimeout(context.Background(), httpCloseTimeout)
	defer cancel()
	if err := d.server.Shutdown(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		d.log.Warn("http server did not close", zap.Error(err))
	}
}

// adminTLS returns the TLS configuration of the admin API, which uses the node's certificate. It returns nil for a loopback address, where the
// API is served without TLS.
func (r *root) adminTLS(bind string) *tls.Config {
	if loopback.Address(bind) {
		return nil
	}
	source := r.certificates
	if source == nil { // with a transport of its own
		files := r.node.cfg.TLS
		fromFiles := certs.FromFiles(files.CA, files.Cert, files.Key)
		source = &fromFiles
	}
	return &tls.Config{
		MinVersion:     tls.VersionTLS13,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return source.Certificate() },
	}
}
