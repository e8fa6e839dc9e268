package run

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/internal/health/bundlelog"
	"github.com/hupe1980/rivven-cluster/node/internal/start/devhost"
	"github.com/hupe1980/rivven-cluster/node/s3"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// App is what a program adds to its nodes. cli.App describes the fields.
type App struct {
	Name    string
	Kinds   []ringactor.Kind
	Serve   func(context.Context, *Node) error
	Listen  string
	Flags   *flag.FlagSet
	Options []node.Option

	HandOverFirst bool
}

// Node is what App.Serve receives. cli.Node describes the fields.
type Node struct {
	*node.Node
	Listener net.Listener
	Log      *slog.Logger
	Metrics  prometheus.Registerer
	Traces   trace.TracerProvider
}

// limited keeps the clients of a TCP listener from taking the file descriptors that the node needs.
func (n *Node) limited(tcp net.Listener) net.Listener {
	system, _ := actors.From(n.System()) // Start has installed it
	return incoming.LimitConnections(tcp, system.Metrics())
}

// drainTimeout returns the default for a drain, which waits for the actors that may take long to stop.
func (a App) drainTimeout() time.Duration {
	var longestStop time.Duration
	for _, k := range a.Kinds {
		longestStop = max(longestStop, k.StopTimeout())
	}
	return defaultDrainTimeout + 2*longestStop // see node.Drain
}

// empty reports whether the program runs nothing of its own, as rivven-node.
func (a App) empty() bool { return len(a.Kinds) == 0 && a.Serve == nil && len(a.Options) == 0 }

// addFlags adds the app's flags to a command that has all of its own.
func (a App) addFlags(c *cobra.Command) *cobra.Command {
	if a.Flags == nil {
		return c
	}
	a.Flags.VisitAll(func(f *flag.Flag) {
		if c.Flags().Lookup(f.Name) != nil || f.Name == "output" || f.Name == "help" {
			command.Must(fmt.Errorf("the command %s has a flag --%s: rename that in App.Flags", c.Name(), f.Name))
		}
		added := pflag.PFlagFromGoFlag(f)
		added.Shorthand = "" // -h, -o and -v are taken
		c.Flags().AddFlag(added)
	})
	return c
}

// startNode runs a node on its own actor system. Its metrics include those of the Go runtime and of
// the process. traces may be nil, and host is nil except under dev.
func (a App) startNode(ctx context.Context, cfg node.Config, log *nodeLog, traces *sdktrace.TracerProvider, host *devhost.Host) (*Node, error) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	n := &Node{Metrics: registry, Traces: noop.NewTracerProvider()}
	options := slices.Concat([]node.Option{node.WithBuckets(s3.Open)}, a.Options,
		[]node.Option{node.WithKinds(a.Kinds...), node.WithLogger(log.Logger), log.control(), node.WithMetrics(registry, registry)})
	if traces != nil {
		n.Traces = traces
		options = append(options, node.WithTracerProvider(traces))
	}
	actorSystem := newActorSystem(log.Logger)
	actorSystem.Extensions.Register(host)
	var err error
	if n.Node, err = node.Start(ctx, actorSystem, cfg, options...); err != nil {
		return nil, err
	}
	system, _ := actors.From(n.System()) // Start has installed it, with the logger that debug bundles follow
	n.Log = newSlog(system.Log().Core(), bundlelog.App)
	return n, nil
}

// listenPort returns the port of the app's address.
func listenPort(address string) (int, error) {
	_, text, malformed := net.SplitHostPort(address)
	port, err := strconv.ParseUint(text, 10, 16)
	if malformed != nil || err != nil {
		return 0, command.Usage("the app's address is %q, want HOST:PORT or :PORT", address)
	}
	return int(port), nil
}

// listen opens the app's listener. It returns nil for an app without an address.
func listen(address string) (net.Listener, error) {
	if address == "" {
		return nil, nil
	}
	if _, err := listenPort(address); err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%w: give the app another address with --listen", err)
	}
	return l, nil
}

func closeListener(l net.Listener) {
	if l != nil {
		_ = l.Close() // the app may have closed it
	}
}

// serveError is a failure of App.Serve. It doesn't wrap its cause, which must not decide the exit
// code or pass for an interrupt.
type serveError struct {
	node  uint64
	cause error
}

func (e *serveError) Error() string {
	return fmt.Sprintf("the app failed on node %d: %v", e.node, e.cause)
}

// service is the call of App.Serve for one node.
type service struct {
	node   *Node
	cancel context.CancelFunc
	done   chan struct{}
	err    error // set before done is closed
}

// serve calls App.Serve once the node is ready. failed must have room for its error.
func (a App) serve(ctx context.Context, n *Node, failed chan<- error) *service {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s := &service{node: n, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(s.done)
		if a.Serve == nil || n.WaitReady(ctx) != nil {
			return
		}
		err := a.Serve(ctx, n)
		if err == nil || ctx.Err() != nil && causedByStop(err) {
			return
		}
		n.Log.Error("app failed", "error", err)
		s.err = &serveError{n.Config().ID, err}
		failed <- s.err
	}()
	return s
}

func causedByStop(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, net.ErrClosed) || errors.Is(err, http.ErrServerClosed)
}

// minServeStop is the least time that App.Serve has to return, also with --drain-timeout 0.
const minServeStop = 100 * time.Millisecond

// stop tells App.Serve to return, waits for half of the time of a drain, and returns its error.
func (s *service) stop(drain time.Duration) error {
	s.cancel()
	closeListener(s.node.Listener)
	limit := max(drain/2, minServeStop)
	select {
	case <-s.done:
		return s.err
	case <-time.After(limit):
		return &serveError{s.node.Config().ID, fmt.Errorf("its Serve has not returned %v after its context ended", limit)}
	}
}
