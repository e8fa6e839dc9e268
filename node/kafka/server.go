package kafka

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkalink"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	// drainNotice is how long a draining node serves as usual, so that the other nodes and balancers stop sending clients to it.
	drainNotice = time.Second
	// drainRedirect is how long it then tells its clients to go elsewhere, before it closes their connections.
	drainRedirect = time.Second
	// joinPatience is how long a connection waits for a starting node, before its client is sent to another.
	joinPatience = 3 * time.Second
	// acceptPause follows an error of the listener, such as a lack of file descriptors.
	acceptPause = 100 * time.Millisecond
)

// server is one node's server for Kafka's clients.
type server struct {
	kafkalink.Host
	// ctx ends when the server is closed.
	ctx    context.Context
	cancel context.CancelFunc
	began  time.Time
	meters *meters

	logs    *topiclog.Client
	groups  *kafkagroups.Client
	brokers *brokers
	topics  *topics
	tails   *tails
	marks   marks
	pauses  pauses
	// joined is closed once the fields above are set, and the node can serve.
	joined chan struct{}

	safeOffsets safeOffsets

	requests, batches, answers *pool
	// unpackers has those that are free, and readers an element for each goroutine that reads for a Fetch request.
	unpackers chan *unpacker
	readers   chan struct{}

	listeners []*listener

	mu sync.Mutex
	// conns has the open connections. Once isClosing is set it only shrinks, and emptied is closed when it is empty.
	conns     map[*conn]struct{}
	isClosing bool
	emptied   chan struct{}
}

func start(host kafkalink.Host) kafkalink.Server {
	s := newServer(host)
	go s.serve()
	go s.watchUsage()
	go func() {
		if err := s.join(); err != nil && s.ctx.Err() == nil {
			s.Log.Error("the server for Kafka's clients can't start", zap.Error(err))
		}
	}()
	return s
}

// join lets clients in once the node has read the metadata from its majority. A restarted node is ready before that, but
// knows no other broker, so its clients would stay with it even if it never reached its peers.
func (s *server) join() error {
	if err := s.Node.WaitReady(s.ctx); err != nil {
		return err
	}
	for {
		if _, err := describe(s.ctx, s.Node.Topics(), "any"); err == nil || errors.Is(err, errNoTopic) {
			break
		}
		if !sleep(s.ctx, acceptPause) {
			return s.ctx.Err()
		}
	}
	s.logs = topiclog.NewClient(s.Node)
	s.groups = kafkagroups.NewClient(s.Node.System())
	s.tails.logs = topiclog.NewClient(s.Node)
	go s.topics.follow(s.ctx, s.Node.Topics(), s.tails.endAll)
	if err := s.brokers.follow(s.ctx, s.Node); err != nil {
		return err
	}
	close(s.joined)
	return nil
}

func newServer(host kafkalink.Host) *server {
	s := &server{
		Host:     host,
		began:    time.Now(),
		meters:   newMeters(host.Metrics, host.Log),
		topics:   &topics{byName: map[string]*topicInfo{}},
		requests: newPool("requests", requestsBudget, host.Metrics),
		batches:  newPool("batches", batchesBudget, host.Metrics),
		answers:  newPool("answers", answersBudget, host.Metrics),
		conns:    map[*conn]struct{}{},
		joined:   make(chan struct{}),
		emptied:  make(chan struct{}),
	}
	var addresses []string
	for i, l := range host.Listeners {
		s.listeners = append(s.listeners, &listener{Listener: l.Listener, index: i})
		addresses = append(addresses, l.Advertise)
	}
	s.brokers = newBrokers(addresses...)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.tails = &tails{ctx: s.ctx, meters: s.meters, memory: newPool("ahead", aheadBudget, host.Metrics), byKey: map[topic.Key][]*tail{}}
	s.readers = make(chan struct{}, maxReaders)
	s.unpackers = make(chan *unpacker, unpackers)
	for range unpackers {
		s.unpackers <- &unpacker{}
	}
	return s
}

