package admin

import (
	"cmp"
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/console"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/streams"
	"github.com/hupe1980/rivven-cluster/node/internal/api/enroll"
	"github.com/hupe1980/rivven-cluster/node/internal/configkeys"
	"github.com/hupe1980/rivven-cluster/node/internal/start/devhost"
)

// Server serves the admin API of one node. It is safe for concurrent use.
type Server struct {
	cfg     Config
	log     *zap.Logger
	metrics actors.Metrics
	tracer  trace.Tracer
	backend *backend.Client
	keys    configkeys.Reader
	cluster *cluster
	dev     *devhost.Host // nil unless the command dev runs the node

	router router

	requests    requests     // requests to the API, without health, metrics and profiles
	slots       requestSlots // of the requests that have no limit of their own
	connections atomic.Int64 // to the API
	streams     *streams.Streams
	currency    *streams.Currency
	bodies      bodies
	// teamRequests counts the running requests of each team.
	teamRequests fairshare.Counter
	owners       owners
	bundles      enroll.Bundles
	measuring    sync.Mutex // held by a performance check
	api, health  *http.Server
}

// New returns a server that does not listen yet. The error lists everything that is missing in the configuration.
func New(cfg Config) (*Server, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg.ensureDefaults()
	s := &Server{
		cfg: cfg, log: cfg.Log, metrics: actors.NoMetrics, tracer: newTracer(cfg.Tracing), dev: devhost.Of(cfg.System),
		backend: backend.New(cfg.System, cmp.Or(cfg.PIDs.Metadata, cfg.PIDs.Meta), cfg.PIDs.Ring, cfg.RequestTimeout),
	}
	if system, ok := actors.From(cfg.System); ok {
		s.metrics = system.Metrics()
	}
	s.bodies.gauge = s.metrics.Gauge("rivven_admin_body_bytes", "Bytes that count for the bodies of running requests to the admin API; at most 80 MiB.")
	s.currency = &streams.Currency{Check: s.checkCurrent, Patience: cfg.RequestTimeout}
	s.streams = streams.New(s.metrics, s.currency)
	s.keys = s.backend.Read
	s.cluster = &cluster{cfg: &s.cfg, backend: s.backend}
	if cfg.PIDs.Health == nil {
		s.cluster.startSurvey()
	}
	s.slots = make(requestSlots, cfg.MaxRequests)
	s.router = newRouter(s.routeTable())
	failures := errorLog(s.log)
	s.api = s.httpServer(s.guardedRoutes(), failures)
	s.api.ConnState = s.countConnections
	s.api.ConnContext = rememberUser
	if s.dev != nil {
		s.dev.API = s.api
	}
	s.health = s.httpServer(s.limitRequests(s.healthRoutes(), make(requestSlots, maxHealthRequests)), failures) // with its own limit, so that health checks succeed while the API is busy
	return s, nil
}

func (s *Server) guardedRoutes() http.Handler {
	return s.checkBearer(s.limitByClass(console.Handler(s.authorize(s.routes()))))
}

// Handler returns the handler of the whole API.
func (s *Server) Handler() http.Handler { return s.api.Handler }

// HealthHandler returns the handler of /livez, /readyz and /metrics, which need no token.
func (s *Server) HealthHandler() http.Handler { return s.health.Handler }

// Serve serves the whole API on a listener until Shutdown, and then returns nil. For TLS, wrap the listener with tls.NewListener.
func (s *Server) Serve(l net.Listener) error { return serve(s.api, l) }

// ServeHealth serves /livez, /readyz and /metrics on a listener until Shutdown.
func (s *Server) ServeHealth(l net.Listener) error { return serve(s.health, l) }

func serve(server *http.Server, l net.Listener) error {
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Shutdown closes the listeners and waits for running requests. When ctx ends, it closes their connections. Call Drain first so that
// clients don't notice.
func (s *Server) Shutdown(ctx context.Context) error {
	s.streams.End()
	s.waitForConnections(ctx)
	var faults []error
	for _, server := range []*http.Server{s.api, s.health} {
		if err := server.Shutdown(ctx); err != nil {
			faults = append(faults, err, server.Close())
		}
	}
	if s.cluster.ownSurvey != nil {
		s.cfg.System.Root.Stop(s.cluster.ownSurvey)
	}
	return errors.Join(faults...)
}

// errorsPerSecond limits the entries of the HTTP servers in the log, because clients can cause them, for example with failed handshakes.
const errorsPerSecond = 3

// errorLog returns the log of both HTTP servers.
func errorLog(to *zap.Logger) *log.Logger {
	return log.New(&errorWriter{log: to.WithOptions(zap.WithCaller(false))}, "", 0)
}

// errorWriter logs the first lines of each second as warnings. zap's sampler would need 700 KB of memory, and let pass lines that differ in a port only.
type errorWriter struct {
	log *zap.Logger

	mu    sync.Mutex
	since time.Time
	lines int // since then
}

func (w *errorWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now(); now.Sub(w.since) >= time.Second {
		w.since, w.lines = now, 0
	}
	if w.lines++; w.lines <= errorsPerSecond {
		w.log.Warn(strings.TrimSpace(string(line)))
	}
	return len(line), nil
}

func (s *Server) httpServer(handler http.Handler, errors *log.Logger) *http.Server {
	return &http.Server{
		Handler:           incoming.TakingTurns(handler),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       15 * time.Second,
		WriteTimeout:      s.cfg.RequestTimeout + 50*time.Second, // a CPU profile of 30 s fits
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    64 << 10, // the cursor of a kind with 1,024 partitions fits twice
		ErrorLog:          errors,
	}
}
