package kafka

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkalink"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	// joinRetry is the time between two attempts to reach the metadata's majority at the start.
	joinRetry = 100 * time.Millisecond
	// usageInterval is the time between two checks of what the clients of a node share.
	usageInterval = 2 * time.Second
)

// server is one node's server for Kafka's clients. It only builds the parts, gives each what it needs, and starts and stops them.
type server struct {
	kafkalink.Host
	// ctx ends when the server is closed.
	ctx    context.Context
	cancel context.CancelFunc

	wire    *wireServer
	brokers *brokers
	topics  *topics

	// The handlers get their clients for logs and groups in join, before the first request is read.
	discovery *discoveryHandlers
	produce   *produceHandlers
	fetch     *fetchHandlers
	groups    *groupsHandlers
	admin     *adminHandlers
}

func start(host kafkalink.Host) kafkalink.Server {
	s := newServer(host)
	s.wire.listen()
	go s.keepSweeping()
	go s.watchUsage()
	go func() {
		if err := s.join(); err != nil && s.ctx.Err() == nil {
			s.Log.Error("the server for Kafka's clients can't start", zap.Error(err))
		}
	}()
	return s
}

func newServer(host kafkalink.Host) *server {
	var sockets []net.Listener
	var addresses []string
	for _, l := range host.Listeners {
		sockets = append(sockets, l.Listener)
		addresses = append(addresses, l.Advertise)
	}
	s := &server{Host: host, brokers: newBrokers(addresses...), topics: newTopics(host.Node.Topics)}
	s.ctx, s.cancel = context.WithCancel(context.Background())

	// Several parts share these.
	uptime := newClock()
	counts := newMeters(host.Metrics, host.Log)
	answers := newPool("answers", answersBudget, host.Metrics)
	unpackers := newUnpackerPool()
	readers := make(chan struct{}, maxReaders)

	s.admin = &adminHandlers{Node: host.Node, brokers: s.brokers, topics: s.topics, meters: counts}
	s.discovery = &discoveryHandlers{Node: host.Node, brokers: s.brokers, topics: s.topics, meters: counts, create: s.admin.createWithDefaults}
	s.groups = &groupsHandlers{clusterID: host.Node.ClusterID, brokers: s.brokers, topics: s.topics}
	s.produce = &produceHandlers{
		lifetime:  s.ctx,
		clock:     uptime,
		brokers:   s.brokers,
		topics:    s.topics,
		meters:    counts,
		batches:   newPool("batches", batchesBudget, host.Metrics),
		unpackers: unpackers,
		readers:   readers,
	}
	s.fetch = &fetchHandlers{
		topics:    s.topics,
		meters:    counts,
		tails:     newTails(s.ctx, counts, newPool("ahead", aheadBudget, host.Metrics)),
		answers:   answers,
		unpackers: unpackers,
		readers:   readers,
	}
	s.wire = newWireServer(s.ctx, wireConfig{
		routes:   s.routes(),
		sockets:  sockets,
		Tokens:   host.Tokens,
		Audit:    host.Audit,
		Metrics:  host.Metrics,
		meters:   counts,
		clock:    uptime,
		requests: newPool("requests", requestsBudget, host.Metrics),
		answers:  answers,
		isCutOff: func() bool { return s.brokers.current().isCutOff },
	})
	return s
}

// join lets clients in once the node has read the metadata from its majority. A restarted node is ready before that, but
// knows no other broker, so its clients would stay with it even if it never reached its peers.
func (s *server) join() error {
	if err := s.Node.WaitReady(s.ctx); err != nil {
		return err
	}
	for {
		if _, err := s.topics.describe(s.ctx, "any"); err == nil || errors.Is(err, errNoTopic) {
			break
		}
		if !sleep(s.ctx, joinRetry) {
			return s.ctx.Err()
		}
	}
	logs := topiclog.NewClient(s.Node)
	s.produce.logs = logs
	s.fetch.logs = logs
	s.admin.logs = logs
	s.groups.logs = logs
	s.groups.groups = kafkagroups.NewClient(s.Node.System())
	s.fetch.tails.logs = topiclog.NewClient(s.Node)
	go s.topics.follow(s.ctx, s.fetch.tails.endAll)
	if err := s.brokers.follow(s.ctx, s.Node); err != nil {
		return err
	}
	s.wire.letIn()
	return nil
}

func (s *server) keepSweeping() {
	for sleep(s.ctx, sweepInterval) {
		now := s.wire.now()
		s.wire.sweep(now)
		s.fetch.sweep(now)
	}
}

// watchUsage keeps the finding about this node's limits current.
func (s *server) watchUsage() {
	watch := newUsageWatch(s.wire)
	var reported actors.Problem
	for sleep(s.ctx, usageInterval) {
		s.wire.markRevoked()
		connections, memory := watch.look()
		if p := cmp.Or(connections, s.fetch.tails.problem(), memory); p != reported {
			reported = p
			p.Cause = string(client.CauseKafkaNodeLimit)
			actors.ReportProblem(s.Node.System(), p)
		}
	}
}

// Drain implements [kafkalink.Server].
func (s *server) Drain(ctx context.Context) {
	views := s.brokers.current().byListener // what the clients were told before the drain
	s.brokers.withdraw(s.Node)
	var all sync.WaitGroup
	for listener, view := range views {
		switch {
		case view.isShared:
			all.Go(func() { s.wire.stopAccepting(ctx, listener) })
		case len(view.list) > 1:
			all.Go(func() { s.wire.redirect(ctx, listener) })
		}
	}
	all.Wait()
	s.wire.retireAll(ctx)
	s.Close()
}

// Close implements [kafkalink.Server].
func (s *server) Close() {
	s.wire.stopListening()
	s.cancel()
	s.wire.closeAll()
}