// now is a monotonic time that fits into an atomic. It is never 0.
func (s *server) now() time.Duration { return time.Since(s.began) + 1 }

func (s *server) serve() {
	for _, l := range s.listeners {
		go s.accept(l)
	}
	for sleep(s.ctx, sweepInterval) {
		s.sweep(s.now())
	}
}

func (s *server) admit(c *conn) {
	if s.isCutOff() {
		c.end(cutOff)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.isClosing:
		c.close()
	case len(s.conns) >= maxConnections && !s.evictStranger():
		c.end(tooManyConnections)
	default:
		s.conns[c] = struct{}{}
		s.meters.connections.Set(float64(len(s.conns)))
		go func() {
			defer s.forget(c)
			select {
			case <-s.joined:
				c.serve()
			case <-time.After(joinPatience):
				c.end(cutOff)
			case <-c.ctx.Done():
				c.close()
			}
		}()
	}
}

// evictStranger ends the connection that has gone longest without signing in, so that those who have no token can't keep
// out those who do. The caller holds mu.
func (s *server) evictStranger() bool {
	var oldest *conn
	for c := range s.conns {
		if since := c.strangerSince.Load(); since != 0 && (oldest == nil || since < oldest.strangerSince.Load()) {
			oldest = c
		}
	}
	if oldest == nil {
		return false
	}
	oldest.end(tooManyConnections)
	delete(s.conns, oldest)
	return true
}

func (s *server) forget(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isKnown := s.conns[c]; !isKnown {
		return
	}
	delete(s.conns, c)
	s.meters.connections.Set(float64(len(s.conns)))
	if s.isClosing && len(s.conns) == 0 {
		close(s.emptied)
	}
}

func (s *server) openConns() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}

// sweep enforces all timeouts of connections. Deadlines on the sockets wouldn't do, because a timeout depends on whether
// others are waiting, and a TLS connection can't go on after a write has timed out.
func (s *server) sweep(now time.Duration) {
	s.pauses.check(s.ctx)
	s.marks.expire(now)
	isCutOff := s.isCutOff()
	for _, c := range s.openConns() {
		if isCutOff {
			c.end(cutOff)
		} else {
			c.checkTimeouts(now)
		}
	}
}

func (s *server) isCutOff() bool { return s.brokers.view.Load().isCutOff }

// Drain implements [kafkalink.Server].
func (s *server) Drain(ctx context.Context) {
	view := s.brokers.view.Load()
	s.brokers.withdraw(s.Node)
	var all sync.WaitGroup
	for _, l := range s.listeners {
		all.Go(func() { s.sendAway(ctx, l, view.byListener[l.index]) })
	}
	all.Wait()
	s.stopListening()
	for _, c := range s.openConns() {
		c.retire()
	}
	select {
	case <-s.emptied:
	case <-ctx.Done():
	}
	s.Close()
}

// sendAway gives the clients of one listener time to move to other nodes. view is what they were told before the drain.
func (s *server) sendAway(ctx context.Context, l *listener, view *brokerView) {
	clients := func() []*conn {
		return slices.DeleteFunc(s.openConns(), func(c *conn) bool { return c.listener != l })
	}
	switch {
	case view.isShared: // only a new connection can lead to another node
		_ = l.Close() // nothing is lost if that fails
		if len(clients()) > 0 {
			sleep(ctx, drainNotice)
		}
	case len(view.list) > 1:
		sleep(ctx, drainNotice)
		l.isRedirecting.Store(true)
		conns := clients()
		for _, c := range conns {
			c.interrupt()
		}
		if len(conns) > 0 {
			sleep(ctx, drainRedirect)
		}
	}
}

// Close implements [kafkalink.Server].
func (s *server) Close() {
	s.stopListening()
	s.cancel()
	for _, c := range s.openConns() {
		c.close()
	}
}

func (s *server) stopListening() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosing {
		return
	}
	s.isClosing = true
	for _, l := range s.listeners {
		_ = l.Close() // nothing is lost if that fails
	}
	if len(s.conns) == 0 {
		close(s.emptied)
	}
}

// sleep reports whether the time has passed before ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
